package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/watch/directory"
	"github.com/weir-io/weir/policystore/active"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// maxWarnings is how many warnings the answer to a change of records has.
	maxWarnings = 20
	// touchTime is how long a change of records waits for the owners of its clients' buckets.
	touchTime = 5 * time.Second
)

// customers returns the clients that a domain has in a table of records.
func (a *Admin) customers(table *records.Table, domain string) *directory.Clients {
	return a.cfg.Customers.Of(a.cfg.Snapshot(), table, domain, a.date())
}

// digestNotes returns a note if a change has written records of which the cluster has only the digests of the ids.
func (a *Admin) digestNotes(changed []records.Position) []string {
	after := a.cfg.Policies.Records()
	if !slices.ContainsFunc(changed, func(at records.Position) bool { return after.GetClient(at.Domain, at.Name).Unlabelled() }) {
		return nil
	}
	return []string{"a client that is given as a digest is limited and billed by its record, but top keys, violations and " +
		"its customer page find it only after the record was written once with the id itself"}
}

// underID returns a record with the id that the caller has sent in place of its digest. That id finds all of its buckets.
func underID(c *records.Client, sent string) *records.Client {
	if c.ID == sent || c.ID != credential.Digest(sent) {
		return c
	}
	named := *c
	named.ID = sent
	return &named
}

// shownID returns the id of a client as the caller may see it. Only one that may change the record sees a secret.
func (a *Admin) shownID(ctx context.Context, c *records.Client) string {
	if all := a.customers(a.cfg.Policies.Records(), c.Domain); all.Secret(all.Attribute) && !mayChange(ctx, c.Domain) {
		return all.ShowID(c.ID)
	}
	return c.ID
}

// shownList is shownID for the values of a list, which it replaces. l may be nil.
func (a *Admin) shownList(ctx context.Context, l *records.List) *records.List {
	if l == nil || mayChange(ctx, l.Domain) {
		return l
	}
	if all := a.customers(nil, l.Domain); all.Secret(l.Attribute) {
		for i := range l.Entries {
			l.Entries[i].Value = all.Show(l.Attribute, l.Entries[i].Value)
		}
		slices.SortFunc(l.Entries, func(a, b records.Entry) int { return strings.Compare(a.Value, b.Value) })
	}
	return l
}

func mayChange(ctx context.Context, domain string) bool {
	caller := auth.CallerOf(ctx)
	return caller == nil || access.PermitsIn(caller, weirv1.Admin_ChangeRecords_FullMethodName, domain)
}

// nameClient makes a change of a client name the record that the client has, whether that is stored under its id or under
// the hash of that. It returns the name, which is empty for a change of a list. The change is normalized, and whole is
// what normalize has returned for it.
func (a *Admin) nameClient(known *records.Table, change *weirv1.RecordChange, whole *records.Client) (at records.Position) {
	stored := func(domain, id string) string {
		if c := a.customers(known, domain).Known(id); c != nil && c.ID != credential.Digest(id) { // the leader needs the id itself
			id = c.ID
		}
		at = records.Position{Domain: domain, Name: id}
		return id
	}
	rename := func(text []byte, domain, id string) []byte {
		if stored(domain, id) == id {
			return text
		}
		return active.WithID(text, at.Name)
	}
	switch what := change.GetWhat().(type) {
	case *weirv1.RecordChange_Client:
		what.Client = rename(what.Client, whole.Domain, whole.ID)
	case *weirv1.RecordChange_ClientFields:
		var of struct{ Domain, ID string }
		if json.Unmarshal(what.ClientFields, &of) == nil {
			what.ClientFields = rename(what.ClientFields, of.Domain, of.ID)
		}
	case *weirv1.RecordChange_RemoveClient:
		if name := what.RemoveClient; name != nil {
			name.Name = stored(name.GetDomain(), name.GetName())
		}
	}
	return at
}

