package recall

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/core/event"
	"github.com/weir-io/weir/ring"
)

// maxAhead is how far the clock that stamped a copy may have been ahead of this node's.
const maxAhead = time.Minute

// A row is a cold partition that this process owns. Times are monotonic.
type row struct {
	partition int
	since     ring.Epoch // at which this process became the owner
	began     int64
	offered   int64   // when the first copy was offered; 0 = none is
	chosen    *offer  // the copy that is being fetched; nil = none
	spent     []Stamp // copies that were malformed, or have left the row cold
	noRoom    bool    // memory had no room for the last copy
}

// An offer is a copy that a peer holds, with as much of its buckets as has come.
type offer struct {
	Copy
	from *peer
}

func find(rows []*row, partition int) (place int, found bool) {
	return slices.BinarySearchFunc(rows, partition, func(r *row, p int) int { return cmp.Compare(r.partition, p) })
}

// take adds a piece to its copy, and reports whether it is the next one.
func (r *row) take(p Piece) bool {
	c := r.chosen
	if c == nil || c.Stamp != p.Of || len(c.Buckets) != p.Offset || len(p.Data) > c.Size-p.Offset {
		return false
	}
	c.Buckets = append(c.Buckets, p.Data...)
	return true
}

// advance takes each cold row as far as it can go, and forgets those that are cold no more.
func (m *Machine) advance(now event.Time) {
	if m.busy = false; len(m.rows) == 0 {
		m.scratch = nil
		return
	}
	offers := make([][]*offer, len(m.rows))
	for _, p := range m.peers { // this process first, so that of equal copies its own is taken
		for _, s := range p.offers {
			if i, found := find(m.rows, s.Partition); found {
				offers[i] = append(offers[i], &offer{Copy: Copy{Stamp: s}, from: p})
			}
		}
	}
	inReach, all := m.answered()
	var left []*row
	for i, r := range m.rows {
		h := m.store.Header(now.Now, r.partition)
		if !cold(h) { // a snapshot came first
			continue
		}
		allAnswered := all.Has(r.partition)
		r.choose(now, r.usable(now, h, offers[i], allAnswered), allAnswered)
		if r.chosen != nil && len(r.chosen.Buckets) == r.chosen.Size && m.replay(now, r) {
			continue
		}
		left = append(left, r)
		m.busy = m.busy || r.offered != 0 || !inReach.Has(r.partition) && now.Mono-r.began < int64(Patience)
	}
	m.rows = left
}

// answered returns the partitions about which all peers have answered, and those about which no member is missing
// either. Members of an earlier release have nothing to say.
func (m *Machine) answered() (inReach, all ring.Set) {
	inReach = m.peers[0].rows
	for _, p := range m.peers[1:] {
		inReach = inReach.And(p.rows)
	}
	for _, member := range m.table.Members {
		if member.ID != m.self.ID && !slices.ContainsFunc(m.alive, func(p event.Process) bool { return p.ID == member.ID }) {
			return inReach, ring.Set{}
		}
	}
	return inReach, inReach
}

// usable returns the offers that the row, whose header is h, can replay. A copy that was made after the row's
// loss has hits that the row has too. An outdated one would keep its buckets from the copy of a missing member.
func (r *row) usable(now event.Time, h bucket.Header, offers []*offer, allAnswered bool) []*offer {
	return slices.DeleteFunc(offers, func(o *offer) bool {
		return o.Since >= r.since || o.Header.ColdSince >= h.ColdSince || o.AsOf > now.Now+int64(maxAhead) ||
			o.Outdated && !allAnswered || r.noRoom || slices.Contains(r.spent, o.Stamp)
	})
}

// choose picks the copy to fetch, once all members have answered or Patience is over. It picks again if that
// copy is not on offer any more.
func (r *row) choose(now event.Time, offers []*offer, allAnswered bool) {
	if c := r.chosen; c != nil && !slices.ContainsFunc(offers, func(o *offer) bool { return o.Stamp == c.Stamp && o.from == c.from }) {
		r.chosen = nil
	}
	if len(offers) == 0 {
		r.offered = 0
		return
	}
	r.offered = cmp.Or(r.offered, max(now.Mono, 1))
	if r.chosen == nil && (allAnswered || now.Mono-r.offered >= int64(Patience)) {
		r.chosen = slices.MinFunc(offers, func(a, b *offer) int { return newer(a.Stamp, b.Stamp) })
	}
}

// replay gives a row the copy that it has fetched, and reports whether it has its counts back. A copy that lacks
// counts leaves it cold. A row that is stopped for a hand-over keeps the copy for later.
func (m *Machine) replay(now event.Time, r *row) bool {
	if m.scratch == nil {
		m.scratch = bucket.NewStore(bucket.Config{Memory: math.MaxInt64 / 2})
	}
	defer m.scratch.Clear(r.partition)
	c, add := r.chosen, m.store.Replay
	complete := !c.Outdated && !cold(c.Header)
	if !complete {
		add = m.store.Resume
	}
	if err := load(m.scratch, c.Copy); err != nil {
		m.stats.Refused++
		r.spent, r.chosen = append(r.spent, c.Stamp), nil
		return false
	}
	buckets, err := add(now.Now, r.partition, m.scratch)
	switch {
	case err == nil:
		m.stats.Restored++
		m.stats.Buckets += uint64(buckets)
		r.spent, r.chosen = append(r.spent, c.Stamp), nil
	case errors.Is(err, bucket.ErrNoRoom):
		m.stats.Refused++
		r.noRoom, r.chosen = true, nil
	}
	return err == nil && complete
}

// load makes a copy the partition of a store. An outdated one does not tell when the counts that it lacks were lost.
func load(into *bucket.Store, c Copy) error {
	into.SetState(c.Partition, bucket.Shadow)
	if !c.Outdated {
		into.SetHeader(c.Partition, c.Header)
	}
	return into.Import(c.Partition, c.Buckets)
}
