package document

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/idna"
	"golang.org/x/text/language"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/policy/strictyaml"
	"github.com/weir-io/weir/internal/policy/when"
)

// A spelling is how weir writes the values of an attribute that it makes itself.
type spelling struct {
	rule string
	of   func(text string) string // the value that a text stands for, "" if that is not known
	glob func(text string) string // the same for a glob; nil if nothing is known of globs
}

// spellings are by attribute.
var spellings = map[string]spelling{
	"geo.country":          {"a country is the two capital letters of ISO 3166-1", country, strings.ToUpper},
	"geo.continent":        {"a continent is AF, AN, AS, EU, NA, OC or SA", continent, strings.ToUpper},
	"geo.asn":              {"an autonomous system is a number", autonomousSystem, withoutAS},
	reserved.AgentClass:    classSpelling,
	reserved.AgentBot:      botSpelling,
	reserved.AgentVerified: verifiedSpelling,
	ClientIP:               {"addresses are normalised to one form", address, nil},
	httpattr.NameMethod:    {"methods of HTTP are in upper case", method, methodGlob},
	httpattr.NameHost:      {"hosts of HTTP requests are ASCII in lower case, without scheme, port and path", host, host},
	httpattr.NamePath:      {"paths of HTTP requests begin with a slash, are decoded and have no query", cleanPath, cleanPath},
}

func country(text string) string {
	region, err := language.ParseRegion(text)
	if region = region.Canonicalize(); err != nil || !region.IsCountry() {
		return ""
	}
	return region.String()
}

var continents = map[string]string{
	"AF": "Africa", "AN": "Antarctica", "AS": "Asia", "EU": "Europe",
	"NA": "North America", "OC": "Oceania", "SA": "South America",
}

func continent(text string) string {
	for code, name := range continents {
		if strings.EqualFold(text, code) || strings.EqualFold(text, name) {
			return code
		}
	}
	return ""
}

func withoutAS(text string) string { return strings.TrimLeft(text, "ASNasn ") }

func autonomousSystem(text string) string {
	n, err := strconv.ParseUint(withoutAS(text), 10, 32)
	if err != nil || n == 0 {
		return ""
	}
	return strconv.FormatUint(n, 10)
}

func address(text string) string {
	ip, _ := pattern.CanonicalIP(text) // empty if it is none
	return ip
}

var methods = []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE"}

func method(text string) string {
	if upper := strings.ToUpper(text); slices.Contains(methods, upper) {
		return upper
	}
	return text
}

// methodGlob returns a glob in upper case if only that fits a method of HTTP. A glob such as "get*" stays,
// since it is written for the methods of an RPC service.
func methodGlob(text string) string {
	upper := strings.ToUpper(text)
	p, err := pattern.Parse(upper, false)
	if set := pattern.One(p); err == nil && slices.ContainsFunc(methods, set.GlobMatches) &&
		!slices.Contains(methods, strings.Trim(upper, "*")) {
		return upper
	}
	return text
}

// ipv6Glob finds a glob that begins like an IPv6 address, or has more colons than that of a port.
var ipv6Glob = regexp.MustCompile(`^[[:xdigit:]]{4}:|:.*:`)

func host(text string) string {
	if _, rest, ok := strings.Cut(text, "://"); ok {
		text = rest
	}
	text, _, _ = strings.Cut(text, "/")
	if strings.Contains(text, "*") && ipv6Glob.MatchString(text) {
		return strings.ToLower(text)
	}
	labels := strings.Split(httpattr.Host(text), ".")
	for i, label := range labels {
		if utf8.RuneCountInString(label) == len(label) {
			continue
		}
		const maxLabel = 63 // characters; encoding takes the square of them
		if utf8.RuneCountInString(label) > maxLabel {
			return ""
		}
		var err error
		if labels[i], err = idna.Lookup.ToASCII(label); err != nil {
			return ""
		}
	}
	return strings.Join(labels, ".")
}

func cleanPath(text string) string {
	if strings.HasPrefix(text, "*") {
		if strings.Contains(text, "?") {
			return ""
		}
		return text
	}
	if !strings.HasPrefix(text, "/") && !strings.Contains(text, "://") {
		text = "/" + text
	}
	path, _ := httpattr.Path(text)
	return path
}

// adviseSpelling reports a value or glob that weir does not produce for an attribute.
func (r *reader) adviseSpelling(at *strictyaml.Node, path, attribute, text string, glob bool) {
	r.adviseMisfit(at, path, attribute, text, misfit(attribute, text, glob))
}

// Misfit returns why a value can never be one that weir produces for an attribute, "" if it can.
func Misfit(attribute, text string) string { return misfit(attribute, text, false) }

