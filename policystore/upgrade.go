package policystore

import (
	"context"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/policy/patch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// historiesEvery is the pause between two attempts to begin the histories of records that expire.
	historiesEvery = time.Second
	// historiesAtOnce is how many such records one change has. Each may have 256 grants.
	historiesAtOnce = 250
)

// watchUpgrade calls beginHistories until it is done, in each term in which this node leads.
func (s *Store) watchUpgrade() {
	var doneIn, warnedIn uint64
	await.Loop(s.ctx, time.After, historiesEvery, func() {
		term := s.Term()
		if term == doneIn || !s.Leading() {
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
