// Package records holds what is known of clients and what is in lists: who has which tier,
// who may pass always or never, and which limits a client has for itself.
//
// A record is read from JSON by [ParseClient] or [ParseList] and never changes after that. A
// [Table] holds all records of a moment, is immutable too, and is asked on the way of every
// check; [Table.Edit] makes the next one at the cost of what changes. The package does no
// I/O, reads no clock and starts no goroutine.
package records

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
	"unique"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/file/strictjson"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// Bounds of records.
const (
	maxID      = 256     // bytes of a client's id
	maxNote    = 1024    // bytes
	maxEntries = 100_000 // of one list
	maxLabels  = 16
	maxLabel   = 256 // bytes of a label's value
)

// A Client is what is known of one client of a domain.
type Client struct {
	Domain string `json:"domain"`
	ID     string `json:"id"` // the value of the attribute that names clients
	Tier   string `json:"tier,omitempty"`
	// TierUntil is when Tier ends, or nil. NextTier applies from then on, and NextAccess, which is "block" or empty.
	TierUntil  *time.Time `json:"tier_until,omitempty"`
	NextTier   string     `json:"next_tier,omitempty"`
	NextAccess string     `json:"next_access,omitempty"`
	// Start is when the client's subscription began. A later time than before begins a period with a new allowance.
	Start *time.Time `json:"start,omitempty"`
	// Access is "allow" or "block" if policies are not to be asked; "" and "none" mean that
	// they are.
	Access      string              `json:"access,omitempty"`
	AccessUntil *time.Time          `json:"access_until,omitempty"` // nil = for ever
	Limits      policy.ClientLimits `json:"limits,omitempty"`
	// Overrides apply on top of Limits. Each limit has the field until, which is when it ends.
	Overrides policy.ClientLimits `json:"overrides,omitempty"`
	// Month says when the client's monthly quotas begin. Moves is set by the leader.
	Month terms.Month `json:"month,omitzero"`
	Moves terms.Moves `json:"moves,omitempty"`
	// Grants are by their ids. Those with a negative amount are withdrawals. All of them outlive the record.
	Grants map[string]terms.Grant `json:"grants,omitzero"`
	// Imported is when the client's earlier use was imported, or nil. It outlives the record.
	Imported *time.Time           `json:"imported,omitempty"`
	Labels   map[string]string    `json:"labels,omitempty"`
	Expires  *time.Time           `json:"expires,omitempty"` // nil = never; then the record counts as absent
	Note     string               `json:"note,omitempty"`
	Version  bucket.PolicyVersion `json:"version,omitempty"` // policy version that made it what it is; set by the log
	Updated  time.Time            `json:"updated,omitzero"`  // when that was; set by the log

	derived *derived
}

// Expired reports whether the record counts as absent at now, in nanoseconds since the Unix epoch.
func (c *Client) Expired(now int64) bool { return c.get().expires != 0 && now >= c.get().expires }

func (c *Client) name() name { return name{c.Domain, c.ID} }

// A List is a set of values. A value that is a network holds its addresses too. A list of client_ip
// has only addresses and networks.
type List struct {
	Domain    string               `json:"domain"`
	Name      string               `json:"name"`
	Attribute string               `json:"attribute"`        // whose values it has
	Action    string               `json:"action,omitempty"` // "allow" or "block" those in it; "" and "none" do neither
	Entries   []Entry              `json:"entries"`
	Version   bucket.PolicyVersion `json:"version,omitempty"` // policy version that made it what it is; set by the log
	Updated   time.Time            `json:"updated,omitzero"`  // when that was; set by the log
}

// An Entry is one value of a List.
type Entry struct {
	Value string `json:"value"`
	// Except takes a value, or a part of a network, out of the list.
	Except bool       `json:"except,omitempty"`
	Until  *time.Time `json:"until,omitempty"` // nil = for ever; then the entry counts as absent
	Note   string     `json:"note,omitempty"`
}

// ParseClient reads a client's record. The error says which field is wrong and what to do.
func ParseClient(text []byte) (*Client, error) {
	c := &Client{}
	if err := decode(text, c); err != nil {
		return nil, err
	}
	if err := c.check(); err != nil {
		return nil, err
	}
	return c, nil
}

// ParseList reads a list. The error says which field is wrong and what to do.
func ParseList(text []byte) (*List, error) {
	l := &List{}
	if err := decode(text, l); err != nil {
		return nil, err
	}
	if err := l.check(); err != nil {
		return nil, err
	}
	return l, nil
}

// ParseEntry reads an entry. The [Edit] that adds it checks its value.
func ParseEntry(text []byte) (e Entry, err error) {
	err = decode(text, &e)
	return e, err
}

// At returns the list without the entries that have ended at now, in nanoseconds since the Unix
// epoch.
func (l *List) At(now int64) *List {
	current := *l
	current.Entries = slices.DeleteFunc(slices.Clone(l.Entries), func(e Entry) bool { return newEntry(e).ended(now) })
	return &current
}

// grantSpellings lets a grant have a field in several letter cases, of which the last counts. Stored records may have that.
var grantSpellings = json.WithUnmarshalers(json.UnmarshalFunc(func(text []byte, g *terms.Grant) error {
	return strictjson.Unmarshal(text, g, jsontext.AllowDuplicateNames(true))
}))

// decode reads one JSON object without unknown or repeated fields.
func decode(text []byte, to any) error {
	if !utf8.Valid(text) {
		return errors.New("the record is not UTF-8")
	}
	return strictjson.Unmarshal(text, to, grantSpellings)
}