// misfit is Misfit for a value or a glob.
func misfit(attribute, text string, glob bool) string {
	s, ok := spellings[attribute]
	if !ok || text == "" || isNetwork(text) || strings.HasPrefix(text, "sha256:") || glob && s.glob == nil {
		return ""
	}
	if values := several(attribute, text); values != nil {
		return fmt.Sprintf("%s is one value, which matches no %s: name each by itself, as in [%s]",
			strictyaml.Clip(text), attribute, strings.Join(values, ", "))
	}
	if glob {
		return unlike(attribute, text, s.glob(text))
	}
	return unlike(attribute, text, s.of(text))
}

// unlike says why a text must be written as want, "" if it is.
func unlike(attribute, text, want string) string {
	if want == text {
		return ""
	}
	format := "%s matches no %s, since %s"
	if reserved.OfAgent(attribute) {
		format = "%s matches only requests that send their own %s, since %s"
	}
	why := fmt.Sprintf(format, strictyaml.Clip(text), attribute, spellings[attribute].rule)
	if want != "" {
		why += ": write " + strictyaml.Clip(want)
	}
	return why
}

// several returns the values, in quotes, of a text that joins them as "GET,POST" or "(GET|POST)" do.
// It returns nil for any other text.
func several(attribute, text string) []string {
	text = strings.Trim(text, "^$(){}")
	if attribute == httpattr.NamePath || strings.ContainsAny(text, "(){}") { // a path may have commas
		return nil
	}
	parts := strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == '|' || r == ' ' })
	if len(parts) < 2 {
		return nil
	}
	for i, part := range parts {
		value := spellings[attribute].of(part)
		if value == "" || attribute == httpattr.NameMethod && !slices.Contains(methods, value) {
			return nil
		}
		parts[i] = strictyaml.Clip(value)
	}
	return parts
}

// partMisfit returns why startsWith, endsWith or contains is false for all that weir produces, "" if it is not.
func partMisfit(x when.Comparison) string {
	s := spellings[x.Attribute]
	if s.glob == nil || x.Text == "" || strings.Contains(x.Text, "*") || strings.HasPrefix(x.Text, "sha256") {
		return ""
	}
	glob := x.Text
	if x.AnyBefore {
		glob = "*" + glob
	}
	if x.AnyBehind {
		glob += "*"
	}
	return unlike(x.Attribute, x.Text, strings.Trim(s.glob(glob), "*"))
}

func isNetwork(text string) bool {
	_, err := netip.ParsePrefix(text)
	return err == nil
}

// adviseWhen refuses comparisons that cannot do what they seem to say.
func (r *reader) adviseWhen(f *strictyaml.Field, c *when.Condition) {
	at := f.Value
	if c.Never() {
		r.warn(at, f.Path, "the policy never applies, since the condition is always false: to switch it off, write mode: off")
	}
	for _, x := range c.Comparisons() {
		_, notNumber := strconv.ParseFloat(x.Text, 64)
		switch {
		case isNetwork(x.Text) && !strings.HasPrefix(x.Attribute, "masked_remote_address"): // Envoy sends networks there
			r.refuseChange(at, f.Path, "the network %s is compared as a string, and so matches no address: "+
				"put it into a list and write inList(\"NAME\", attr[%q]), or use match", x.Text, x.Attribute)
		case x.Relation == when.Order && notNumber == nil:
			convert := "int"
			if strings.Contains(x.Text, ".") {
				convert = "double"
			}
			r.refuseChange(at, f.Path, "%s is compared as a string, in which \"9\" is above \"10\": compare %s(attr[%q]) with a number",
				strictyaml.Clip(x.Text), convert, x.Attribute)
		case x.Relation == when.Equality:
			r.adviseSpelling(at, f.Path, x.Attribute, x.Text, false)
		case x.Relation == when.Part:
			r.adviseMisfit(at, f.Path, x.Attribute, x.Text, partMisfit(x))
		}
	}
}

// adviseAttributes refuses a policy that needs more attributes than a request may have.
func (r *reader) adviseAttributes(at *strictyaml.Node, path string, p *Policy) {
	if len(p.Match)+len(p.Key) <= bounds.MaxAttributes {
		return
	}
	sent := map[string]bool{}
	need := func(name string) {
		if !reserved.Name(name) {
			sent[name] = true
		}
	}
	for i := range p.Match {
		need(p.Match[i].Attribute)
	}
	for i := range p.Key {
		need(p.Key[i].Source())
	}
	if len(sent) > bounds.MaxAttributes {
		r.refuseChange(at, path, "the policy never applies: match and key need %d attributes, and a request has at most %d; name fewer",
			len(sent), bounds.MaxAttributes)
	}
}
