package directory

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/policy/records"
)

// Name returns what people call a client, given its labels and its id as they may be shown. The clients that have one
// name are one customer.
func Name(labels map[string]string, id string) string {
	return cmp.Or(labels["name"], labels["account"], id)
}

// In returns the clients of another domain at the same moment.
func (c *Clients) In(domain string) *Clients {
	if domain == c.Domain {
		return c
	}
	return c.directory.Of(c.policies, c.Table, domain, c.now)
}

// Name returns the name of a record of any domain.
func (c *Clients) Name(record *records.Client) string {
	switch {
	case Name(record.Labels, "") == "":
		return c.In(record.Domain).ShowID(record.ID)
	case c.Secret("name") || c.Secret("account"):
		return Name(c.Labels(record), "")
	}
	return Name(record.Labels, "")
}

// NameIn returns the name of the client in some attributes as they are shown, or "" if that would only repeat its id.
func (c *Clients) NameIn(key, others map[string]string) string {
	record := c.Find(cmp.Or(key[c.Attribute], others[c.Attribute]))
	if record == nil || Name(record.Labels, "") == "" {
		return ""
	}
	return c.Name(record)
}

// Select returns the records that have not expired and pass a test, in some domains or with nil in all.
func (c *Clients) Select(domains []string, test func(*records.Client) bool) (found []*records.Client) {
	if domains == nil {
		domains = []string{""}
	}
	for _, domain := range domains {
		for record := range c.Table.Clients(domain) {
			if !record.Expired(c.now) && test(record) {
				found = append(found, record)
			}
		}
	}
	return found
}

// HasLabel reports whether a record's label or tier has a value, which is not empty.
func HasLabel(record *records.Client, name, value string) bool {
	return value != "" && (record.Labels[name] == value || name == Tier && record.Tier == value)
}

// Search returns the records that have a text as their id or its hash. If there are none, it returns those with that name
// in any case, or else those with that label, which is a value or NAME=VALUE.
func (c *Clients) Search(domains []string, text string) []*records.Client {
	byID := map[string]*records.Client{}
	name, value, _ := strings.Cut(text, "=")
	for _, test := range []func(*records.Client) bool{
		func(r *records.Client) bool {
			if _, asked := byID[r.Domain]; !asked {
				byID[r.Domain] = c.In(r.Domain).Find(text)
			}
			return byID[r.Domain] == r
		},
		func(r *records.Client) bool { return strings.EqualFold(c.Name(r), text) },
		func(r *records.Client) bool {
			return HasLabel(r, name, value) || slices.Contains(slices.Collect(maps.Values(r.Labels)), text)
		},
	} {
		if found := c.Select(domains, test); found != nil {
			return found
		}
	}
	return nil
}

// Several reports whether some records are of more than one customer.
func (c *Clients) Several(found []*records.Client) bool {
	return slices.ContainsFunc(found, func(r *records.Client) bool { return c.Name(r) != c.Name(found[0]) })
}

// Customer is Search for the records of exactly one customer. Its errors do not repeat the text, which may be a secret.
func (c *Clients) Customer(domains []string, text string) ([]*records.Client, error) {
	found := c.Search(domains, text)
	switch {
	case found == nil:
		return nil, errors.New("no record has this name, label or id: see weir clients list, or give an attribute as NAME=VALUE")
	case c.Several(found):
		return nil, fmt.Errorf("the value matches several customers: give one of %s", c.Choices(found))
	}
	return found, nil
}

// maxChoices is how many records an error lists.
const maxChoices = 10

// Choices lists the ids of some records as they are shown, with their names.
func (c *Clients) Choices(found []*records.Client) string {
	var choices []string
	for _, r := range found[:min(len(found), maxChoices)] {
		id := c.In(r.Domain).ShowID(r.ID)
		choices = append(choices, strings.TrimSuffix(id+" ("+c.Name(r)+")", " ("+id+")"))
	}
	if len(found) > maxChoices {
		choices = append(choices, fmt.Sprintf("and %d more", len(found)-maxChoices))
	}
	return strings.Join(choices, ", ")
}
