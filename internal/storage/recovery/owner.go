package recovery

import (
	"cmp"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/ring"
)

// MaxAhead is how far the clock that stamped a copy may have been ahead of this node's.
const MaxAhead = time.Minute

// A row is a partition that this process owns, and that is cold or may get a newer copy.
type row struct {
	partition int
	since     ring.Epoch // at which this process became the owner
	began     int64      // monotonic time
	lostHere  bool       // the loss came with this ownership, so it is later than all copies, whatever their clocks said
	warm      bool       // it was taken over as complete, so only its last owner's copy can add to it

	former      event.Process // the last owner of a warm row
	formerLives bool          // that process was heard just before it lost the row, or since
	heldBack    bool          // the row waits for its copy, which the next owner could not merge

	merged   *offer // the newest copy that it has taken for its present loss; nil = none
	mergedAt int64  // monotonic time of the last merge
	base     *Copy  // the copy that its counts rest on; nil = none, or an unknown one
	baseAsOf int64  // the time of that copy, also if it is unknown

	snapshotDue bool   // the snapshot is still to be read
	hasSnapshot bool   // it was read, and had a copy
	snapshot    *offer // that copy

	expects bool    // an answer or a copy is on its way
	chosen  *offer  // the copy that is being fetched or merged; nil = none
	job     *Job    // merges chosen
	spent   []Stamp // copies that were malformed, or have left the row cold since an earlier loss
	noRoom  bool    // memory had no room for the last copy
	future  bool    // a copy from the future was counted
}

