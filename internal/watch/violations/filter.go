package violations

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/directory"
	"github.com/weir-io/weir/internal/watch/label"
)

// A filter selects episodes by their text. Its empty fields match all.
type filter struct {
	Domains []string // as [watch.Domains] returns them
	Policy  string
	Labels  []pair // one of them is in the key or the attributes
}

type pair struct {
	Name, Label string
	// Domain is that of a client's id, since another domain may have the same id for another customer.
	Domain string `json:",omitempty"`
}

// maxClients is how many clients one filter can select by their records.
const maxClients = 250

// filter checks the filters of a request, and confines them to its caller's domains.
func (t *Tracker) filter(ctx context.Context, domain, policy, attribute, customer string) (f filter, err error) {
	if domain != "" && domain != "*" && !bounds.IsName(domain) {
		return f, watch.Invalid("domain", "%.80q is not a name: use %s", domain, bounds.NameRule)
	}
	if len(policy) > label.MaxValue {
		return f, watch.Invalid("policy", "%.80q is too long for the name of a policy", policy)
	}
	if len(attribute) > bounds.MaxName+1+bounds.MaxValue {
		return f, watch.Invalid("attribute", "it is too long: a value has at most %d bytes", bounds.MaxValue)
	}
	if attribute != "" && customer != "" {
		return f, watch.Invalid("customer", "it cannot be combined with attribute: give one of them")
	}
	f.Policy = policy
	if f.Domains, err = watch.Domains(ctx, domain); err != nil {
		return f, err
	}
	clients := t.cfg.Clients(domain)
	var found []*records.Client
	// Pages and commands show attributes as NAME=VALUE, so that is what people type.
	if name, value, ok := strings.Cut(attribute, "="); ok && !strings.Contains(name, ":") {
		attribute = name + ":" + value
	}
	// Names and values may both have colons, so each colon may be the one between them.
	for i := range min(len(attribute)-1, bounds.MaxName+1) {
		if attribute[i] == ':' && bounds.IsName(attribute[:i]) {
			name, value := attribute[:i], attribute[i+1:]
			f.Labels = t.appendLabels(t.appendLabels(f.Labels, name, value), reserved.LabelPrefix+name, value)
			labelled := clients.Select(f.Domains, func(r *records.Client) bool { return directory.HasLabel(r, name, value) })
			if len(labelled) <= maxClients || !t.keeps(name) {
				found = append(found, labelled...)
			}
		}
	}
	if attribute != "" && f.Labels == nil {
		return f, watch.Invalid("attribute", "it is not NAME=VALUE: write it like user=7")
	}
	if customer != "" {
		if found, err = clients.Customer(f.Domains, customer); err != nil {
			return f, watch.Invalid("customer", "%v", err)
		}
	}
	if len(found) > maxClients {
		return f, watch.Invalid("", "the records of more than %d clients have this value: give one client's id", maxClients)
	}
	for _, r := range found {
		if r.Unlabelled() && customer != "" {
			return f, watch.Invalid("customer", "the cluster has only the digest of its id: give the id as an attribute instead")
		}
		in := clients.In(r.Domain)
		for _, id := range in.IDForms(r.ID) {
			f.Labels = append(f.Labels, pair{in.Attribute, id, r.Domain})
		}
	}
	return f, nil
}

// keeps reports whether violations can have an attribute of their own, rather than through a client's record.
func (t *Tracker) keeps(name string) bool {
	inKey := func(p *policy.CompiledPolicy) bool {
		return slices.ContainsFunc(p.Spec().Key, func(part document.KeyPart) bool { return part.Attribute == name })
	}
	return slices.Contains(t.cfg.Namer.Attributes(), name) || slices.ContainsFunc(t.cfg.Policies().Policies, inKey)
}

// appendLabels appends the labels that a value may stand for: its own, itself, that of an address in normal form, and
// those of the keys that policies make of it.
func (t *Tracker) appendLabels(labels []pair, name, value string) []pair {
	policies := t.cfg.Policies()
	values := []string{value}
	if ip, err := netip.ParseAddr(value); err == nil && name == clientIP {
		values = append(values, ip.Unmap().String())
	}
	normal := values[len(values)-1]
	for _, p := range policies.Policies {
		for _, part := range p.Spec().Key {
			if part.Attribute == name {
				values = append(values, part.Spell(normal))
			}
		}
	}
	slices.Sort(values)
	for _, value := range slices.Compact(values) {
		for _, form := range t.cfg.Namer.Forms(policies, name, value) {
			labels = append(labels, pair{Name: name, Label: form})
		}
	}
	if strings.HasPrefix(value, "#") && len(value) <= label.MaxValue {
		labels = append(labels, pair{Name: name, Label: value})
	}
	return labels
}

func (f *filter) all() bool { return f.Domains == nil && f.Policy == "" && f.Labels == nil }

func (f *filter) matches(t text) bool {
	if f.all() {
		return true
	}
	domain, policy, key, attributes := t.split()
	if f.Policy != "" && f.Policy != string(policy) || !watch.Covers(f.Domains, string(domain)) {
		return false
	}
	for _, p := range f.Labels {
		inDomain := p.Domain == "" || p.Domain == string(domain) || string(domain) == document.Global
		if inDomain && (key.Has(p.Name, p.Label) || attributes.Has(p.Name, p.Label)) {
			return true
		}
	}
	return f.Labels == nil
}
