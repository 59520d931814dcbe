package bucket

import (
	"time"

	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
)

// pause blocks the bucket of a charge for as many milliseconds as it has hits, unless its block ends later.
func (s *Store) pause(status *Status, p *partition, at int64, c *Charge, take bool) {
	if take && c.Hits > 0 {
		if !p.Ensure(c.Bucket(), s.adapted(c.Rule), at) {
			*status = Status{Allowed: true, Degraded: Memory}
			return
		}
		p.Change(c.Bucket(), func(sl *slots.Slot, _ *Rule) bool {
			sl.Until = max(sl.Until, at+c.Hits*int64(time.Millisecond))
			return true
		})
	}
	*status = p.pauseStatus(at, c)
}

// PauseStatus returns the answer to a charge with the intent [Pause] that has no hits, whatever the state of its partition.
func (s *Store) PauseStatus(now int64, c *Charge) Status {
	p := s.of(c)
	p.Lock()
	defer p.Unlock()
	return p.pauseStatus(p.Time(limit.Clamp(now)), c)
}

func (p *partition) pauseStatus(at int64, c *Charge) Status {
	sl, _ := p.Get(c.Bucket())
	status := Status{Allowed: true, Reset: time.Duration(max(sl.Until-at, 0))}
	status.Round(0)
	return status
}
