package bucket

import (
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// A Notice says that a key has reached a share of its quota. There is one for each key, share and window.
type Notice struct {
	Bucket      Hash
	Name        string
	Domain      uint64
	Percent     uint8
	Used, Limit int64
	At, Ends    int64 // are when the share was reached, and when the window ends
	Told        int64 // has a bit for each receiver that has it
}

// ToldAll is the bit of [Notice.Told] that closes a notice.
const ToldAll = 1 << (recordBits - 1)

// A notice's record has Used in A, Limit in B, and Told in C.
func (n *Notice) id() recordID {
	return recordID{n.Bucket, noticeRecord, uint64(n.Ends/milli)<<8 | uint64(n.Percent)}
}

// IsQuota reports whether a limit can have notices: it is a fixed window of at least an hour, the same for all keys.
func IsQuota(l *Limit) bool {
	return l.Algorithm == FixedWindow && !l.FirstHit && (l.Calendar >= Hour || l.Period >= time.Hour)
}

// notice records the notices that are due after a charge. A key whose requests cost many hits never uses the last ones,
// so a denial in the last tenth of the quota counts as 100 %.
func (p *partition) notice(status *Status, now int64, c *Charge) {
	if c.Rule.Meter.Notices[0] == 0 || status.Limit == 0 || status.Cold && c.Rule.coldHits() > 0 {
		return
	}
	percent := 100 * (status.Limit - status.Remaining) / status.Limit
	if !status.Allowed && percent >= 90 {
		percent = 100
	}
	for _, share := range c.Rule.Meter.Notices {
		if share == 0 || percent < int64(share) {
			continue
		}
		i := p.find(c.Bucket())
		if i < 0 || !IsQuota(&p.rules.get(p.slots[i].rule).rule.Limit) {
			return
		}
		n := Notice{Bucket: c.Bucket(), Percent: share, Used: p.slots[i].state.B, Ends: p.slots[i].state.C}
		n.Used += p.foreignHits(n.Bucket, n.Ends)
		blocked := now >= n.Ends || 100*n.Used < status.Limit*int64(min(share, 90)) // a block leaves nothing remaining too
		if blocked || p.find(n.id().hash()) >= 0 {
			continue
		}
		if i = p.record(n.id(), c.Rule.Domain, now, n.Ends+dayLength); i >= 0 {
			p.slots[i].state, p.books.notified = limit.State{A: n.Used, B: status.Limit}, false
		}
	}
}

// NoticeDoubt is how long a notice from before a loss is held back. An owner that was cut off may have sent it, and
// says so when it is back.
const NoticeDoubt = time.Minute

// doubts reports whether a notice of some time is held back.
func (p *partition) doubts(at, now int64) bool {
	i := p.find(recordID{of: Hash{Lo: uint64(now / dayLength)}, kind: lossRecord}.hash())
	return i >= 0 && now-p.slots[i].state.B*milli < int64(NoticeDoubt) && at < p.books.tenure && now-p.books.tenure < int64(NoticeDoubt)
}

// Notices returns the notices of a partition that are not closed, if the partition serves. It leaves out those that
// this owner has had for less than some time.
func (s *Store) Notices(now int64, partition int, age time.Duration) (due []Notice) {
	p := &s.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != Serving || p.books.notified {
		return nil
	}
	now, p.books.notified = p.time(limit.Clamp(now)), true
	for id, i := range p.records(now) {
		sl := &p.slots[i]
		if id.kind != noticeRecord || sl.state.C&ToldAll != 0 {
			continue
		}
		p.books.notified = false
		if p.books.tenure != 0 && now-max(sl.last, p.books.tenure) >= int64(age) && !p.doubts(sl.last, now) {
			due = append(due, Notice{
				Bucket: id.of, Name: p.nameOf(id.of), Domain: p.rules.get(sl.rule).rule.Domain, Percent: uint8(id.index),
				Used: sl.state.A, Limit: sl.state.B, Told: sl.state.C, At: sl.last, Ends: int64(id.index>>8) * milli,
			})
		}
	}
	return due
}

// NoticeSent adds bits to the Told of a notice, and reports false if its partition does not serve.
func (s *Store) NoticeSent(partition int, n *Notice, told int64) bool {
	p := &s.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := p.find(n.id().hash()); i >= 0 && p.state == Serving && p.slots[i].state.C&told != told {
		p.slots[i].state.C |= told
		p.changed(i)
	}
	return p.state == Serving
}
