package bucket

import "github.com/weir-io/weir/bucket/internal/record"

// needsCopy reports whether a peek is under way that would convert a bucket.
func (p *partition) needsCopy(name Hash, rule *Rule, now int64) bool {
	return p.Peeking && p.WouldConvert(name, rule, now)
}

// copyOf returns a partition with a copy of one bucket and of its booked turns. The caller must clear its table.
func (p *partition) copyOf(name Hash) *partition {
	copied, queue := new(partition), record.QueueOf(&p.Table, name)
	p.CopyTo(&copied.Table, name, queue.Slot())
	copied.turns.Init(&copied.Table)
	return copied
}

// askCopy is [Store.ask] for a peek that needs a copy.
func (s *Store) askCopy(status *Status, p *partition, name Hash, now int64, rule *Rule, n int64) (ok bool) {
	copied := p.copyOf(name)
	defer copied.Clear()
	return s.ask(status, copied, name, now, rule, n, false)
}

// unlock releases the lock, and ends a peek.
func (p *partition) unlock() {
	p.Peeking = false
	p.Unlock()
}
