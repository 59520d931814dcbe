// Package cases tests policies by requests: which policy of each group should apply to whom,
// and when.
//
// [Parse] reads rows of YAML, and [Case.Run] compares one with what [policy.Snapshot] says. It
// does no I/O, reads no clock and starts no goroutine.
package cases

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/policy/records"
)

// noPolicy is what want says of a group of which no policy applies.
const noPolicy = "none"

// maxDepth bounds the lists and mappings in each other. A limit of a client lies 6 deep.
const maxDepth = 20

// A Case is a request and what is wanted of it.
type Case struct {
	Domain     string
	Attributes map[string]string
	// Client is the record of the client that asks, as records have it but for domain and id;
	// nil = none.
	Client map[string]any
	// Geo is where the request comes from: country, continent and asn.
	Geo map[string]string
	At  string // RFC 3339; "" = the time of the run
	// Want names the policy that applies by its group, or none. Groups of domain "*" begin with
	// "*/". Groups that are not named are not compared.
	Want map[string]string
	// Reason is that of a verdict whose buckets have room: ok, exempt, no_policy or blocked; ""
	// is not compared.
	Reason string

	// Geography says where client_ip is if Geo does not; nil = unknown.
	Geography policy.Geography

	Row int // place in its file, from 1
	now int64
	// places is set if rows of its file give a place. Then no request of them names its own.
	places bool
}

var reasons = []string{"ok", "exempt", "no_policy", "blocked"}

// Parse reads the cases of a file. The error names the row.
func Parse(file string, text []byte) ([]Case, error) {
	all, bad := readRows(text)
	if bad != nil {
		bad.File = file
		return nil, fmt.Errorf("%s: want a list of rows, as - {domain: shop, attributes: {client: a}, want: {pace: gold}}", bad)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s: has no rows", file)
	}
	places := slices.ContainsFunc(all, func(c Case) bool { return len(c.Geo) > 0 })
	for i := range all {
		c := &all[i]
		c.Row, c.places = i+1, places
		if err := c.check(); err != nil {
			return nil, fmt.Errorf("%s: row %d: %w", file, c.Row, err)
		}
	}
	return all, nil
}

func (c *Case) check() error {
	c.Reason = strings.ToLower(c.Reason)
	switch {
	case c.Domain == "":
		return errors.New("domain: missing")
	case len(c.Want) == 0 && c.Reason == "":
		return errors.New("wants nothing: write want: {GROUP: POLICY}, or a reason")
	case c.Reason != "" && !slices.Contains(reasons, c.Reason):
		return fmt.Errorf("reason: unknown word %q: take one of %s", c.Reason, strings.Join(reasons, ", "))
	}
	for group, name := range c.Want {
		if name == "" {
			return fmt.Errorf("want.%s: blank: name a policy, or write none", group)
		}
	}
	for name, value := range c.Geo {
		c.Geo[name] = strings.ToUpper(value) // as databases have it
		if name != "country" && name != "continent" && name != "asn" {
			return fmt.Errorf("geo.%s: there are country, continent and asn", name)
		}
	}
	if len(c.Geo) > 0 && c.Attributes[document.ClientIP] == "" {
		return errors.New("geo: only requests with a client_ip come from somewhere")
	}
	if c.At != "" {
		at, err := filetext.Time(c.At)
		if err != nil {
			return fmt.Errorf("at: %w", err)
		}
		c.now = at.UnixNano()
	}
	if ip := c.Attributes[document.ClientIP]; ip != "" {
		one, err := pattern.CanonicalIP(ip)
		if err != nil {
			return fmt.Errorf("attributes.%s: %w", document.ClientIP, err)
		}
		c.Attributes[document.ClientIP] = one
	}
	return nil
}

// request returns the attributes of the request, sorted, and the records that it meets: those
// given, with that of its client. A request with a record and no id gets one.
func (c *Case) request(s *policy.Snapshot, known *records.Table) ([]policy.Attribute, *records.Table, error) {
	attributes := maps.Clone(c.Attributes)
	if attributes == nil {
		attributes = map[string]string{}
	}
	if c.Client != nil {
		name := s.ClientAttribute(c.Domain)
		attributes[name] = cmp.Or(attributes[name], "client-of-row")
		fields := maps.Clone(c.Client)
		fields["domain"], fields["id"] = c.Domain, attributes[name]
		text, err := json.Marshal(fields)
		if err != nil {
			return nil, nil, fmt.Errorf("client: %w", err)
		}
		record, _, err := records.NormalClient(text)
		if err == nil {
			err = s.CheckLimits(c.Domain, record.Limits)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("client: %w", err)
		}
		edit := known.Edit()
		edit.PutClient(record)
		known = edit.Table()
	}
	var all []policy.Attribute
	for _, key := range slices.Sorted(maps.Keys(attributes)) {
		all = append(all, policy.Attribute{Key: key, Value: attributes[key]})
	}
	return all, known, nil
}

// Run compares a case with the policies and returns what differs, nothing if all is as
// wanted. now is the time of a case without one. The error says that the case itself is wrong.
func (c *Case) Run(s *policy.Snapshot, known *records.Table, now int64) (differs []string, err error) {
	attributes, known, err := c.request(s, known)
	if err != nil {
		return nil, err
	}
	f := policy.Facts{Now: cmp.Or(c.now, now), Records: known, Geography: c.Geography}
	if len(c.Geo) > 0 || c.places && c.Geography == nil {
		f.Geography = place(c.Geo)
	}
	return c.Compare(s.ExplainRequest(f, c.Domain, attributes, 1))
}

// A place is where all addresses are.
type place map[string]string

// Find implements [policy.Geography].
func (p place) Find(_ netip.Addr, to *policy.Place) {
	to.Country, to.Continent, to.ASN = p["country"], p["continent"], p["asn"]
}

// Compare compares a case with an explanation of its request.
func (c *Case) Compare(e *policy.Explanation) (differs []string, err error) {
	for _, group := range slices.Sorted(maps.Keys(c.Want)) {
		want := c.Want[group]
		i := slices.IndexFunc(e.Groups, func(g policy.GroupFacts) bool { return groupName(&g) == group })
		if i < 0 {
			return nil, fmt.Errorf("want.%s: domain %s has no group of that name", group, c.Domain)
		}
		got, why := winner(&e.Groups[i], want)
		if e.By != "" {
			got, why = noPolicy, "the request is "+e.Reason+" by "+e.By
		}
		if got != want {
			differs = append(differs, fmt.Sprintf("group %s: got %s, want %s: %s", group, got, want, why))
		}
	}
	if c.Reason != "" && e.Reason != c.Reason {
		differs = append(differs, fmt.Sprintf("reason: got %s, want %s", e.Reason, c.Reason))
	}
	return differs, nil
}

func groupName(g *policy.GroupFacts) string {
	if g.Domain == document.Global {
		return "*/" + g.Group
	}
	return g.Group
}

// winner returns the policy that applies, and why that which was wanted does not.
func winner(g *policy.GroupFacts, want string) (name, why string) {
	name, why = noPolicy, "no policy of that name"
	for _, p := range g.Policies {
		if p.Outcome == policy.Wins.String() {
			name = p.Policy
		}
		if p.Policy == want || want == noPolicy && p.Outcome == policy.Wins.String() {
			why = p.Policy + ": " + p.Why
		}
	}
	return name, why
}
