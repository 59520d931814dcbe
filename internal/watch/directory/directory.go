// Package directory finds the records of clients by what weir shows of them, which is a hash if their ids are secrets.
package directory

import (
	"iter"
	"sync"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/watch/label"
)

// Tier is the name under which a client's tier is shown among its labels.
const Tier = "tier"

// A Directory remembers the ids of clients by their hashes. It is safe for concurrent use.
type Directory struct {
	names *label.Namer

	mu sync.Mutex
	// table is that of the records in ids.
	table *records.Table
	// ids has, for a domain and the attribute that names its clients, the ids by their labels.
	ids map[[2]string]map[string]string
}

// New returns a Directory that shows values as names does.
func New(names *label.Namer) *Directory { return &Directory{names: names} }

// Clients are the records of one domain at one moment.
type Clients struct {
	Table  *records.Table
	Domain string
	// Attribute names the clients of the domain.
	Attribute string

	directory *Directory
	policies  *policy.Snapshot
	now       int64
}

// Of returns the clients of a domain at now, in nanoseconds since the Unix epoch.
func (d *Directory) Of(s *policy.Snapshot, table *records.Table, domain string, now int64) *Clients {
	return &Clients{Table: table, Domain: domain, Attribute: s.ClientAttribute(domain), directory: d, policies: s, now: now}
}

// By returns the same clients as another attribute names them.
func (c *Clients) By(attribute string) *Clients {
	named := *c
	named.Attribute = attribute
	return &named
}

// Find returns the record that has not expired of the client with an id, or with an id that is shown so. It returns nil
// if there is none.
func (c *Clients) Find(id string) *records.Client {
	record := c.Stored(id)
	if record == nil || record.Expired(c.now) {
		return nil
	}
	return record
}

// Stored is Find that also returns a record that has expired.
func (c *Clients) Stored(id string) *records.Client { return c.lookUp(id, c.Table.GetClient) }

// Known is Stored that also returns what stays of a record that was removed.
func (c *Clients) Known(id string) *records.Client { return c.lookUp(id, c.Table.KnownClient) }

func (c *Clients) lookUp(id string, get func(domain, id string) *records.Client) *records.Client {
	record := get(c.Domain, id)
	switch {
	case record != nil || id == "":
		return record
	case label.Hashed(id):
		return get(c.Domain, c.byLabel()[id])
	case c.Table.HasHashedClients():
		return get(c.Domain, string(c.policies.AppendValueHash([]byte(id), 0, 0)))
	}
	return nil
}

// All yields the records of the domain, and then what stays of those that were removed.
func (c *Clients) All(yield func(*records.Client) bool) {
	for _, some := range []func(string) iter.Seq[*records.Client]{c.Table.Clients, c.Table.FormerClients} {
		for record := range some(c.Domain) {
			if !yield(record) {
				return
			}
		}
	}
}

// byLabel returns the ids of the clients by those of their labels that are hashes. The caller must not change the map.
func (c *Clients) byLabel() map[string]string {
	d, at := c.directory, [2]string{c.Domain, c.Attribute}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.table != c.Table || d.ids == nil {
		d.table, d.ids = c.Table, map[[2]string]map[string]string{}
	}
	if d.ids[at] == nil && (c.Table.HasClients(c.Domain) || c.Table.HasHistory()) {
		d.ids[at] = map[string]string{}
		for record := range c.All {
			for _, shown := range c.IDForms(record.ID) {
				if shown != record.ID {
					d.ids[at][shown] = record.ID
				}
			}
		}
	}
	return d.ids[at]
}

// Secret reports whether the values of an attribute are shown as hashes.
func (c *Clients) Secret(attribute string) bool { return c.directory.names.Hidden(attribute) }

// Show returns the label of an attribute's value.
func (c *Clients) Show(attribute, value string) string {
	return c.directory.names.Value(c.policies, attribute, value)
}

// ShowID returns the label of a client's id. One that is a hash already stays as it is.
func (c *Clients) ShowID(id string) string {
	if records.IsHash(id) {
		return id
	}
	if label := c.labelOfDigest(id); label != "" {
		return label
	}
	return c.Show(c.Attribute, id)
}

// labelOfDigest returns the label of the id that a digest stands for. It returns "" if that is unknown, or for another id.
func (c *Clients) labelOfDigest(id string) string {
	if !credential.IsDigest(id) {
		return ""
	}
	return c.Table.Aliases(c.Domain, id).Label()
}

// Forms returns all labels that checks may have given an attribute's value.
func (c *Clients) Forms(attribute, value string) []string {
	return c.directory.names.Forms(c.policies, attribute, value)
}

// IDForms is Forms for a client's id.
func (c *Clients) IDForms(id string) []string {
	if records.IsHash(id) {
		return []string{id}
	}
	if label := c.labelOfDigest(id); label != "" {
		return []string{label}
	}
	return c.Forms(c.Attribute, id)
}

// Link returns a keyed hash of a client's id that is shown nowhere.
func (c *Clients) Link(record *records.Client) string { return record.Link(c.policies) }

// Labels returns the tier and the labels of a record as they are shown.
func (c *Clients) Labels(record *records.Client) map[string]string {
	record = record.InForce(c.now)
	shown := make(map[string]string, len(record.Labels)+1)
	for name, value := range record.Labels {
		shown[name] = c.Show(name, value)
	}
	if record.Tier != "" { // it hides a label of the same name
		shown[Tier] = c.Tier(record)
	}
	return shown
}

// Tier returns the tier of a record as it is shown, or "" if it has none. A label named tier is not the tier.
func (c *Clients) Tier(record *records.Client) (shown string) {
	if tier := record.InForce(c.now).Tier; tier != "" {
		shown = c.Show(Tier, tier)
	}
	return shown
}
