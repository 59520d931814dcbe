package dashboard

import (
	"cmp"
	"context"
	"net/url"
	"strings"

	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// postCustomer creates a client's record, and leads to its page.
func postCustomer(ctx context.Context, q *request) (any, error) {
	domain, id := q.Query.Get("domain"), strings.TrimSpace(q.form.Get("id"))
	_, refused := watch.Domains(ctx, domain)
	if err := cmp.Or(refused, validSearch(id)); err != nil {
		return nil, err
	}
	if domain == "" || id == "" {
		return nil, watch.Invalid("id", "a customer needs a domain and an id: send the form again from the list of customers")
	}
	a := accountOf(q, domain, id)
	answer, failure := a.create(ctx, q, q.form)
	if failure == nil {
		return q.finish(a.Address(""), a.resultOf(answer, q.form))
	}
	v, err := viewCustomerList(ctx, q)
	if err != nil {
		return nil, err
	}
	v.Problem, v.New.sent = a.problem(q, failure), q.form
	return v, nil
}

// create sends only the fields that the form has, as weir clients set does.
func (a *account) create(ctx context.Context, q *request, form url.Values) (*weirv1.ChangeRecordsResponse, error) {
	get := func(field string) string { return strings.TrimSpace(form.Get(field)) }
	if a.Stored {
		return nil, watch.Invalid("", "this client has a record already: search for it, and change that")
	}
	month, err := monthOf(get)
	if err != nil {
		return nil, err
	}
	patch := fields{"tier": orNull(get("tier")), "labels": fields{"name": orNull(get("name"))}, "month": month}
	if form.Has("start") {
		patch["start"] = "now"
	}
	return a.apply(ctx, q, patch)
}
