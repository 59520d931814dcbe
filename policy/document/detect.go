package document

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"github.com/weir-io/weir/internal/attack/rules"
	"github.com/weir-io/weir/policy/strictyaml"
)

// maxRuleNumber bounds the numbers of detection rules that are not shares.
const maxRuleNumber = 1e9

// detect reads the field detect, which may be absent. empty says that the document lists no policy.
func (r *reader) detect(f *strictyaml.Field, empty bool) map[string]float64 {
	if f == nil || strictyaml.Blank(f.Value) {
		return nil
	}
	r.notBeforeQuotas(f)
	r.needsPolicy(f, empty)
	all, changes := rules.With(nil), map[string]float64{}
	var names []string
	for _, rule := range all {
		names = append(names, rule.Name)
	}
	fields := r.Known(f.Value, f.Path, "want rules, such as {scraper: off, flood: {min_rate: 100}}", names, nil)
	for i := range all {
		if f := fields[all[i].Name]; f != nil && !strictyaml.Blank(f.Value) {
			r.detectionRule(&all[i], f, changes)
		}
	}
	return changes
}

// detectionRule reads the changes of one rule.
func (r *reader) detectionRule(rule *rules.Rule, f *strictyaml.Field, changes map[string]float64) {
	changes[rule.Name] = 1
	if word, ok := f.Value.(ast.ScalarNode); ok {
		switch word.GetValue() { // tools of YAML 1.1 turn the words into booleans
		case "off", false:
			changes[rule.Name] = 0
			return
		case "on", true:
			return
		}
	}
	var names []string
	for _, b := range rule.Bounds {
		names = append(names, b.Name)
	}
	fields := r.Known(f.Value, f.Path, "want off, on, or numbers as weir security rules lists them", names, nil)
	for _, b := range rule.Bounds {
		number, most := fields[b.Name], maxRuleNumber
		if number == nil || strictyaml.Blank(number.Value) {
			continue
		}
		if b.Share {
			most = 1
		}
		at := strictyaml.TokenOf(number.Value)
		if value, err := strconv.ParseFloat(at.Value, 64); err == nil && value >= 0 && value <= most {
			changes[rule.Name+"."+b.Name] = value
		} else {
			r.Report(at, number.Path, "%s is not a number from 0 to %.0f: the default is %g", strictyaml.Clip(at.Value), most, b.Value)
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
