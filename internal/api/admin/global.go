package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/security/auth"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The policies and lists of domain * apply in every domain. This file keeps a caller that has only some domains from
// reading them, and from switching them off.

// hideGlobal leaves only the names and outcomes of the policies of domain * in an explanation for such a caller.
func (a *Admin) hideGlobal(ctx context.Context, domain string, e *policy.Explanation) {
	if !auth.CallerOf(ctx).Limited() {
		return
	}
	for _, g := range e.Groups {
		if g.Domain != document.Global {
			continue
		}
		for i, p := range g.Policies {
			g.Policies[i] = policy.Standing{Policy: p.Policy, Outcome: p.Outcome, Why: "the reason is shown only with the scope *"}
		}
	}
	table := a.cfg.Policies.State().Records
	e.Lists = slices.DeleteFunc(e.Lists, func(l policy.ListFact) bool {
		_, own := table.OwnList(domain, l.List)
		return !own
	})
}

// confineExemptions refuses such a caller the records that would exempt requests from domain *. The changes are normalized.
func (a *Admin) confineExemptions(ctx context.Context, changes []*weirv1.RecordChange) *limiter.Error {
	caller := auth.CallerOf(ctx)
	if !caller.Limited() {
		return nil
	}
	st := a.cfg.Policies.State()
	table, global := st.Records, st.Domain(document.Global)
	capped := global != nil && !global.Newest().Text.Empty()
	searched := map[string]bool{}
	for i, change := range changes {
		var why string
		switch {
		case hidesGlobalList(table, change):
			why = "the list would replace the list of domain * that has its name, which needs the scope *: choose another name"
		case capped && allowsMore(table, change, searched):
			why = "an allowed request also passes the policies of domain *, so allowing needs the scope *: " +
				"exempt it with an unlimited policy of your domain, or ask an admin"
		default:
			continue
		}
		caller.Confine(auth.AllDomains) // for the access log
		return &limiter.Error{Code: limiter.PermissionDenied, Field: "changes", Message: fmt.Sprintf("record %d: %s", i+1, why)}
	}
	return nil
}

// hidesGlobalList reports whether a change creates a list with the name of a list of domain *.
func hidesGlobalList(table *records.Table, change *weirv1.RecordChange) bool {
	l, err := records.ParseList(change.GetList())
	if err != nil {
		return false
	}
	_, exists := table.OwnList(l.Domain, l.Name)
	return !exists && table.HasList(document.Global, l.Name)
}

// allowsMore reports whether a change may allow requests that no record allowed before, or allow them for longer.
// searched has the lists whose entries earlier calls have looked through.
func allowsMore(table *records.Table, change *weirv1.RecordChange, searched map[string]bool) bool {
	allow := policy.Allow.String()
	switch what := change.GetWhat().(type) {
	case *weirv1.RecordChange_Client:
		c, err := records.ParseClient(what.Client)
		return err == nil && allowsLonger(c, table.GetClient(c.Domain, c.ID))
	case *weirv1.RecordChange_ClientFields:
		fields, of, _ := patch.Parse(what.ClientFields)
		was := table.GetClient(of.Domain, of.Name)
		endsWithTier := was != nil && was.Access == allow && was.NextAccess != ""
		if endsWithTier && slices.ContainsFunc([]string{"access", "tier", "tier_until", "next_access"}, fields.Has) {
			return true
		}
		if fields.RestoresAccess() { // the leader may know of an exemption that this node does not
			return true
		}
		delete(fields, "start") // it may depend on the time, and allows nothing
		c, err := fields.Apply(was, time.Time{})
		if err != nil { // the leader may have another record, to which the fields fit
			return slices.ContainsFunc([]string{"access", "access_until", "expires"}, fields.Has)
		}
		return allowsLonger(c, was)
	case *weirv1.RecordChange_List:
		l, err := records.ParseList(what.List)
		return err == nil && l.Action == allow
	case *weirv1.RecordChange_Entries:
		domain, name := what.Entries.GetList().GetDomain(), what.Entries.GetList().GetName()
		if action, _ := table.OwnList(domain, name); action != allow {
			return false
		}
		first := !searched[domain+"/"+name]
		searched[domain+"/"+name] = true
		exception := func(e records.Entry) bool { return e.Except } // removing one allows more
		return len(what.Entries.GetAdd()) > 0 || first && slices.ContainsFunc(table.GetList(domain, name).Entries, exception)
	}
	return false
}

// allowsLonger reports whether a client's record allows it where the one before, which may be nil, did not.
func allowsLonger(c, was *records.Client) bool {
	allow := policy.Allow.String()
	if c.Access != allow || was == nil || was.Access != allow {
		return c.Access == allow
	}
	blockedLater := was.NextAccess != "" && (c.NextAccess == "" || endsLater(c.TierUntil, was.TierUntil))
	return blockedLater || endsLater(c.AccessUntil, was.AccessUntil) || endsLater(c.Expires, was.Expires)
}

// endsLater compares two ends, of which nil is never.
func endsLater(a, b *time.Time) bool { return b != nil && (a == nil || a.After(*b)) }
