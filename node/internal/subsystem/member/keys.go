package member

import (
	"context"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
)

// evictionWarns is for how long the doctor warns of an eviction. Under a steady load, the next one comes within that time.
const evictionWarns = 12 * time.Hour

// tendKeys evicts the idempotency keys for which memory has no room, and warns of that, until ctx ends.
func (m *Member) tendKeys(ctx context.Context) {
	var warned time.Time
	for pause := time.Second; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		began := time.Now()
		lasted := m.Buckets.EvictKeys(m.cfg.Clock.Now())
		pause = max(time.Second, 4*time.Since(began))
		if lasted == 0 || began.Sub(warned) < time.Minute {
			continue
		}
		warned = began
		m.cfg.Log.Warn("idempotency keys last less than seven days, so a later repeat is billed again: raise bucket_memory or add nodes",
			"keys_last", lasted.String(), "bucket_memory", m.cfg.BucketMemory,
			condition.While(func() bool { return time.Since(began) < evictionWarns }))
	}
}
