package respond

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/watch/label"
)

// maxValues bounds the bytes of subjects and target in a document. An emergency has at most 64 KiB.
const maxValues = 62 << 10

// A rule is what a proposal's policy matches.
type rule struct {
	domain, id, attribute, target string
	key                           string   // in YAML; "" for one bucket
	values, quoted                []string // the subjects as they are, and in YAML
	paths                         []string // the target in YAML
	unknown, surplus              int      // subjects that are left out: no pattern fits them alone; no room
	spared                        int      // subjects that are left out as ordinary or silent
}

var errUnknown = errors.New("known only by a hash, or not a value that a policy can match exactly")

func newRule(domain string, in *detect.Incident) (*rule, error) {
	if len(in.Subjects) == 0 || !bounds.IsName(in.Subjects[0].Attribute) {
		return nil, errors.New("the incident has no subject")
	}
	r := &rule{domain: domain, id: in.ID, attribute: in.Subjects[0].Attribute}
	if r.attribute != detect.Path && in.Target != "" && in.Target != "*" {
		if r.target, r.paths = in.Target, targetPatterns(in.Target); r.paths == nil {
			return nil, fmt.Errorf("the target is %w", errUnknown)
		}
	}
	seen, size := map[string]bool{}, len(strings.Join(r.paths, ","))
	for _, s := range in.Subjects {
		text, ok := exactly(r.attribute, s.Value)
		switch {
		case !ok || s.Attribute != r.attribute:
			r.unknown++
		case seen[text]:
		case size+len(text)+1 > maxValues:
			r.surplus++
		default:
			seen[text], size = true, size+len(text)+1
			r.values, r.quoted = append(r.values, s.Value), append(r.quoted, text)
		}
	}
	if len(r.values) == 0 {
		return nil, fmt.Errorf("each %s of the incident is %w", r.attribute, errUnknown)
	}
	return r, nil
}

var escaper = strings.NewReplacer("*", `\*`, `\`, `\\`)

// exactly returns, in YAML, the pattern that fits a value and nothing else.
func exactly(attribute, value string) (string, bool) {
	address := attribute == detect.ClientIP
	if value == "" || !utf8.ValidString(value) || label.Hashed(value) {
		return "", false
	}
	if _, err := netip.ParsePrefix(value); err == nil && !address { // it would fit all addresses of that network
		return "", false
	}
	if strings.Contains(value, "*") { // without a star, a backslash is no escape
		value = escaper.Replace(value)
	}
	if attribute == detect.Path && !document.IsPlainGlob(value) {
		return "", false
	}
	p, err := pattern.Parse(value, address)
	return strconv.QuoteToASCII(p.Text), err == nil
}

// targetPatterns returns the patterns of a target in YAML, nil if there are none.
func targetPatterns(target string) []string {
	start, open := strings.CutSuffix(target, "*")
	text, ok := exactly(detect.Path, start)
	switch {
	case !ok:
		return nil
	case !open:
		return []string{text}
	}
	start = escaper.Replace(start) // START** would also fit /a if START is /a/
	return []string{strconv.QuoteToASCII(start + "*"), strconv.QuoteToASCII(start + "*/**")}
}

// document returns the text of the emergency for a count of requests a minute.
func (r *rule) document(action string, count uint64) string {
	var b strings.Builder
	fmt.Fprintf(&b, "domain: %q\npolicies:\n  - name: %s\n    match:\n", r.domain, action)
	if r.paths != nil {
		fmt.Fprintf(&b, "      path: [%s]\n", strings.Join(r.paths, ","))
	}
	fmt.Fprintf(&b, "      %q: [%s]\n    key: [%s]\n", r.attribute, strings.Join(r.quoted, ","), r.key)
	fmt.Fprintf(&b, "    limits: [{algorithm: fixed_window, rate: %d/1m}]\n", count)
	return b.String()
}

// compile reads a document as a node does, and makes sure that YAML has changed no subject.
func (r *rule) compile(text string) (*policy.Snapshot, error) {
	d, err := document.ParseChange("proposal", []byte(text))
	if err != nil {
		return nil, fmt.Errorf("its policy is not valid: %w", err)
	}
	for _, c := range d.Policies[0].Match {
		if c.Attribute == r.attribute && c.Attribute != detect.ClientIP && !slices.Equal(c.Plain, r.values) {
			return nil, fmt.Errorf("a %s of the incident is %w", r.attribute, errUnknown)
		}
	}
	s, _, err := policy.Compile(nil, []*document.Document{d}, 1, policy.Secret{})
	if err != nil {
		return nil, fmt.Errorf("its policy is not valid: %w", err)
	}
	return s, nil
}

// summary says what the rule does with a count of requests a minute.
func (r *rule) summary(count uint64) string {
	who := r.attribute + " " + printable.Cut(r.values[0], 60)
	if len(r.values) > 1 {
		who += fmt.Sprintf(" and %d more", len(r.values)-1)
	}
	if r.target != "" {
		who += " at " + printable.Cut(r.target, 60)
	}
	s := "Deny " + who + " for an hour at most"
	if count > 0 {
		s = fmt.Sprintf("Limit each client to %d requests per minute with %s, for an hour at most", count, who)
	}
	if r.spared > 0 {
		s += fmt.Sprintf("; it spares %d that look ordinary or are silent", r.spared)
	}
	if r.surplus > 0 {
		s += fmt.Sprintf("; %d subjects are left out, since an emergency has no room for them", r.surplus)
	}
	if r.unknown > 0 {
		s += fmt.Sprintf("; %d subjects are left out, since no policy can match them exactly", r.unknown)
	}
	return s + "."
}