// followUp describes what a change has done to some clients since a table of records, and shows their buckets the new terms.
func (a *Admin) followUp(ctx context.Context, before *records.Table, clients []records.Position, out *weirv1.ChangeRecordsResponse) {
	ctx, cancel := context.WithTimeout(ctx, touchTime)
	defer cancel()
	after, tiers := a.cfg.Policies.Records(), map[[2]string]bool{}
	var earlier *directory.Clients
	for _, at := range clients {
		if earlier == nil || earlier.Domain != at.Domain {
			earlier = a.customers(before, at.Domain)
		}
		was, c := earlier.Find(at.Name), after.KnownClient(at.Domain, at.Name)
		if c == nil {
			continue
		}
		isGone := c.Expired(a.date()) || after.GetClient(at.Domain, at.Name) == nil
		if isGone && before.KnownClient(at.Domain, at.Name) != nil {
			if len(clients) == 1 {
				a.tellOfFormer(before.KnownClient(at.Domain, at.Name), c, out)
			}
			continue
		}
		if len(clients) == 1 {
			out.Created = was == nil
		}
		if was == nil {
			was = &records.Client{Domain: c.Domain, ID: c.ID}
			if former := before.KnownClient(c.Domain, c.ID); former != nil {
				was.Grants, was.Start = former.Grants, former.Start
			}
		}
		if len(clients) == 1 {
			out.Changes, out.Period = patch.Changes(was, c), a.ownPeriod(c)
		}
		c = underID(c, at.Name)
		var warnings []string
		for _, name := range []string{c.Tier, c.NextTier} {
			tier, isNew := [2]string{c.Domain, name}, name != "" && name != was.Tier && name != was.NextTier
			if isNew && !tiers[tier] {
				tiers[tier], warnings = true, append(warnings, a.unknownTier(&records.Client{Domain: c.Domain, Tier: name})...)
			}
		}
		started := c.Start != nil && (was.Start == nil || !c.Start.Equal(*was.Start))
		if started && c.InForce(a.date()).Access == "block" {
			warnings = append(warnings, "the client is still blocked: set its tier, or its access to none")
		}
		if c.Month != was.Month {
			warnings = append(warnings, a.moveMonth(ctx, was, c)...)
		}
		if c.Month != was.Month || started {
			warnings = append(warnings, a.endedGrants(before, c)...)
		}
		if len(clients) == 1 && c.Month == was.Month && changesNumbers(was, c) { // a settlement may come before the next request
			a.touch(ctx, was, c)
		}
		for _, w := range append(warnings, a.lastingGrants(after, was, c)...) {
			if len(out.Warnings) < maxWarnings && !slices.Contains(out.Warnings, w) {
				out.Warnings = append(out.Warnings, w)
			}
		}
	}
}

// unknownTier warns if no policy that a client can meet names its tier.
func (a *Admin) unknownTier(c *records.Client) []string {
	named := map[string]bool{}
	for _, p := range a.cfg.Snapshot().Policies {
		if p.Domain != c.Domain && p.Domain != auth.AllDomains {
			continue
		}
		namesTier := func(m document.Condition) bool { return m.Attribute == reserved.Tier }
		if p.Name == c.Tier && !slices.ContainsFunc(p.Spec().Match, namesTier) { // the tier is called like the default plan
			return nil
		}
		if when := p.Spec().When; when != nil && strings.Contains(when.String(), c.Tier) {
			return nil
		}
		for _, m := range p.Spec().Match {
			if m.Attribute == reserved.Tier && m.Matches(c.Tier, new(pattern.Address)) {
				return nil
			}
			if m.Attribute == reserved.Tier && p.Domain == c.Domain {
				named[strings.Join(m.Values, ", ")] = true
			}
		}
	}
	warning := fmt.Sprintf("no policy of domain %s names the tier %.64q, so the client gets those that name no tier", c.Domain, c.Tier)
	if len(named) > 0 {
		warning += fmt.Sprintf("; the policies name %.200s", strings.Join(slices.Sorted(maps.Keys(named)), ", "))
	}
	return []string{warning}
}

// moveMonth shows a client's monthly buckets their new day at once. Otherwise its next request would, and might carry
// the usage into a later period. It warns if the month changes no limit.
func (a *Admin) moveMonth(ctx context.Context, was, c *records.Client) []string {
	snapshot, seen := a.cfg.Snapshot(), map[string]bool{}
	touched := a.touch(ctx, was, c)
	for _, p := range snapshot.Policies {
		monthly := slices.ContainsFunc(p.Limits, func(l policy.CompiledLimit) bool { return l.Rule.Limit.Calendar == bucket.Month })
		if p.Domain != c.Domain || !p.OfOneClient() || !monthly && p.Spec().Meter == nil || seen[p.Spec().ID] {
			continue
		}
		seen[p.Spec().ID] = true
		if monthly && !touched[p.Spec().ID] {
			a.touchPolicy(ctx, c, p.Name)
		}
	}
	if len(seen) > 0 || c.Month == (terms.Month{}) {
		return nil
	}
	return []string{fmt.Sprintf("the month has no effect: no policy of domain %s has %s in its key, and a meter or a rate for each month",
		c.Domain, snapshot.ClientAttribute(c.Domain))}
}

// lastingGrants warns of the new grants of a client that outlast the period of their limit.
func (a *Admin) lastingGrants(table *records.Table, was, c *records.Client) (warnings []string) {
	for id, g := range c.Grants {
		if _, old := was.Grants[id]; old || g.OfPeriod || g.Amount < 0 {
			continue
		}
		now := a.cfg.Clock.Now()
		_, ends, err := a.cfg.Snapshot().Quota(c.Domain, g.Limit, table.Client(c.Domain, c.ID, now), now)
		if err == nil && g.Until.After(ends) {
			warnings = append(warnings, fmt.Sprintf("grant %.64q outlasts the period, which ends at %s: each period until then has the amount",
				id, ends.Format(time.RFC3339)))
		}
	}
	return warnings
}
