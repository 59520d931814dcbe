package dashboard

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/auth"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	accessPath  = Path + "access"
	authService = "/weir.v1.Auth/"

	principalsInPage = 100
	maxKeyDays       = 3650
)

func accessPages() []*page {
	one := func(pattern, title, call, template string, load func(context.Context, *request) (any, error)) *page {
		return &page{pattern: pattern, title: title, section: "Access", call: authService + call, template: template, load: load}
	}
	return []*page{
		one("GET "+accessPath, "Access", "ListPrincipals", "access", loadAccess),
		one("POST "+accessPath, "Access", "CreateKey", "access", postNewKey),
		one("GET "+accessPath+"/revoke", "Revoke a key", "RevokeKey", "revoke", loadRevoke),
		one("POST "+accessPath+"/revoke", "Revoke a key", "RevokeKey", "revoke", postRevoke),
	}
}

type accessView struct {
	Principals []*weirv1.Principal
	Next       string
	Revoked    string                 // the id of the key that was just revoked
	Made       *weirv1.NewKeyResponse // the key that was just made
	Form       url.Values
	Problem    string
}

// Roles returns the names of all roles.
func (v *accessView) Roles() []string { return (^auth.Roles(0)).Names() }

// Ticked reports whether the form has a role.
func (v *accessView) Ticked(role string) bool { return slices.Contains(v.Form["role"], role) }

func loadAccess(ctx context.Context, q *request) (any, error) {
	v := &accessView{}
	if id := q.Query.Get("revoked"); auth.IsKeyID(id) {
		if table, _ := q.cfg.Principals(); table.Owner(id) == nil {
			v.Revoked = id
		}
	}
	return v, v.list(ctx, q)
}

func (v *accessView) list(ctx context.Context, q *request) error {
	if !q.cfg.Guard.On() {
		advice := "API keys take effect once it runs with --auth on."
		if q.cfg.Stateless {
			advice = "To require a login, start it with --auth on and --oidc-issuer."
		}
		q.notice("This node requires no credentials, so everybody who reaches it is an admin. " + advice)
	}
	list, err := q.cfg.Auth.ListPrincipals(ctx, &weirv1.ListPrincipalsRequest{Cursor: q.Query.Get("cursor")})
	if v.Principals = list.GetPrincipals(); len(v.Principals) > principalsInPage {
		v.Principals, v.Next = v.Principals[:principalsInPage], v.Principals[principalsInPage].GetName()
	}
	return err
}

// postNewKey answers with the key itself: a redirect would put it into an address.
func postNewKey(ctx context.Context, q *request) (any, error) {
	form, err := q.smallForm()
	if err != nil {
		return nil, err
	}
	v := &accessView{}
	if v.Made, err = createKey(ctx, q, form); err != nil {
		v.Form, v.Problem = form, q.refusal(err)
	}
	q.optional(v.list(ctx, q)) // an error must not lose the key
	return v, nil
}

func createKey(ctx context.Context, q *request, form url.Values) (*weirv1.NewKeyResponse, error) {
	in := &weirv1.CreateKeyRequest{
		Name: strings.TrimSpace(form.Get("name")), Roles: form["role"], ChangeReason: form.Get("reason"),
		Domains: strings.Fields(strings.ReplaceAll(form.Get("domains"), ",", " ")),
	}
	if text := strings.TrimSpace(form.Get("days")); text != "" {
		days, err := strconv.Atoi(text)
		if err != nil || days < 1 || days > maxKeyDays {
			return nil, &limiter.Error{Code: limiter.InvalidArgument, Message: "give 1 to " + strconv.Itoa(maxKeyDays) + " days, or none for a key without end"}
		}
		in.ExpiresIn = durationpb.New(time.Duration(days) * 24 * time.Hour)
	}
	return q.cfg.Auth.CreateKey(ctx, in)
}

// A revokeForm asks whether a key is to end.
type revokeForm struct {
	ID, Owner, Reason, Problem string
	Own                        bool // the caller has shown this key
}

func loadRevoke(_ context.Context, q *request) (any, error) { return revokeFormOf(q, q.Query) }

func revokeFormOf(q *request, fields url.Values) (*revokeForm, error) {
	table, _ := q.cfg.Principals()
	id := fields.Get("id")
	owner := table.Owner(id)
	if owner == nil {
		return nil, &limiter.Error{Code: limiter.NotFound, Message: "no principal has this key: it may be revoked already"}
	}
	return &revokeForm{ID: id, Owner: owner.Name, Reason: fields.Get("reason"), Own: q.Caller().Credential == "key:"+id}, nil
}

func postRevoke(ctx context.Context, q *request) (any, error) {
	fields, err := q.smallForm()
	if err != nil {
		return nil, err
	}
	form, err := revokeFormOf(q, fields)
	if err != nil {
		return nil, err
	}
	if _, err := q.cfg.Auth.RevokeKey(ctx, &weirv1.RevokeKeyRequest{Id: form.ID, ChangeReason: form.Reason}); err != nil {
		form.Problem = q.refusal(err)
		return form, nil
	}
	q.redirect(q.Link(accessPath, "revoked", form.ID))
	return nil, nil
}
