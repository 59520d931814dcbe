package fromenvoy

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/attribute/envoyattr"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/route"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy/document"
)

// A Result is what became of configurations.
type Result struct {
	Text []byte            // documents, one a domain; nil if Refused has any
	Lost document.Problems // what policies cannot say: requests may be limited otherwise
	// Notes are what was left out and changes no decision.
	Notes   document.Problems
	Refused document.Problems // what Envoy refuses too, or why the documents would not be valid
}

// Convert turns configurations into policy documents, which are valid. A file may hold several
// configurations, and ConfigMaps of Kubernetes. Two of one domain are refused unless merge is set, as the
// service does.
func Convert(files []document.Source, merge bool) Result {
	c := &config{}
	var configurations []*value
	for _, f := range files {
		configurations = append(configurations, c.file(f)...)
	}
	var domains []*domain
	for _, v := range configurations {
		d := c.root(v)
		if d == nil || d.name == "" {
			continue
		}
		i := slices.IndexFunc(domains, func(o *domain) bool { return envoyattr.Name(o.name) == envoyattr.Name(d.name) })
		switch {
		case i < 0:
			domains = append(domains, d)
		case domains[i].name != d.name:
			c.refuse(v.at, "domain", "%q is normalised to %q in policies, and so is this domain: rename one of them",
				domains[i].name, envoyattr.Name(d.name))
		case !merge:
			c.refuse(v.at, "domain", "%q has another configuration too: give --merge-domains to have both", d.name)
		default:
			domains[i].children = c.merged(domains[i].children, d.children)
		}
	}
	var text []byte
	if len(c.refused) == 0 {
		text = c.write(domains)
	}
	return Result{Text: text, Lost: distinct(c.lost), Notes: distinct(c.notes), Refused: distinct(c.refused)}
}

// distinct drops the repeats of a problem: aliases and rules come to one line many times.
func distinct(problems document.Problems) document.Problems {
	seen := map[document.Problem]bool{}
	return slices.DeleteFunc(problems, func(p document.Problem) bool {
		repeated := seen[p]
		seen[p] = true
		return repeated
	})
}

// merged joins the lists of two files.
func (c *config) merged(a, b []*descriptor) []*descriptor {
	for _, d := range b {
		if slices.ContainsFunc(a, func(o *descriptor) bool { return o.name() == d.name() }) {
			c.refuse(d.at, "descriptors", "%q %q is in another file of the domain too", d.key, d.value)
			continue
		}
		a = append(a, d)
	}
	return a
}

// A writer writes the policies of a domain.
type writer struct {
	config     *config
	ids, names names // of the policies
	out        strings.Builder
	origins    []origin // of the policies
	// plainNetworks has match alone compare the values of maskedAddress, so that they need no when.
	plainNetworks bool
}

// domain writes a document: the lists of keys that have a limit, one after the other.
func (w *writer) domain(d *domain) {
	name := envoyattr.Name(d.name)
	fmt.Fprintf(&w.out, "domain: %q\n", name)
	spelled := map[string]bool{}
	for _, keys := range limited(d.children, nil, map[string]bool{}) {
		rules, _ := choose(d.children, keys, nil)
		for len(rules) > 0 && rules[len(rules)-1].last().limit == nil {
			rules = rules[:len(rules)-1] // what nothing limits passes anyway
		}
		attributes, all := envoyattr.Names(keys)
		if spelled[all] {
			w.config.lose(rules[len(rules)-1].last().at, "key", "other keys are normalised to %q in policies too: left out", all)
			continue
		}
		spelled[all] = true
		for i := range rules {
			w.rule(&rules[i], attributes, all, len(rules)-i)
		}
	}
	if len(w.origins) == 0 {
		w.out.WriteString(noRules)
	}
}

// noRules are the policies of a domain without limits. An empty list would remove the domain, and with it the
// limits that Envoy sends in descriptors.
const noRules = `policies:
  # Keeps the domain known, so that limits which Envoy sends apply.
  - {name: no-rules, mode: "off", key: [], limits: unlimited}
`

// limited returns the lists of keys at whose end some descriptor has a limit.
func limited(all []*descriptor, before []string, seen map[string]bool) (lists [][]string) {
	for _, d := range all {
		keys := append(slices.Clone(before), d.key)
		if id := fmt.Sprintf("%q", keys); d.limit != nil && !seen[id] {
			seen[id] = true
			lists = append(lists, keys)
		}
		lists = append(lists, limited(d.children, keys, seen)...)
	}
	return lists
}

