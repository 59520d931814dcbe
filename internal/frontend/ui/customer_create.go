package ui

import (
	"cmp"
	"context"
	"net/url"
	"strings"

	"github.com/weir-io/weir/internal/watch"
)

// postCustomer creates a client's record, and leads to its page. Without a day, its subscription begins now.
func postCustomer(ctx context.Context, q *request) (any, error) {
	form, err := q.smallForm()
	domain, id := q.Query.Get("domain"), strings.TrimSpace(form.Get("id"))
	_, refused := watch.Domains(ctx, domain)
	if err := cmp.Or(err, refused, validSearch(id)); err != nil {
		return nil, err
	}
	if domain == "" || id == "" {
		return nil, watch.Invalid("id", "a customer needs a domain and an id: send the form again from the list of customers")
	}
	a := accountOf(q, domain, id)
	failure := a.create(ctx, q, form)
	if failure == nil {
		q.redirect(a.Address(""))
		return nil, nil
	}
	v, err := viewCustomerList(ctx, q)
	if err != nil {
		return nil, err
	}
	v.Problem, v.New.sent = a.problem(q, failure), form
	return v, nil
}

func (a *account) create(ctx context.Context, q *request, form url.Values) error {
	get := func(field string) string { return strings.TrimSpace(form.Get(field)) }
	if a.Stored {
		return watch.Invalid("", "this client has a record already: search for it, and change that")
	}
	month, err := monthOf(get)
	if err != nil {
		return err
	}
	patch := fields{"tier": orNull(get("tier")), "labels": fields{"name": orNull(get("name"))}, "month": month}
	if get("day") == "" {
		delete(month, "day")
		patch["start"] = q.Now().UTC()
	}
	whole := *a
	whole.ID = a.record.ID // a record that has only the hash of a secret id does not lead to the client's counts
	_, err = whole.apply(ctx, q, form, patch)
	return err
}
