package active

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// movesKept is for how long a record remembers that its day was moved: longer than two billing periods can last.
const movesKept = 130 * 24 * time.Hour

// A clientWriter turns the changes of clients that were asked for into whole records, which are all that the log holds.
// The leader does it, so that two changes of one client never undo each other.
type clientWriter struct {
	policies *policy.Snapshot
	known    *records.Table
	hasher   *Hasher
	// now is the time of the change, and nanos is the same since the Unix epoch.
	now   time.Time
	nanos int64
	// lead is by how much now is ahead of the corrected clock.
	lead time.Duration
	// knownStart is set if the present change has a later start that begins no period.
	knownStart bool
	// knownStarts has the positions of such changes among those for the log.
	knownStarts []uint32
	// aliases has the new aliases of clients, by the positions of their changes among those for the log.
	aliases map[uint32][]byte
	// written has the records of the changes so far. One that was removed has expired, or is nil.
	written map[records.Position]*records.Client
}

// date returns the time of the change by the corrected clock, which end dates follow.
func (w *clientWriter) date() time.Time { return w.now.Add(-w.lead) }

// resolve returns the changes for the log. It leaves out a patch that changes nothing.
func (w *clientWriter) resolve(asked []*weirv1.RecordChange) (changes []*weirv1.RecordChange, err error) {
	w.written, w.aliases = make(map[records.Position]*records.Client, len(asked)), map[uint32][]byte{}
	for i, change := range asked {
		text, needed := change.GetClient(), true
		w.knownStart = false
		switch what := change.GetWhat().(type) {
		case *weirv1.RecordChange_Client:
			text, err = w.put(text)
		case *weirv1.RecordChange_ClientFields:
			text, err = w.patch(what.ClientFields)
			needed = text != nil
		case *weirv1.RecordChange_RemoveClient:
			at, _ := targetOf(change)
			w.remove(at)
		case *weirv1.RecordChange_ForgetLabels:
			at, _ := targetOf(change)
			c := w.last(at)
			needed = c != nil && c.WithoutPastLabels(w.nanos) != nil
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("record %d: %w", i+1, err)
		case text != nil:
			if w.knownStart {
				w.knownStarts = append(w.knownStarts, uint32(len(changes)))
			}
			if len(w.hasher.aliases) > 0 {
				at, _ := targetOf(change)
				w.aliases[uint32(len(changes))] = []byte(w.hasher.aliases[at])
			}
			changes = append(changes, &weirv1.RecordChange{What: &weirv1.RecordChange_Client{Client: text}})
		case needed:
			changes = append(changes, &weirv1.RecordChange{What: change.GetWhat()})
		}
	}
	return changes, nil
}

// last returns the record that a client has or had last, or nil.
func (w *clientWriter) last(at records.Position) *records.Client {
	if c, changed := w.written[at]; changed {
		return c
	}
	return w.known.KnownClient(at.Domain, at.Name)
}

// present returns a client's last record, which may be nil, if it is in force.
func (w *clientWriter) present(last *records.Client) *records.Client {
	if last == nil || last.Expired(w.nanos-int64(w.lead)) {
		return nil
	}
	if last.Expired(w.nanos) && w.known.GetClient(last.Domain, last.ID) != last { // a removal is dated by weir's own time
		return nil
	}
	return last
}

func (w *clientWriter) remove(at records.Position) {
	was := w.last(at)
	w.written[at] = nil
	if was != nil {
		w.written[at] = was.Removed(w.now)
	}
}

func (w *clientWriter) put(text []byte) ([]byte, error) {
	c, err := records.ParseClient(text)
	if err != nil {
		return nil, err
	}
	at := records.Position{Domain: c.Domain, Name: c.ID}
	was := w.last(at)
	if err := w.checkLimits(c, new(records.Client)); err != nil {
		return nil, err
	}
	if !hasTerms(c) && !hasTerms(was) {
		w.written[at] = c
		return text, nil
	}
	keepGrants(c, was)
	if was != nil {
		c.Imported = cmp.Or(c.Imported, was.Imported)
	}
	if err := w.completeStart(c, was, nil); err != nil {
		return nil, err
	}
	return w.complete(c, was)
}

// patch returns nil if the record stays as it is.
func (w *clientWriter) patch(text []byte) ([]byte, error) {
	p, at, err := patch.Parse(text)
	if err != nil {
		return nil, err
	}
	was := w.last(at)
	base, repeated := was, p.RepeatsStart(was) || w.repeatsNow(p, was)
	if repeated {
		p = p.WithoutSubscription()
	}
	// A payment, or a sign-up that is repeated, does not bring back a record that has expired or was removed.
	switch gone := was != nil && w.present(was) == nil; {
	case gone && (repeated || p.OnlyGrants() || p.OnlyImported()):
		maps.DeleteFunc(p, func(name string, _ any) bool { return name != "grants" && name != "imported" })
	case gone:
		base = &records.Client{Domain: was.Domain, ID: was.ID, Grants: was.Grants, Start: was.Start, Imported: was.Imported}
	}
	c, err := p.Apply(base, w.date())
	if err != nil {
		return nil, err
	}
	if err := w.checkLimits(c, cmp.Or(base, new(records.Client))); err != nil {
		return nil, err
	}
	if err := cmp.Or(w.withdrawRemoved(c, was, p), w.completeStart(c, was, p)); err != nil {
		return nil, err
	}
	if p.EndsWithPeriod() && c.TierUntil.Equal(patch.EndOfPeriod) {
		if err := w.endWithPeriod(c, was); err != nil {
			return nil, err
		}
		// A cancellation never prolongs a tier that ends sooner, such as a trial.
		cancels := !p.Has("tier") && !p.Has("start") && w.present(was) != nil && was.TierUntil != nil
		if cancels && was.TierUntil.After(w.date()) && was.TierUntil.Before(*c.TierUntil) {
			c.TierUntil = was.TierUntil
		}
	}
	text, err = w.complete(c, was)
	getsHistory := w.present(was) != nil && was.PredatesHistory()
	if err != nil || base == nil || base != was || getsHistory || w.hasher.changedAliases(at) != "" {
		return text, err
	}
	c.Version, c.Updated = base.Version, base.Updated
	if bytes.Equal(patch.Encode(base), patch.Encode(c)) {
		w.written[at] = was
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
	for name, limits := range c.OverridesAt(w.date()) {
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

// hasTerms reports whether a record, which may be nil, has more than a plain id, a tier, labels and access.
func hasTerms(c *records.Client) bool {
	if c == nil {
		return false
	}
	hasSubscription := c.Start != nil || c.TierUntil != nil || c.Imported != nil || c.Month != terms.Month{}
	return hasSubscription || len(c.Overrides)+len(c.Moves) > 0 || c.Grants != nil || records.IsHash(c.ID)
}

// complete fills in the fields of a record that the leader sets, and returns its text. was is the client's last record,
// and nil for a new client.
func (w *clientWriter) complete(c, was *records.Client) ([]byte, error) {
	c.Overrides = c.OverridesAt(w.date())
	if w.present(was) != nil {
		c.Moves = w.moves(c, was)
	}
	if err := w.completeGrants(c, was); err != nil {
		return nil, err
	}
	next, err := w.succeeding(c, was)
	if err == nil {
		w.written[records.Position{Domain: c.Domain, Name: c.ID}] = next
	}
	return patch.Encode(c), err
}

// moves returns the recent moves of a client's day, with the one that its new record makes. Release v0.5.0 divides
// periods by them.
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
