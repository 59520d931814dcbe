package document

import (
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/attack/rules"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// maxRuleNumber bounds the numbers of detection rules that are not shares.
const maxRuleNumber = 1e9

// maxExempt is the most values that one document exempts from detection.
const maxExempt = 1000

// detect reads the field detect, which may be absent. empty says that the document lists no policy.
func (r *reader) detect(f *strictyaml.Field, empty bool) map[string]float64 {
	if f == nil || strictyaml.Blank(f.Value) {
		return nil
	}
	r.needsPolicy(f, empty)
	all, changes := rules.With(nil), map[string]float64{}
	names := []string{rules.ExemptField}
	for _, rule := range all {
		names = append(names, rule.Name)
	}
	fields := r.Known(f.Value, f.Path, "want rules, such as {scraper: off, flood: {min_rate: 100}}", names, nil)
	for i := range all {
		if f := fields[all[i].Name]; given(f) {
			r.detectionRule(&all[i], f, changes)
		}
	}
	if f := fields[rules.ExemptField]; given(f) {
		r.exemptions(f, changes)
	}
	return changes
}

func given(f *strictyaml.Field) bool { return f != nil && !strictyaml.Blank(f.Value) }

// detectionRule reads the changes of one rule.
func (r *reader) detectionRule(rule *rules.Rule, f *strictyaml.Field, changes map[string]float64) {
	changes[rule.Name] = 1
	severity := rule.Name + "." + rules.SeverityField
	if f.Value.IsScalar() {
		switch word := f.Value.Text; { // tools of YAML 1.1 turn the words into booleans
		case word == "on", f.Value.IsTrue():
			return
		case word == "off", f.Value.Is(strictyaml.Bool):
			changes[rule.Name] = 0
			return
		case word == "info", word == "warning", word == "critical":
			changes[severity] = float64(r.OneOf(f, rules.Severities, 0))
			return
		}
	}
	names := append([]string{rules.SeverityField}, rule.Retired()...)
	for _, b := range rule.Bounds {
		names = append(names, b.Name)
	}
	const want = "want off, on, or numbers as weir security rules lists them, or a severity: info, warning or critical"
	fields := r.Known(f.Value, f.Path, want, names, nil)
	if f := fields[rules.SeverityField]; given(f) {
		changes[severity] = float64(r.OneOf(f, rules.Severities, 0))
	}
	for _, name := range rule.Retired() {
		if f := fields[name]; given(f) {
			r.warnings = append(r.warnings, r.Problem(f.Key, f.Path,
				"this release ignores it: remove it, and see weir security rules"))
			r.ruleNumber(rule.Name, rules.Bound{Name: name}, f, changes)
		}
	}
	for _, b := range rule.Bounds {
		if f := fields[b.Name]; given(f) {
			r.ruleNumber(rule.Name, b, f, changes)
		}
	}
}

func (r *reader) ruleNumber(rule string, b rules.Bound, f *strictyaml.Field, changes map[string]float64) {
	most := maxRuleNumber
	if b.Share {
		most = 1
	}
	at := f.Value
	if value, err := strconv.ParseFloat(at.Text, 64); err == nil && value >= 0 && value <= most {
		changes[rule+"."+b.Name] = value
	} else {
		r.Report(at, f.Path, "%s is not a number from 0 to %.0f: the default is %g", strictyaml.Clip(at.Text), most, b.Value)
	}
}

// exemptions reads the clients that detection leaves out.
func (r *reader) exemptions(f *strictyaml.Field, changes map[string]float64) {
	attributes, count := []string{"client_ip", "user", "client", "api_key"}, 0
	fields := r.Known(f.Value, f.Path, "want attributes, such as {client_ip: [192.0.2.0/24], user: [acme]}", attributes, nil)
	for _, attribute := range attributes {
		f := fields[attribute]
		if !given(f) {
			continue
		}
		values := []*strictyaml.Node{f.Value}
		if list := f.Value; list.Is(strictyaml.List) {
			values = list.Items
		}
		if count += len(values); count > maxExempt {
			r.Report(f.Key, f.Path, "more than %d values are exempt: name networks in place of addresses", maxExempt)
			return
		}
		for _, n := range values {
			value, ok := r.Text(n, f.Path)
			_, notAddress := netip.ParseAddr(value)
			_, notNetwork := netip.ParsePrefix(value)
			switch {
			case !ok:
			case attribute == "client_ip" && notAddress != nil && notNetwork != nil:
				r.Report(n, f.Path, "%s is neither an address nor a network", strictyaml.Clip(value))
			case attribute == "api_key" && !strings.HasPrefix(value, "#"):
				r.Report(n, f.Path, `want the key's hash as incidents show it, in quotes, such as "#09a09bd0a728"`)
			default:
				changes[rules.ExemptField+"."+attribute+"="+value] = 1
			}
		}
	}
}

// detectText returns a document's changes of the rules, for plans. d may be nil.
func detectText(d *Document) string {
	if d == nil || len(d.Detect) == 0 {
		return none
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(d.Detect)) {
		switch value := d.Detect[name]; {
		case strings.HasPrefix(name, rules.ExemptField+"."):
			all = append(all, strings.Replace(name, ".", " ", 1))
		case strings.HasSuffix(name, "."+rules.SeverityField):
			all = append(all, name+" "+rules.Severities[int(value)])
		case strings.Contains(name, "."):
			all = append(all, name+" "+strconv.FormatFloat(value, 'f', -1, 64))
		case value == 0:
			all = append(all, name+" off")
		default:
			all = append(all, name+" on")
		}
	}
	return list(all)
}
