package inforce

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/base/terms"
	"github.com/weir-io/weir/internal/source/patch"
	"github.com/weir-io/weir/policy"
	"github.com/weir-io/weir/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// movesKept is for how long a record remembers that its day was moved: longer than two billing periods can last.
const movesKept = 130 * 24 * time.Hour

// addedUp begins the id of the grant that is the sum of a prepaid balance's old ones.
const addedUp = "earlier:"

// errOldMember refuses a record that nodes of earlier releases cannot read, or would not apply.
var errOldMember = errors.New("a member is of release v0.4.0 or earlier, or has not answered since the leader started, " +
	"and such a node does not know overrides, months, grants or ids that are hashes: finish the upgrade first")

// A clientWriter turns the changes of clients that were asked for into whole records, which are all that the log holds.
// The leader does it, so that two changes of one client never undo each other.
type clientWriter struct {
	policies *policy.Snapshot
	known    *records.Table
	// now is the time of the change, and nanos is the same since the Unix epoch.
	now   time.Time
	nanos int64
	// upgraded reports whether all members know the terms of records.
	upgraded bool
	// largeBalances reports whether all members can count a balance above bucket.MaxCount.
	largeBalances bool
	// written has the records of the changes so far; nil for one that was removed.
	written map[records.Position]*records.Client
}

// resolve returns the changes for the log. It leaves out a patch that changes nothing.
func (w *clientWriter) resolve(asked []*weirv1.RecordChange) (changes []*weirv1.RecordChange, err error) {
	w.written = map[records.Position]*records.Client{}
	for i, change := range asked {
		text := change.GetClient()
		switch what := change.GetWhat().(type) {
		case *weirv1.RecordChange_Client:
			text, err = w.put(text)
		case *weirv1.RecordChange_ClientFields:
			text, err = w.patch(what.ClientFields)
		case *weirv1.RecordChange_RemoveClient:
			w.written[records.Position{Domain: what.RemoveClient.GetDomain(), Name: what.RemoveClient.GetName()}] = nil
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("record %d: %w", i+1, err)
		case text != nil:
			changes = append(changes, &weirv1.RecordChange{What: &weirv1.RecordChange_Client{Client: text}})
		case change.GetClientFields() == nil:
			changes = append(changes, change)
		}
	}
	return changes, nil
}

// present returns the record that a client has, or nil.
func (w *clientWriter) present(at records.Position) *records.Client {
	c, changed := w.written[at]
	if !changed {
		c = w.known.GetClient(at.Domain, at.Name)
	}
	if c == nil || c.Expired(w.nanos) {
		return nil
	}
	return c
}

func (w *clientWriter) put(text []byte) ([]byte, error) {
	c, err := records.ParseClient(text)
	if err != nil {
		return nil, err
	}
	was := w.present(records.Position{Domain: c.Domain, Name: c.ID})
	if err := w.checkLimits(c, new(records.Client)); err != nil {
		return nil, err
	}
	if !hasTerms(c) && !hasTerms(was) {
		w.written[records.Position{Domain: c.Domain, Name: c.ID}] = c
		return text, nil
	}
	if err := keepGrants(c, was); err != nil {
		return nil, err
	}
	return w.complete(c, was)
}

// keepGrants adds the grants that a client has to the record that replaces its own, which may have been read before a
// payment. was is nil for a new client.
func keepGrants(c, was *records.Client) error {
	if was == nil || len(was.Grants) == 0 {
		return nil
	}
	all := maps.Clone(was.Grants)
	for id := range all {
		if _, named := c.Grants[id]; !named && len(c.Grants) > 0 && strings.HasPrefix(id, addedUp) {
			return fmt.Errorf("grants: older ones were added up to %s, and may count twice: leave the field out, or read the record again", id)
		}
	}
	maps.Copy(all, c.Grants)
	c.Grants = all
	return nil
}

// patch returns nil if the record stays as it is.
func (w *clientWriter) patch(text []byte) ([]byte, error) {
	p, at, err := patch.Parse(text)
	if err != nil {
		return nil, err
	}
	was := w.present(at)
	c, err := p.Apply(was, w.now)
	if err != nil {
		return nil, err
	}
	if err := w.checkLimits(c, cmp.Or(was, new(records.Client))); err != nil {
		return nil, err
	}
	text, err = w.complete(c, was)
	if err != nil || was == nil {
		return text, err
	}
	c.Version, c.Updated = was.Version, was.Updated
	if bytes.Equal(patch.Encode(was), patch.Encode(c)) {
		return nil, nil
	}
	return text, nil
}

// checkLimits refuses the limits and overrides of a record that fit no policy, unless it had them before: those must not
// hold up a payment.
func (w *clientWriter) checkLimits(c, was *records.Client) error {
	for name, limits := range c.Limits {
		if !reflect.DeepEqual(limits, was.Limits[name]) {
			if err := w.policies.CheckLimits(c.Domain, policy.ClientLimits{name: limits}); err != nil {
				return err
			}
		}
	}
	var changed policy.ClientLimits
	for name, limits := range c.OverridesAt(w.now) {
		for limit, fields := range limits {
			if numbers, _, _ := fields.CutUntil(); !maps.Equal(fields, was.Overrides[name][limit]) {
				changed.Put(name, limit, numbers)
			}
		}
	}
	if err := w.policies.CheckLimits(c.Domain, changed); err != nil {
		return fmt.Errorf("overrides: %w", err)
	}
	return w.policies.CheckPeriods(c.Domain, changed, c.Limits)
}

