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
		one("GET "+accessPath+"/renew", "Renew a principal", "PutPrincipal", "principal", changePrincipal(false)),
		one("POST "+accessPath+"/renew", "Renew a principal", "PutPrincipal", "principal", changePrincipal(false)),
		one("GET "+accessPath+"/delete", "Delete a principal", "DeletePrincipal", "principal", changePrincipal(true)),
		one("POST "+accessPath+"/delete", "Delete a principal", "DeletePrincipal", "principal", changePrincipal(true)),
	}
}

type accessView struct {
	Principals []*weirv1.Principal
	Next       string
	Form       url.Values
	Problem    string
}

// Roles returns the names of all roles.
func (v *accessView) Roles() []string { return (^auth.Roles(0)).Names() }

// Ticked reports whether the form has a role.
func (v *accessView) Ticked(role string) bool { return slices.Contains(v.Form["role"], role) }

func loadAccess(ctx context.Context, q *request) (any, error) {
	v := &accessView{}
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

func postNewKey(ctx context.Context, q *request) (any, error) {
	in := &weirv1.CreateKeyRequest{
		Name: strings.TrimSpace(q.form.Get("name")), Roles: q.form["role"], ChangeReason: q.form.Get("reason"),
		Domains: strings.Fields(strings.ReplaceAll(q.form.Get("domains"), ",", " ")),
	}
	var made *weirv1.NewKeyResponse
	var err error
	if in.ExpiresIn, err = lifetimeOf(q.form); err == nil {
		made, err = q.cfg.Auth.CreateKey(ctx, in)
	}
	if err != nil {
		v := &accessView{Form: q.form, Problem: q.refusal(err)}
		q.optional(v.list(ctx, q))
		return v, nil
	}
	r := result{Note: "Key " + made.GetId() + " of " + in.GetName() + " was created.", Secret: []byte(made.GetKey())}
	for _, k := range made.GetPrincipal().GetKeys() {
		if k.GetId() != made.GetId() || k.GetExpires() == nil {
			continue
		}
		end := k.GetExpires().AsTime()
		r.Note += " It ends " + ago(k.GetCreated().AsTime(), end) + "."
		if in.GetExpiresIn() == nil || end.Sub(k.GetCreated().AsTime()) < in.GetExpiresIn().AsDuration() {
			r.Warnings = []string{"The key ends earlier than you asked, because its principal ends then. Renew the principal under Access."}
		}
	}
	return q.finish(accessPath, r)
}

// lifetimeOf returns the days of a form, or nil if it has none.
func lifetimeOf(form url.Values) (*durationpb.Duration, error) {
	text := strings.TrimSpace(form.Get("days"))
	if text == "" {
		return nil, nil
	}
	days, err := strconv.Atoi(text)
	if err != nil || days < 1 || days > maxKeyDays {
		return nil, &limiter.Error{Code: limiter.InvalidArgument, Message: "give 1 to " + strconv.Itoa(maxKeyDays) + " days, or none for no end"}
	}
	return durationpb.New(time.Duration(days) * 24 * time.Hour), nil
}

// A principalForm asks whether a principal is to be renewed or deleted.
type principalForm struct {
	*auth.Principal
	Delete  bool
	Form    url.Values
	Problem string
}

// changePrincipal returns the load of a principalForm, which makes the change if the form was posted.
func changePrincipal(deletes bool) func(context.Context, *request) (any, error) {
	return func(ctx context.Context, q *request) (_ any, err error) {
		table, _ := q.cfg.Principals()
		f := &principalForm{Principal: table.Principal(q.Query.Get("name")), Delete: deletes, Form: q.form}
		if f.Principal == nil {
			return nil, &limiter.Error{Code: limiter.NotFound, Message: "there is no such principal: it may be deleted already"}
		}
		if q.form == nil {
			return f, nil
		}
		in := &weirv1.PutPrincipalRequest{Name: f.Name, Roles: f.Roles.Names(), Domains: f.Scope, ChangeReason: q.form.Get("reason")}
		done := "renewed"
		if deletes {
			done = "deleted"
			_, err = q.cfg.Auth.DeletePrincipal(ctx, &weirv1.DeletePrincipalRequest{Name: f.Name, ChangeReason: in.GetChangeReason()})
		} else if in.ExpiresIn, err = lifetimeOf(q.form); err == nil {
			_, err = q.cfg.Auth.PutPrincipal(ctx, in)
		}
		if err != nil {
			f.Problem = q.refusal(err)
			return f, nil
		}
		return q.finish(accessPath, result{Note: "Principal " + f.Name + " was " + done + "."})
	}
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
	form, err := revokeFormOf(q, q.form)
	if err != nil {
		return nil, err
	}
	if _, err := q.cfg.Auth.RevokeKey(ctx, &weirv1.RevokeKeyRequest{Id: form.ID, ChangeReason: form.Reason}); err != nil {
		form.Problem = q.refusal(err)
		return form, nil
	}
	return q.finish(accessPath, result{Note: "Key " + form.ID + " is revoked."})
}
