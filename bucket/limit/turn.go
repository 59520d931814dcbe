package limit

import "time"

// Book takes n hits of a token or leaky bucket for a request that begins after wait, and sets the status. The caller has
// made sure that they conform by then. The bucket counts them from that moment, so later requests keep their distance.
func (l *Limit) Book(s *Status, st *State, now, n int64, wait time.Duration) {
	var skipped int64
	if turn := now + int64(wait); n > 0 && l.arrival(st) < turn {
		skipped = turn - max(l.arrival(st), now)
		*st = DrainedAt(turn)
	}
	if n > 0 {
		l.Report(st, nil, now, n)
		*st = DrainedAt(l.arrival(st)) // in whole nanoseconds, the time that a turn frees fits another of its size
	}
	l.stepGCRA(s, st, now, 0, false)
	s.Allowed, s.RetryAfter, s.Wait, s.Skipped = true, 0, wait, time.Duration(skipped)
	if n > 0 {
		s.Receipt = Receipt(l.arrival(st))
	}
}

// Unbook undoes [Limit.Book] if no hits were taken since, and reports whether it did. Otherwise a new request would
// get the same turn as one that is waiting.
func (l *Limit) Unbook(st *State, now, n int64, skipped time.Duration, receipt Receipt) bool {
	if l.Count == 0 || l.arrival(st) != timeNear(now, receipt) {
		return false
	}
	v, _ := l.backlog(st, now)
	back := mul(uint64(n), uint64(l.Period)).add(mul(uint64(skipped), uint64(l.Count)))
	if back.cmp(v) > 0 {
		back = v
	}
	l.setBacklog(st, now, v.sub(back))
	return true
}
