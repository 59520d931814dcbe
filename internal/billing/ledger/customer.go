package ledger

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/billing/rowname"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/directory"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// tier is the name under which a row shows its client's tier. Many customers share one, so only tier=NAME finds it.
const tier = directory.Tier

// A customer selects rows by a value of their key or of their client's record, alone or as attribute=value. The nil
// customer selects all.
type customer struct {
	text     string
	policies policies
	clients  *directory.Clients
	// shown has the ways in which a policy and an attribute would show the value.
	shown map[[2]string][]string
	// labelled has the labels of the ids of the clients whose records have the value.
	labelled map[string]bool
}

func newCustomer(text string, all policies, known *directory.Clients) *customer {
	if text == "" {
		return nil
	}
	return &customer{text: text, policies: all, clients: known, shown: map[[2]string][]string{}}
}

// value returns what an attribute would have to be.
func (c *customer) value(attribute string) string { return strings.TrimPrefix(c.text, attribute+"=") }

// inKey reports whether an attribute of a policy's key has the value, normalised as that policy does it.
func (c *customer) inKey(policy, attribute, label string) bool {
	at := [2]string{policy, attribute}
	if c.shown[at] == nil {
		value := c.value(attribute)
		c.shown[at] = append(c.clients.Forms(attribute, value), value)
		if p := c.policies.of(&name{Head: rowname.Head{Policy: policy}}); p != nil {
			for _, part := range p.Spec().Key {
				if part.Attribute == attribute {
					c.shown[at] = append(c.shown[at], c.clients.Forms(attribute, part.Spell(value))...)
				}
			}
		}
	}
	return slices.Contains(c.shown[at], label)
}

// inLabel reports whether a label of a client's record has the value.
func (c *customer) inLabel(attribute, label string) bool {
	return (attribute != tier || c.text != c.value(tier)) && c.inKey("", attribute, label)
}

// mayHave is a quick test of a stored name. The rows of a name that passes it are then given to has.
func (c *customer) mayHave(stored string) bool {
	if c == nil {
		return true
	}
	head, _ := rowname.CutHead(stored)
	for tagged, label := range pairsOf(stored) {
		attribute, ofKey := strings.CutPrefix(tagged, keyTag)
		switch {
		case ofKey && (c.inKey(head.Policy, attribute, label) || attribute == c.clients.Attribute && c.labelled[label]):
			return true
		case !ofKey && tagged != "" && c.inLabel(tagged[len(clientTag):], label):
			return true
		}
	}
	return false
}

// findLabelled looks through the clients' records, and for a bill through their history. It is called before mayHave,
// which runs while a partition is locked.
func (c *customer) findLabelled(withHistory bool) {
	if c == nil {
		return
	}
	c.labelled = map[string]bool{}
	hasValue := func(e terms.Entry) bool {
		has := e.Tier != "" && c.inLabel(tier, c.clients.Show(tier, e.Tier))
		for attribute, value := range e.Labels {
			has = has || c.inLabel(attribute, c.clients.Show(attribute, value))
		}
		return has
	}
	for record := range c.clients.All {
		has := hasValue(terms.Entry{Tier: record.Tier, Labels: record.Labels}) || hasValue(terms.Entry{Tier: record.NextTier})
		if has || (withHistory && slices.ContainsFunc(record.Past(), hasValue)) {
			for _, id := range c.clients.IDForms(record.ID) {
				c.labelled[id] = true
			}
		}
	}
}

// matches returns the attributes of a row's key, and those of its client, that have the value.
func (c *customer) matches(row *weirv1.LedgerRow) (ofKey, ofClient []string) {
	for attribute, label := range row.GetKey() {
		if c.inKey(row.GetPolicy(), attribute, label) {
			ofKey = append(ofKey, attribute)
		}
	}
	for attribute, label := range row.GetClient() {
		if c.inLabel(attribute, label) {
			ofClient = append(ofClient, attribute)
		}
	}
	return ofKey, ofClient
}

func (c *customer) has(row *weirv1.LedgerRow) bool {
	if c == nil {
		return true
	}
	ofKey, ofClient := c.matches(row)
	return len(ofKey)+len(ofClient) > 0
}

// attributeOf returns the one attribute that a bare value is meant for, or "" if no row has the value. A key wins against a
// label. It looks at all periods, so that the answer does not depend on when a customer was active.
func (l *Ledger) attributeOf(ctx context.Context, domain, value string) (string, error) {
	in := &weirv1.GetLedgerRequest{Domain: domain, Key: value, Limit: MaxRows}
	keys, labels := map[string]bool{}, map[string]bool{}
	for first := true; first || in.GetCursor() != ""; first = false {
		q, err := l.parse(in)
		if err != nil {
			return "", err
		}
		if q.clients.Find(value) != nil {
			keys[q.clients.Attribute] = true
		}
		page, err := l.gather(ctx, q, in)
		if err != nil {
			return "", err
		}
		for _, row := range page.GetRows() {
			ofKey, ofClient := q.customer.matches(row)
			for _, attribute := range ofKey {
				keys[attribute] = true
			}
			for _, attribute := range ofClient {
				labels[attribute] = true
			}
		}
		in.Cursor = page.GetNextCursor()
	}
	choices := slices.Sorted(maps.Keys(keys))
	if len(choices) == 0 {
		choices = slices.Sorted(maps.Keys(labels))
	}
	if len(choices) > 1 {
		return "", watch.Invalid("key", "the value matches several customers: write %s=VALUE", strings.Join(choices, "=VALUE or "))
	}
	return strings.Join(choices, ""), nil
}

// nameCustomer gives the bare value of a request the name of its attribute, and returns that name. Later pages find it in
// their cursor.
func (l *Ledger) nameCustomer(ctx context.Context, in *weirv1.GetLedgerRequest) (attribute string, err error) {
	in.Cursor, attribute, _ = strings.Cut(in.GetCursor(), cursorAttribute)
	if in.GetKey() == "" || strings.Contains(in.GetKey(), "=") {
		return "", nil
	}
	if attribute == "" {
		attribute, err = l.attributeOf(ctx, in.GetDomain(), in.GetKey())
	}
	if attribute != "" {
		in.Key = attribute + "=" + in.GetKey()
	}
	return attribute, err
}
