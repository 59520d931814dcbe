package policystore

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// historiesEvery is the pause between two attempts to begin the histories of records that expire.
	historiesEvery = time.Second
	// historiesAtOnce is how many such records one change has. Each may have 256 grants.
	historiesAtOnce = 250
)

// keepsHistory reports whether all members keep the past of clients, as the leader's dry run does.
func (s *Store) keepsHistory() bool {
	return s.Records().HasHistory() || s.cfg.Protocol == nil || s.cfg.Protocol() >= format.Bills
}

// checkRemovals refuses withdrawals, and the removal of a record on which a balance or a bill depends, while a member would
// forget them. The node that was asked checks it too, because the leader may be such a member.
func (s *Store) checkRemovals(change *Change) Result {
	if len(change.Records) == 0 || s.keepsHistory() {
		return Result{}
	}
	now := time.Unix(0, s.cfg.Clock.Now())
	for i, r := range change.Records {
		name := r.GetRemoveClient()
		if c := s.Records().GetClient(name.GetDomain(), name.GetName()); c != nil && holdsMoney(c, s.cfg.Clock.Now()) {
			return s.applied.Load().Refuse(ErrInvalid, "record %d: a member is of release v0.5.0 or earlier, or does not respond, "+
				"and such a node forgets the grants and the billing month of a removed client: "+
				"finish the upgrade first, or block the client instead", i+1)
		}
		if s.withdraws(r, now) {
			return s.applied.Load().Refuse(ErrInvalid, "record %d: a member is of release v0.5.0 or earlier, or does not respond, "+
				"and such a node does not know withdrawals, and would give a removed grant again: finish the upgrade first", i+1)
		}
	}
	return Result{}
}

// withdraws reports whether a change is a patch that has a negative amount, or removes a grant that has not ended.
func (s *Store) withdraws(change *weirv1.RecordChange, now time.Time) bool {
	p, at, err := patch.Parse(change.GetClientFields())
	if err != nil || !p.Has("grants") {
		return false
	}
	named, _ := p["grants"].(map[string]any)
	for id := range named {
		if amount, _ := p.Value("grants", id, "amount").(json.Number); strings.HasPrefix(amount.String(), "-") {
			return true
		}
	}
	if c := s.Records().GetClient(at.Domain, at.Name); c != nil {
		for id, g := range c.Grants {
			value, isNamed := named[id]
			removed := p["grants"] == nil || (isNamed && value == nil)
			if removed && !g.Ended(now) {
				return true
			}
		}
	}
	return false
}

// holdsMoney reports whether a record has a grant that has not ended, or a month that is in force.
func holdsMoney(c *records.Client, now int64) bool {
	for _, g := range c.Grants {
		if !g.Ended(time.Unix(0, now)) {
			return true
		}
	}
	return (c.Month != terms.Month{} || len(c.Moves) > 0) && !c.Expired(now)
}

// watchUpgrade calls beginHistories once all members are upgraded, until it is done. It does so again in each term in
// which this node leads, since an older leader may have written records meanwhile.
func (s *Store) watchUpgrade() {
	var doneIn, warnedIn uint64
	await.Loop(s.ctx, time.After, historiesEvery, func() {
		term := s.Term()
		if term == doneIn || !s.Leading() || !s.keepsHistory() {
			condition.End(s.log, &doneIn)
			return
		}
		switch done, err := s.beginHistories(s.ctx); {
		case done:
			doneIn = term
		case err != nil && s.ctx.Err() == nil && term != warnedIn:
			warnedIn = term
			s.log.Warn("the billing periods of records that expire were not stored, and are tried again", "err", err,
				condition.Until(&doneIn))
		}
	})
}

// beginHistories gives a history to the records that predate it and have yet to expire, so that their last period ends as
// planned: see [records.Client.HistoryAt]. It reports whether there was no such record.
func (s *Store) beginHistories(ctx context.Context) (done bool, err error) {
	st := s.applied.Load()
	if err := s.await(ctx, func() bool { return s.triedVersion() >= st.Version }); err != nil {
		return false, err
	}
	var changes []*weirv1.RecordChange
	for c := range st.Records.Clients("") {
		if c.PredatesHistory() && !c.Expired(s.cfg.Clock.Now()) {
			// A patch of no grants undoes no other change, and does not bring back a record that has expired meanwhile.
			fields := patch.Encode(map[string]any{"domain": c.Domain, "id": c.ID, "grants": struct{}{}})
			changes = append(changes, &weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: fields}})
		}
	}
	for some := range slices.Chunk(changes, historiesAtOnce) {
		change := Change{Records: some}
		change.Actor, change.Reason = "weir", "keep the billing periods of records that expire, after the upgrade"
		if _, err := s.apply(ctx, change); err != nil {
			return false, err
		}
	}
	return len(changes) == 0, nil
}