// A rule is a way through the tree: what the service finds for the requests that no rule
// before it fits.
type rule struct {
	path []*descriptor // the last is nil where the service finds nothing
}

// last returns the descriptor that the service finds, one without a limit for none.
func (r *rule) last() *descriptor {
	if d := r.path[len(r.path)-1]; d != nil {
		return d
	}
	return &descriptor{}
}

// choose lists the ways through the tree for a list of keys in the order in which the service
// takes them. whole says that they fit all requests that come here.
func choose(all []*descriptor, keys []string, before []*descriptor) (rules []rule, whole bool) {
	for _, d := range candidates(all, keys[0]) {
		path := append(slices.Clone(before), d)
		if len(keys) == 1 {
			rules = append(rules, rule{path})
		} else {
			below, all := choose(d.children, keys[1:], path)
			rules = append(rules, below...)
			if !all { // the service does not go back
				rules = append(rules, rule{append(path, nil)})
			}
		}
		if d.value == "" {
			return rules, true
		}
	}
	return rules, false
}

// candidates returns the descriptors of a key in the order in which the service tries them.
func candidates(all []*descriptor, key string) []*descriptor {
	var values, patterns, bare []*descriptor
	for _, d := range all {
		switch {
		case d.key != key:
		case d.value == "":
			bare = append(bare, d)
		case strings.Contains(d.value, "*"):
			patterns = append(patterns, d)
		default:
			values = append(values, d)
		}
	}
	return slices.Concat(values, patterns, bare)
}

// A selection is which requests the policy of a rule applies to, and how it counts them.
type selection struct {
	match, when, key []string         // as documents write them
	words            []string         // that the policy's id is made of
	at               document.Problem // of the rule's last descriptor
}

// selection returns that of a rule, whose values are in attributes. It reports false if policies cannot say it.
func (w *writer) selection(r *rule, attributes []string) (s selection, ok bool) {
	for i, d := range r.path {
		if d == nil {
			s.words = append(s.words, "else")
			break
		}
		s.at = d.at
		if s.words = append(s.words, d.key); d.value != "" {
			s.words = append(s.words, d.value)
		}
		if attributes[i] == "" {
			w.config.lose(d.at, "key", "a request has at most %d attributes: the limits below count all values of %q together",
				bounds.MaxAttributes, d.key)
			continue
		}
		if d.value != "" && !w.value(&s, d, attributes[i]) {
			return s, false
		}
		if d.value == "" || strings.Contains(d.value, "*") && !d.shared {
			s.key = append(s.key, quoted(attributes[i]))
		}
	}
	return s, true
}

const unlimited = "    key: []\n    limits: unlimited\n"

// rule writes the policy of a rule; all is the value of the attribute descriptor. A shadow comes with an
// unlimited policy behind it: what only reports must not let others of its group step in.
func (w *writer) rule(r *rule, attributes []string, all string, priority int) {
	s, ok := w.selection(r, attributes)
	if !ok {
		return
	}
	s.match = slices.Insert(s.match, 0, envoyattr.Descriptor+": "+quoted(all))
	d := r.last()
	if d.limit == nil || d.limit.unlimited {
		w.head(&s, "", 2*priority)
		w.out.WriteString(unlimited)
		return
	}
	labels := d.lost
	if name := w.head(&s, d.limit.name, 2*priority); d.limit.name != "" && name != d.limit.name {
		labels = append(slices.Clip(labels), label{"envoy.name", d.limit.name}) // Envoy is told this one
	}
	fmt.Fprintf(&w.out, "    key: [%s]\n    limits: [{algorithm: fixed_window, rate: %d/%s}]\n",
		strings.Join(s.key, ", "), d.limit.count, d.limit.period)
	w.labels(labels)
	if d.shadow {
		w.out.WriteString("    mode: shadow\n")
		s.words = append(s.words, "pass")
		w.head(&s, "", 2*priority-1)
		w.out.WriteString(unlimited)
	}
}

// head begins a policy and returns its name, which is made of wanted, or else of the rule's words. Its id
// is always made of the words, so that a limit keeps its counts when it gets another name.
func (w *writer) head(s *selection, wanted string, priority int) (name string) {
	if len(w.origins) == 0 {
		w.out.WriteString("policies:\n")
	}
	w.origins = append(w.origins, origin{w.out.Len(), s.at})
	id := w.ids.unique(nameOf(strings.Join(s.words, ".")))
	name = w.names.unique(cmp.Or(strings.Trim(nameOf(wanted), "-"), id))
	fmt.Fprintf(&w.out, "  - name: %q\n", name)
	if id != name {
		fmt.Fprintf(&w.out, "    id: %q\n", id)
	}
	fmt.Fprintf(&w.out, "    match: {%s}\n", strings.Join(s.match, ", "))
	if len(s.when) > 0 {
		fmt.Fprintf(&w.out, "    when: '%s'\n", strings.Join(s.when, " && "))
	}
	fmt.Fprintf(&w.out, "    group: descriptors\n    priority: %d\n", priority)
	return name
}