// An offer is a copy with as much of its buckets as has come.
type offer struct {
	Copy
	from *peer // nil if no node offers it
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

// open begins to look for copies of a partition that this process has just got, if it may lack counts. former is
// its last owner, or nil.
func (m *Machine) open(now event.Time, partition int, former *ring.Member) {
	h := m.store.Header(now.Now, partition)
	i := slices.IndexFunc(m.behind, func(c Copy) bool { return c.Partition == partition })
	if i < 0 && !cold(h) {
		return
	}
	r := &row{
		partition: partition, since: m.table.Rows[partition].Since, began: now.Mono, baseAsOf: h.Gap,
		lostHere: h.ColdSince == h.Time, warm: !cold(h), snapshotDue: m.opts.Snapshots && cold(h),
	}
	if r.warm && former != nil {
		r.former = event.Process{ID: former.ID, Boot: former.Boot}
	}
	if i >= 0 && (r.warm || r.lostHere) {
		r.merged = &offer{Copy: m.behind[i]}
		r.base, r.baseAsOf = &r.merged.Copy, r.merged.AsOf
		r.formerLives = r.warm && now.Now-r.baseAsOf < int64(believed) // a takeover after a crash takes longer
		if !r.warm {
			m.Keep(*r.base) // for the next owner
		}
	}
	m.rows = append(m.rows, r)
	for _, peer := range m.peers {
		peer.rows.Remove(partition)
		peer.due = 0
	}
}

// Expects reports whether counts of a partition are on their way. It should not be handed over meanwhile.
func (m *Machine) Expects(partition int) bool {
	i, found := find(m.rows, partition)
	return found && (m.rows[i].expects || m.rows[i].heldBack)
}

// NeedsSnapshot reports whether the snapshot of a partition is still to be read or merged. It must not be replaced
// meanwhile.
func (m *Machine) NeedsSnapshot(partition int) bool {
	i, found := find(m.rows, partition)
	return found && (m.rows[i].snapshotDue || m.rows[i].snapshot != nil)
}

// Snapshot takes what the snapshot has of a partition that this process owns since an epoch. c is nil if it has
// no usable copy.
func (m *Machine) Snapshot(now event.Time, partition int, since ring.Epoch, c *Copy) {
	m.snapshotAt = now.Mono
	i, found := find(m.rows, partition)
	if !found || m.rows[i].since != since {
		return
	}
	r := m.rows[i]
	r.snapshotDue = false
	if c != nil {
		r.hasSnapshot, r.snapshot = true, &offer{Copy: *c}
		r.snapshot.Since = min(c.Since, since-1) // a log that was restored uses epochs a second time
	}
}

// advance takes each row as far as it can go, and forgets those that can get no better copy.
func (m *Machine) advance(now event.Time) {
	m.busy, m.awaited = false, nil
	m.countAnswers()
	if len(m.rows) == 0 {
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
	var left []*row
	for i, r := range m.rows {
		if r.job != nil || m.advanceRow(now, r, offers[i]) {
			left = append(left, r)
			m.busy = m.busy || r.expects
		}
	}
	slices.Sort(m.awaited)
	m.rows, m.awaited = left, slices.Compact(m.awaited)
	m.busy = m.busy || len(m.awaited) > 0
}

// countAnswers updates absent and allAnswered.
func (m *Machine) countAnswers() {
	m.absent, m.allAnswered = nil, m.peers[0].rows
	for _, p := range m.peers[1:] {
		m.allAnswered = m.allAnswered.And(p.rows)
	}
	for _, member := range m.table.Members {
		if member.ID != m.self.ID && !m.lives(member.ID) {
			m.absent, m.allAnswered = append(m.absent, member.ID), ring.Set{}
		}
	}
	for _, id := range m.replaced {
		if id != m.self.ID && m.table.Find(id) < 0 && !m.lives(id) {
			m.absent, m.allAnswered = append(m.absent, id), ring.Set{}
		}
	}
}

// advanceRow fetches or merges the next copy of a row, and reports whether the row is still needed.
func (m *Machine) advanceRow(now event.Time, r *row, offers []*offer) bool {
	r.expects = true
	r.formerLives = r.formerLives || slices.Contains(m.alive, r.former)
	leaving := m.table.Owner(r.partition).State == ring.Leaving
	r.heldBack = r.formerLives && !leaving && r.mergedAt == 0 && now.Mono-r.began < int64(holdBack)
	if m.answersDue(now, r) {
		return true
	}
	h := m.store.Header(now.Now, r.partition)
	if r.snapshot != nil {
		offers = append(offers, r.snapshot)
	}
	offers = slices.DeleteFunc(offers, func(o *offer) bool { return !m.usable(now, r, h, o) })
	best := r.newest(offers)
	s := m.standingOf(r, cmp.Or(best, &offer{}))
	// A copy that was cold itself must not keep out the counts from before its own loss.
	accept := best != nil && cold(h) && (s.current || slices.ContainsFunc(offers, func(o *offer) bool { return best.continues(o.Stamp) }))
	if i := slices.IndexFunc(offers, r.restsOn); i >= 0 && r.base == nil && offers[i] != best {
		best, accept = offers[i], false // an earlier owner merged it, and the difference to it is needed
	}
	if !r.noRoom && (accept || best != r.merged) {
		m.fetch(now, r, best, accept)
		return true
	}
	r.expects, r.chosen, r.snapshot = false, nil, nil
	lostAtStart := m.restarted && (r.lostHere || h.ColdSince >= now.Now-now.Mono)
	if cold(h) && lostAtStart && now.Mono-m.listed < int64(m.opts.Wait) {
		m.awaited = append(m.awaited, s.awaited...)
	}
	if now.Mono-max(r.began, r.mergedAt) > int64(keepOffered) {
		r.release()
		return cold(h)
	}
	return cold(h) || !s.final
}

// release frees the buckets that a row keeps, and remembers what it has merged. Of a later copy and the row, each
// bucket then keeps the higher count.
func (r *row) release() {
	if r.merged != nil {
		r.spent = append(r.spent, r.merged.Stamp)
	}
	r.merged, r.base = nil, nil
}

// answersDue reports whether the snapshot or a live node is about to say what it has of a row.
func (m *Machine) answersDue(now event.Time, r *row) bool {
	recent := func(t int64) bool { return now.Mono-max(t, r.began) < int64(Patience) }
	return m.loading || r.snapshotDue && recent(m.snapshotAt) || slices.ContainsFunc(m.peers, func(p *peer) bool {
		return !p.rows.Has(r.partition) && recent(p.met)
	})
}

// usable reports whether a row, whose header is h, can merge an offer.
func (m *Machine) usable(now event.Time, r *row, h bucket.Header, o *offer) bool {
	switch {
	case o.Since >= r.since, slices.Contains(r.spent, o.Stamp):
		return false
	case o.AsOf > now.Now+int64(MaxAhead):
		if !r.future {
			r.future = true
			m.stats.Future++
		}
		return false
	case r.warm:
		return o.Since == r.base.Since && o.AsOf > r.baseAsOf
	case !r.lostHere && !o.precedes(h):
		return false
	}
	// An outdated copy is the last resort, since strict keys would be admitted by its counts.
	return !o.Outdated || r.restsOn(o) || m.allAnswered.Has(r.partition)
}

// restsOn reports whether an offer is the copy that the row's counts rest on.
func (r *row) restsOn(o *offer) bool { return r.baseAsOf != 0 && o.AsOf == r.baseAsOf }

// newest returns the newest of the offers and the merged copy, or nil if there is none.
func (r *row) newest(offers []*offer) *offer {
	best := r.merged
	for _, o := range offers {
		if best == nil || newer(o.Stamp, best.Stamp) < 0 {
			best = o
		}
	}
	return best
}

// fetch gets the buckets of a copy, and merges it once all have come.
func (m *Machine) fetch(now event.Time, r *row, o *offer, accept bool) {
	if c := r.chosen; c == nil || c.Stamp != o.Stamp || c.from != o.from {
		r.chosen = o
	}
	c := r.chosen
	if c.from == m.peers[0] && c.Buckets == nil {
		c.Buckets = m.spare(c.Stamp)
	}
	if len(c.Buckets) == c.Size {
		m.merge(now, r, accept)
	}
}