// hasTerms reports whether a record, which may be nil, has something that release v0.4.0 does not know.
func hasTerms(c *records.Client) bool {
	return c != nil && (len(c.Overrides)+len(c.Moves) > 0 || c.Grants != nil || c.Month != terms.Month{} || records.IsHash(c.ID))
}

// complete fills in the fields of a record that the leader sets, and returns its text. was is nil for a new client.
func (w *clientWriter) complete(c, was *records.Client) ([]byte, error) {
	c.Overrides = c.OverridesAt(w.now)
	var before map[string]terms.Grant
	if was != nil {
		before, c.Moves = was.Grants, w.moves(c, was)
	}
	if err := w.completeGrants(c, before); err != nil {
		return nil, err
	}
	if hasTerms(c) && !hasTerms(was) && !w.upgraded {
		return nil, errOldMember
	}
	text := patch.Encode(c)
	c, err := records.ParseClient(text)
	if err == nil {
		w.written[records.Position{Domain: c.Domain, Name: c.ID}] = c
	}
	return text, err
}

// moves returns the recent moves of a client's day, with the one that its new record makes.
func (w *clientWriter) moves(c, was *records.Client) terms.Moves {
	all := terms.Moves{}
	if c.Month.Day != was.Month.Day {
		zone := time.UTC
		isMetered := func(p *policy.CompiledPolicy) bool { return p.Domain == c.Domain && p.Spec().Meter != nil }
		if at := slices.IndexFunc(w.policies.Policies, isMetered); at >= 0 {
			zone = w.policies.Policies[at].Spec().Meter.Zone
		}
		all[w.now.In(was.Month.In(zone)).Format(time.DateOnly)] = was.Month.Day
	}
	maps.Copy(all, was.Moves) // an earlier move of today has the day that was in force at midnight
	maps.DeleteFunc(all, func(date string, _ int) bool { return date < w.now.Add(-movesKept).Format(time.DateOnly) })
	return all
}

// completeGrants gives the new grants of a record their times, and leaves those that it had before as they were.
func (w *clientWriter) completeGrants(c *records.Client, before map[string]terms.Grant) error {
	e := (*records.Table)(nil).Edit()
	e.PutClient(c)
	compiled := e.Table().Client(c.Domain, c.ID, 0)
	for id, g := range c.Grants {
		limit, ends, err := w.policies.Quota(c.Domain, g.Limit, compiled, w.nanos)
		old, repeated := before[id]
		switch {
		case repeated && (g.Amount != old.Amount || g.Limit != old.Limit && limit != old.Limit):
			return fmt.Errorf("grants.%.64s: that id was used for %d of %s: give another grant another id", id, old.Amount, old.Limit)
		case repeated:
			g = old
		case !g.Given.IsZero(): // it comes from a file of records
		case err != nil:
			return fmt.Errorf("grants.%.64s.limit: %w", id, err)
		case ends.IsZero() && !g.Until.IsZero():
			return fmt.Errorf("grants.%.64s.until: a prepaid balance does not expire: leave it out", id)
		case g.Ended(w.now):
			return fmt.Errorf("grants.%.64s.until: that time has passed: give a later one, or none for the end of the period", id)
		default:
			g.Limit, g.Given, g.OfPeriod = limit, w.now.Truncate(time.Second), g.Until.IsZero() && !ends.IsZero()
		}
		if g.OfPeriod && !g.Ended(w.now) && !ends.IsZero() {
			g.Until = ends
		}
		c.Grants[id] = g
	}
	c.Grants = recentGrants(c.Grants, w.now)
	sums := map[string]int64{}
	for _, g := range c.Grants {
		if !g.Ended(w.now) {
			sums[g.Limit] += g.Amount
		}
		if err := w.checkSum(&g, sums[g.Limit]); err != nil {
			return err
		}
	}
	return nil
}

// checkSum refuses a sum of grants that the limit of one of them cannot have.
func (w *clientWriter) checkSum(g *terms.Grant, sum int64) error {
	switch ofBalance := g.Until.IsZero(); {
	case sum <= bucket.MaxCount:
		return nil
	case !ofBalance:
		return fmt.Errorf("grants: those of %s add up to more than 10^12: count in a larger unit", g.Limit)
	case sum > limit.MaxBalance:
		return fmt.Errorf("grants: those of %s add up to more than 10^15: count in a larger unit", g.Limit)
	case !w.largeBalances:
		return fmt.Errorf("grants: those of %s add up to more than 10^12, which a member of release v0.5.0 or earlier "+
			"cannot count: finish the upgrade first", g.Limit)
	}
	return nil
}

// recentGrants drops the old grants that have ended, and adds up the old ones of each prepaid balance. It returns nil
// if none is left.
func recentGrants(all map[string]terms.Grant, now time.Time) map[string]terms.Grant {
	kept := map[string]terms.Grant{}
	for id, g := range all {
		old := now.Sub(g.Given) > terms.Remembered
		if old && g.Ended(now) {
			continue
		}
		if old && g.Until.IsZero() {
			id = addedUp + g.Limit
			g.Amount, g.Given = g.Amount+kept[id].Amount, slices.MaxFunc([]time.Time{g.Given, kept[id].Given}, time.Time.Compare)
		}
		kept[id] = g
	}
	if len(kept) == 0 {
		return nil
	}
	return kept
}