// CheckID returns an error if a client cannot have an id.
func CheckID(id string) error {
	if id == "" || len(id) > maxID {
		return fmt.Errorf("id: has %d bytes: give it 1 to %d", len(id), maxID)
	}
	return nil
}

func (c *Client) check() error {
	switch {
	case !bounds.IsName(c.Domain):
		return fmt.Errorf("domain: %.64q is not a domain: %s", c.Domain, bounds.NameRule)
	case CheckID(c.ID) != nil:
		return CheckID(c.ID)
	case len(c.Tier) > bounds.MaxValue:
		return fmt.Errorf("tier: has %d bytes: at most %d are allowed", len(c.Tier), bounds.MaxValue)
	case len(c.Note) > maxNote:
		return fmt.Errorf("note: has %d bytes: at most %d are allowed", len(c.Note), maxNote)
	case len(c.Labels) > maxLabels:
		return fmt.Errorf("labels: there are %d: at most %d are allowed", len(c.Labels), maxLabels)
	}
	for name, value := range c.Labels {
		if !bounds.IsName(name) || value == "" || len(value) > maxLabel {
			return fmt.Errorf("labels.%.64s: a label is a name (%s) and a string of 1 to %d bytes", name, bounds.NameRule, maxLabel)
		}
	}
	access, err := parseAccess("access", c.Access)
	if err != nil {
		return err
	}
	if access == policy.NoAccess && c.AccessUntil != nil {
		return errors.New("access_until: there is no access that could end: write access, or remove it")
	}
	if err := c.Limits.Check(); err != nil {
		return fmt.Errorf("limits.%w", err)
	}
	if _, err = nanoseconds("access_until", c.AccessUntil); err != nil {
		return err
	}
	if _, err = nanoseconds("expires", c.Expires); err != nil {
		return err
	}
	// Many records name the same few domains and tiers: they share the memory of these.
	c.Domain, c.Tier = unique.Make(c.Domain).Value(), unique.Make(c.Tier).Value()
	if err := cmp.Or(c.checkEnds(), c.checkTerms()); err != nil {
		return err
	}
	c.compile()
	return nil
}

func (l *List) check() error {
	switch {
	case l.Domain != document.Global && !bounds.IsName(l.Domain):
		return fmt.Errorf("domain: %.64q is not a domain: %s, or * for all", l.Domain, bounds.NameRule)
	case !bounds.IsName(l.Name):
		return fmt.Errorf("name: %.64q is not a name: %s", l.Name, bounds.NameRule)
	case !bounds.IsName(l.Attribute):
		return fmt.Errorf("attribute: %.64q is not the name of an attribute: %s", l.Attribute, bounds.NameRule)
	case len(l.Entries) > maxEntries:
		return fmt.Errorf("entries: there are %d: a list has at most %d", len(l.Entries), maxEntries)
	}
	if _, err := parseAccess("action", l.Action); err != nil {
		return err
	}
	seen := make(map[string]bool, len(l.Entries))
	for i := range l.Entries {
		e := &l.Entries[i]
		if err := e.check(l.Attribute); err != nil {
			return fmt.Errorf("entries[%d].%w", i, err)
		}
		if seen[e.Value] {
			return fmt.Errorf("entries[%d].value: repeated: %.64q is in the list already", i, e.Value)
		}
		seen[e.Value] = true
	}
	return nil
}

// check brings the value of an entry to its one spelling.
func (e *Entry) check(attribute string) error {
	if e.Value == "" || len(e.Value) > bounds.MaxValue {
		return fmt.Errorf("value: has %d bytes: give it 1 to %d", len(e.Value), bounds.MaxValue)
	}
	if len(e.Note) > maxNote {
		return fmt.Errorf("note: has %d bytes: at most %d are allowed", len(e.Note), maxNote)
	}
	if _, err := nanoseconds("until", e.Until); err != nil {
		return err
	}
	if attribute != document.ClientIP {
		return nil
	}
	net, err := network(e.Value)
	if err != nil {
		return fmt.Errorf("value: %w", err)
	}
	if e.Value = net.String(); net.IsSingleIP() {
		e.Value = net.Addr().String()
	}
	return nil
}

// network reads an address or a network as documents write them.
func network(s string) (netip.Prefix, error) {
	p, err := pattern.Parse(s, true)
	if err != nil {
		return netip.Prefix{}, err
	}
	if net, err := netip.ParsePrefix(p.Text); err == nil {
		return net, nil
	}
	ip, err := netip.ParseAddr(p.Text)
	return netip.PrefixFrom(ip, ip.BitLen()), err
}

// networkOf returns the addresses that the value of an entry stands for, if it is an address or a network.
func networkOf(value string) (netip.Prefix, bool) {
	address, _, sized := strings.Cut(value, "/")
	ip, ok := pattern.ParseAddr(address)
	if !ok || !sized {
		return netip.PrefixFrom(ip, ip.BitLen()), ok
	}
	net, err := netip.ParsePrefix(value)
	if err == nil {
		net, err = network(net.Masked().String())
	}
	return net, err == nil
}

func parseAccess(field, word string) (policy.Access, error) {
	switch word {
	case "", "none":
		return policy.NoAccess, nil
	case "allow":
		return policy.Allow, nil
	case "block":
		return policy.Block, nil
	}
	return 0, fmt.Errorf("%s: unknown word %.32q: take one of none, allow, block", field, word)
}

// nanoseconds returns a time since the Unix epoch, 0 for none.
func nanoseconds(field string, t *time.Time) (int64, error) {
	if t == nil {
		return 0, nil
	}
	if t.Year() < 1971 || t.Year() > 2261 {
		return 0, fmt.Errorf("%s: the year is not in 1971 to 2261", field)
	}
	return t.UnixNano(), nil
}
