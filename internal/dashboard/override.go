package dashboard

import (
	"context"
	"strings"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
)

// overrideKey gives the client of a key limits of its own, from the form's fields limit.NAME. An empty or missing field
// restores the policy's number. No page has this form, but programs written for release v0.4.0 send it.
func overrideKey(ctx context.Context, q *request, s *subject) error {
	if s.spec == nil || len(s.spec.Limits) == 0 || s.Domain == document.Global {
		return cannot("only the limits of a domain's own policies can be overridden here")
	}
	a := s.account(q)
	if a == nil {
		return cannot("this key does not have the id of a client as a record would: use weir clients set")
	}
	limits := fields{}
	for _, l := range s.spec.Limits {
		field := "rate"
		if l.Numbers.Algorithm == bucket.Concurrency {
			field = "permits"
		}
		limits[l.Name] = fields{field: orNull(strings.TrimSpace(q.r.PostForm.Get("limit." + l.Name)))}
	}
	_, err := a.apply(ctx, q, q.r.PostForm, fields{"limits": fields{s.Policy: limits}})
	return err
}
