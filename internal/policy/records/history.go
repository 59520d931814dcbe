package records

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy"
)

// checkEnds checks the start of a client's subscription and the end of its tier.
func (c *Client) checkEnds() (err error) {
	if _, err = nanoseconds("start", c.Start); err != nil {
		return err
	}
	if _, err = nanoseconds("imported", c.Imported); err != nil {
		return err
	}
	_, err = nanoseconds("tier_until", c.TierUntil)
	switch {
	case err != nil:
		return err
	case len(c.NextTier) > bounds.MaxValue:
		return fmt.Errorf("next_tier: has %d bytes: at most %d are allowed", len(c.NextTier), bounds.MaxValue)
	case c.NextAccess != "" && c.NextAccess != "block":
		return fmt.Errorf("next_access: unknown word %.32q: write block, or leave it out", c.NextAccess)
	case c.TierUntil == nil && c.NextTier+c.NextAccess != "":
		return errors.New("tier_until: missing: write when next_tier or next_access is to apply, or period for the end of this one")
	}
	return nil
}

// compile makes the forms of a valid record that checks use.
func (c *Client) compile() {
	access, _ := parseAccess("", c.Access)
	if c.share(access) {
		return
	}
	d := c.set()
	d.expires, _ = nanoseconds("", c.Expires)
	d.tierEnds, _ = nanoseconds("", c.TierUntil)
	var history terms.History
	if len(d.past) > 0 || c.Expires != nil {
		history = c.History()
	}
	build := func(tier string, access policy.Access, until int64) *policy.Client {
		compiled := policy.NewClient(tier, c.Labels, access, until, c.Limits)
		compiled.SetTerms(c.Overrides, c.Month, c.Grants)
		compiled.SetHistory(history, false)
		return compiled
	}
	until, _ := nanoseconds("", c.AccessUntil)
	d.compiled, d.afterTier, d.afterRecord = build(c.Tier, access, until), nil, nil
	if c.NextAccess != "" {
		access, until = policy.Block, 0
	}
	if c.TierUntil != nil {
		d.afterTier = build(c.NextTier, access, until)
		d.afterTier.EndTier()
	}
	if c.Expires != nil && (len(c.Grants) > 0 || history.ChangesCalendar()) {
		d.afterRecord = policy.NewClient("", nil, policy.NoAccess, 0, nil)
		d.afterRecord.SetTerms(nil, terms.Month{}, c.Grants)
		d.afterRecord.SetHistory(c.HistoryAt(d.expires), true)
	}
}

// Compiled returns the client as checks see it at now, in nanoseconds since the Unix epoch. That is nil if the record
// has expired and has left nothing behind.
func (c *Client) Compiled(now int64) *policy.Client {
	switch {
	case c.Expired(now):
		return c.get().afterRecord
	case c.tierEnded(now):
		return c.get().afterTier
	}
	return c.get().compiled
}

func (c *Client) tierEnded(now int64) bool { return c.get().tierEnds != 0 && now >= c.get().tierEnds }

// InForce returns the record with the tier and the access that apply at now, in nanoseconds since the Unix epoch. The
// result is only to be read.
func (c *Client) InForce(now int64) *Client {
	if !c.tierEnded(now) {
		return c
	}
	after := *c
	after.Tier, after.TierUntil, after.NextTier, after.NextAccess = c.NextTier, nil, "", ""
	if c.NextAccess != "" {
		after.Access, after.AccessUntil = c.NextAccess, nil
	}
	return &after
}

// History returns the client's terms of all times, including those that follow the end of its tier and of its record.
// c may be nil.
func (c *Client) History() terms.History {
	if c == nil {
		return terms.History{{Absent: true}}
	}
	present := terms.Entry{Tier: c.Tier, Month: c.Month, Labels: c.Labels}
	h := c.get().past
	if len(h) == 0 {
		h = c.Moves.History(present)
	}
	if c.TierUntil != nil && !c.Expired(c.get().tierEnds) {
		ending := present
		ending.Until, present.Tier = *c.TierUntil, c.NextTier
		h = h.Append(ending)
	}
	if c.Expires != nil {
		present.Until, present.Then = *c.Expires, terms.Leave
		h, present = h.Append(present), terms.Entry{Absent: true}
	}
	return h.Append(present)
}

// Past returns the part of the client's history that its fields do not give. It is stored beside the record.
func (c *Client) Past() terms.History { return c.get().past }

// WithPast returns a copy of the record that has another past.
func (c *Client) WithPast(past terms.History) *Client {
	next := *c
	next.set().past = past
	next.compile()
	return &next
}

// notBeforePast returns a time, or the end of the client's past if a clock has gone back. c may be nil.
func (c *Client) notBeforePast(at time.Time) time.Time {
	if c != nil && len(c.get().past) > 0 && c.get().past[len(c.get().past)-1].Until.After(at) {
		return c.get().past[len(c.get().past)-1].Until
	}
	return at
}