// maxLabel is the most bytes that the value of a policy's label has.
const maxLabel = 256

func (w *writer) labels(labels []label) {
	var fields []string
	for _, l := range labels {
		fields = append(fields, l.name+": "+quoted(strings.ToValidUTF8(l.value[:min(len(l.value), maxLabel)], "")))
	}
	if len(fields) > 0 {
		fmt.Fprintf(&w.out, "    labels: {%s}\n", strings.Join(fields, ", "))
	}
}

// value adds to s what a descriptor says of its value. It reports false if policies cannot say it.
func (w *writer) value(s *selection, d *descriptor, attribute string) bool {
	var text string
	switch v := envoyattr.Value(attribute, d.value); {
	case strings.Contains(d.value, "*"):
		if attribute == document.ClientIP || strings.Count(d.value, "*") > 15 || globBytes(d.value) > bounds.MaxValue {
			w.config.lose(d.at, "value", "%.64q cannot be matched as a pattern of %s: the descriptor is left out", d.value, attribute)
			return false
		}
		text = glob(d.value)
	case w.plainNetworks && strings.HasPrefix(d.key, maskedAddress) && isMasked(v):
		text = quoted(v)
	case isNetwork(v):
		// In match a network fits its addresses too. So a glob compares the beginning of the text, and
		// when its length: a document has few different conditions then.
		text, s.when = quoted(v+"*"), append(s.when, fmt.Sprintf("size(attr[%q]) == %d", attribute, len(v)))
	default:
		text = quoted(v)
	}
	if attribute == httpattr.NamePath && hasParameters(d.value) { // in match, they stand for any segment
		expr := "(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(d.value), `\*`, ".*") + "$"
		s.when = append(s.when, strings.ReplaceAll(fmt.Sprintf("attr[%q].matches(%q)", attribute, expr), "'", "''"))
	}
	s.match = append(s.match, quoted(attribute)+": "+text)
	return true
}

// hasParameters reports whether match reads a path as one with a segment {name} or :name.
func hasParameters(path string) bool {
	return strings.IndexAny(path, "/*") == 0 && route.ExpandParameters(path) != path
}

func isNetwork(s string) bool {
	_, err := netip.ParsePrefix(s)
	return err == nil
}

// maskedAddress is the key under which Envoy sends networks, and never an address.
const maskedAddress = "masked_remote_address"

// isMasked reports whether s is a network in the one spelling that match gives it.
func isMasked(s string) bool {
	p, err := netip.ParsePrefix(s)
	return err == nil && !p.Addr().Is4In6() && p.Masked().String() == s
}

// globBytes returns the most bytes that a glob of a pattern has.
func globBytes(pattern string) int {
	return len(pattern) + strings.Count(pattern, `\`) + strings.Count(pattern, "*") + len("/*")
}

var stars = regexp.MustCompile(`\*+`)

// glob returns what match says of a pattern, whose stars fit any characters.
func glob(pattern string) string {
	glob := stars.ReplaceAllString(strings.ReplaceAll(pattern, `\`, `\\`), "**")
	// A last /** fits the bare parent too, which Envoy's star does not.
	if begin, ok := strings.CutSuffix(glob, "/**"); ok {
		return "[" + quoted(begin+"/*") + ", " + quoted(begin+"/*/**") + "]"
	}
	return quoted(glob)
}

// quoted writes a text in YAML.
func quoted(s string) string { return strconv.Quote(s) }

// nameOf makes a name of a text, with room for a number behind it.
func nameOf(text string) string {
	name := strings.Map(func(c rune) rune {
		if c < 128 && bounds.NameByte(byte(c)) {
			return c
		}
		return '-'
	}, text)
	return name[:min(len(name), bounds.MaxName-10)]
}

// names counts how often each name was wanted.
type names map[string]int

// unique returns a name, with a number behind it if it is taken.
func (n names) unique(name string) string {
	if n[name]++; n[name] > 1 {
		return n.unique(name + "." + strconv.Itoa(n[name]))
	}
	return name
}
