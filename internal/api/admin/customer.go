package admin

import (
	"context"
	"regexp"
	"slices"
	"strconv"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/watch/directory"
)

// addCustomer adds the id of a customer's one client to a request, unless customer is empty. The id may be a secret that
// the caller must not see.
func (a *Admin) addCustomer(ctx context.Context, r *limiter.Request, customer string) (all *directory.Clients, refused *limiter.Error) {
	if customer == "" {
		return nil, nil
	}
	if r.Domain, refused = confine(ctx, r.Domain); refused != nil {
		return nil, refused
	}
	all = a.customers(a.cfg.Policies.Records(), r.Domain)
	found, err := all.Customer([]string{r.Domain}, customer)
	refused = &limiter.Error{Code: limiter.InvalidArgument, Field: "customer"}
	switch {
	case r.Domain == "":
		refused.Message = "name the domain of the customer"
	case err != nil:
		refused.Message = err.Error()
	case len(found) > 1:
		refused.Message = "it has several clients: give one of " + all.Choices(found)
	case slices.ContainsFunc(r.Attributes, func(a policy.Attribute) bool { return a.Key == all.Attribute }):
		refused.Message = "it stands for the attribute " + all.Attribute + ": give only one of them"
	case records.IsHash(found[0].ID):
		refused.Message = "its record has only the hash of its id: give the attribute " + all.Attribute + " instead"
	default:
		r.Attributes = append(r.Attributes, policy.Attribute{Key: all.Attribute, Value: found[0].ID})
		return all, nil
	}
	return nil, refused
}

// customerOf returns the name of a request's client, if that has a record.
func (a *Admin) customerOf(ctx context.Context, r *limiter.Request) string {
	domain, _ := confine(ctx, r.Domain) // the request was answered
	all := a.customers(a.cfg.Policies.Records(), domain)
	for _, attribute := range r.Attributes {
		if attribute.Key == all.Attribute && all.Find(attribute.Value) != nil {
			return all.Name(all.Find(attribute.Value))
		}
	}
	return ""
}

// quotedValue matches the reasons of an explanation that quote a value of the request, which may be shortened.
var quotedValue = regexp.MustCompile(`^(?:(\S+) is|no template of (\S+) matches) ("(?:[^"\\]|\\.)*")`)

// hideID replaces the id of an explanation's client by its hash, if it is a secret. all is nil if the caller gave the id.
func hideID(e *policy.Explanation, all *directory.Clients, attributes []policy.Attribute) {
	if all == nil || !all.Secret(all.Attribute) {
		return
	}
	id := attributes[len(attributes)-1].Value
	shown := all.ShowID(id)
	if e.Client != nil {
		e.Client.ID = shown
	}
	for i := range e.Lists {
		if e.Lists[i].Value == id {
			e.Lists[i].Value = shown
		}
	}
	for _, c := range e.Charges {
		if value, has := c.Key[all.Attribute]; has {
			c.Key[all.Attribute] = all.ShowID(value)
		}
	}
	for _, g := range e.Groups {
		for i, p := range g.Policies {
			if m := quotedValue.FindStringSubmatch(p.Why); m != nil && m[1]+m[2] == all.Attribute {
				g.Policies[i].Why = m[0][:len(m[0])-len(m[3])] + strconv.Quote(shown) + p.Why[len(m[0]):]
			}
		}
	}
}