// After returns the record as the one that replaces another at a time. was may have expired, and is nil for a new client.
// The past from before oldest is dropped.
func (c *Client) After(was *Client, at, oldest time.Time) *Client {
	at = was.notBeforePast(at)
	if was != nil && was.Expired(at.UnixNano()) && c.get().expires == was.get().expires { // it stays absent
		return c.WithPast(was.get().past)
	}
	newStart := c.Start != nil && (was == nil || was.Start == nil || c.Start.After(*was.Start))
	then := terms.Move
	switch {
	case newStart && at.Sub(*c.Start) < terms.RecentStart:
		then = terms.Begin
	case was == nil || was.Expired(at.UnixNano()):
		then = terms.Adopt
	}
	past := was.HistoryAt(at.UnixNano()).Before(at, then)
	last := past[len(past)-1]
	same := then == terms.Move && last.Tier == c.Tier && last.Month == c.Month && maps.Equal(last.Labels, c.Labels)
	if same && c.TierUntil == nil && c.Expires == nil {
		past = past[:len(past)-1]
	}
	return c.WithPast(past.Since(oldest))
}

// Removed returns what stays of a record that is removed at a time: a record that has expired then, and has only what
// bills and balances need.
func (c *Client) Removed(at time.Time) *Client {
	at = c.notBeforePast(at)
	former := Client{
		Domain: c.Domain, ID: c.ID, Tier: c.Tier, TierUntil: c.TierUntil, NextTier: c.NextTier, Labels: c.Labels,
		Month: c.Month, Moves: c.Moves, Start: c.Start, Grants: c.Grants, Imported: c.Imported, Expires: c.Expires,
		derived: &derived{tierEnds: c.get().tierEnds, expires: c.get().expires, aliases: c.get().aliases},
	}
	former.derived.exemptions = c.ExemptionsUntil(at, &former)
	if c.Expired(at.UnixNano()) {
		return former.WithPast(c.get().past)
	}
	former.Expires, former.derived.expires = &at, at.UnixNano()
	if len(c.get().past) == 0 { // without a past, it would count as a record that predates history
		return former.WithPast(c.History().Before(at, terms.Move))
	}
	if c.get().past.Ends() != nil { // the removal replaces those ends
		return former.WithPast(c.get().past.WithEnds([]terms.End{{}}))
	}
	return former.WithPast(c.get().past)
}

// KnownClient returns a client's record, or what stays of one that was removed, which has expired. It returns nil if
// there is neither.
func (t *Table) KnownClient(domain, id string) *Client {
	if t == nil {
		return nil
	}
	n := name{domain, id}
	if c := known(&t.clients, &t.former, n); c != nil || !t.hasDigests {
		return c
	}
	if c := byDigest(&t.clients, n); c != nil || t.former.size == 0 {
		return c
	}
	return byDigest(&t.former, n)
}

// ClientHistory returns [Client.HistoryAt] of a client that has or had a record, and otherwise nil.
func (t *Table) ClientHistory(domain, id string, now int64) terms.History {
	c := t.KnownClient(domain, id)
	if c == nil {
		return nil
	}
	return c.HistoryAt(now)
}

// KnownClient is [Table.KnownClient] for the records of the edit so far.
func (e *Edit) KnownClient(domain, id string) *Client {
	return known(&e.clients.sharded, &e.former.sharded, name{domain, id})
}

func known(clients, former *sharded[*Client], n name) *Client {
	if c := clients.get(n); c != nil {
		return c
	}
	return former.get(n)
}

// FormerClients returns what stays of the removed records of a domain, or of all for "", in order.
func (t *Table) FormerClients(domain string) iter.Seq[*Client] {
	var all []*Client
	if t != nil {
		for _, n := range namesIn(&t.former, domain) {
			all = append(all, t.former.get(n))
		}
	}
	return slices.Values(all)
}

// HasHistory reports whether the table has kept the past of a client.
func (t *Table) HasHistory() bool { return t != nil && t.hasHistory }

// PutFormer adds what stays of a removed record, unless the client has a record. It returns how many such there are.
func (e *Edit) PutFormer(c *Client) int {
	if e.clients.get(c.name()) != nil {
		return e.former.size
	}
	if e.former.get(c.name()) == nil && IsHash(c.ID) {
		e.hashed++
	}
	e.former.put(c.name(), c)
	if len(c.Grants) > 0 {
		e.limited.put(c.name(), c)
	}
	e.hasHistory, e.hasDigests = true, e.hasDigests || credential.IsDigest(c.ID)
	return e.former.size
}

func (e *Edit) removeFormer(n name) {
	if !e.former.remove(n) {
		return
	}
	e.limited.remove(n)
	if IsHash(n.name) {
		e.hashed--
	}
}

// DropFormer forgets the clients that were removed before a time, unless they have grants that have not ended.
func (e *Edit) DropFormer(before time.Time) {
	for n, c := range e.former.all() {
		lasts := func(g terms.Grant) bool { return !g.Ended(before, 0) }
		if c.Expired(before.UnixNano()) && !slices.ContainsFunc(slices.Collect(maps.Values(c.Grants)), lasts) {
			e.removeFormer(n)
		}
	}
}

// WithoutPastLabels returns the record without the labels of its past, and without its own if it has expired at now, in
// nanoseconds since the Unix epoch. It returns nil if there are none.
func (c *Client) WithoutPastLabels(now int64) *Client {
	next, past, found := *c, slices.Clone(c.get().past), false
	if c.Expired(now) {
		next.Labels, found = nil, len(c.Labels) > 0
	}
	for i := range past {
		found = cmp.Or(found, len(past[i].Labels) > 0)
		past[i].Labels = nil
	}
	if !found {
		return nil
	}
	return next.WithPast(past)
}

// Replace puts a record in the place of the one that its client has, or of what stays of that.
func (e *Edit) Replace(c *Client) {
	if e.former.get(c.name()) != nil {
		e.PutFormer(c)
		return
	}
	e.PutClient(c)
}
