package member

import (
	"context"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
)

// reservationsInterval is how often a member looks for old reservations.
const reservationsInterval = 5 * time.Minute

// watchReservations has the doctor note the metered reservations that have been open for an hour, until ctx ends.
func (m *Member) watchReservations(ctx context.Context) {
	type key struct{}
	for noted := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(reservationsInterval):
		}
		open := m.Buckets.OpenReservations(m.cfg.Clock.Now(), time.Hour)
		if open == noted {
			continue
		}
		noted = open
		condition.End(m.cfg.Log, key{})
		if open > 0 {
			m.cfg.Log.Warn("reservations have been open for over an hour, and are billed at their estimates: "+
				"find them in the column unsettled of weir usage --domain NAME --by day, and settle or cancel them",
				"reservations", open, condition.Until(key{}), condition.Note)
		}
	}
}
