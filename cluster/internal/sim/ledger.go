package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/ring"
)

// tries is the number of nodes that may have applied a check whose asking node died.
const tries = 4

// A key is one bucket, and the account of every hit that clients asked of it.
type key struct {
	number int
	charge bucket.Charge

	offered, open int     // checks, and those without a verdict
	exact         []int64 // virtual times of the hits that a full owner admitted
	short         []int64 // virtual times of the degraded hits that an owner counted in a log without room to grow
	degraded      int     // hits admitted on rights
	undetected    int     // of those, in the first second of an outage
	denied        int     // checks that a full owner denied while there was room
	returned      int     // hits that a full owner gave back
	mayReturn     int     // hits that any decider may have given back

	unsure   int // takes that may stay counted without a verdict that rests on them
	unhealed int // hits admitted on rights that no owner can learn of
	lost     int // hits that an owner counted and the next one did not know
	wiped    int // hits that were counted when a partition turned cold: lost, and covered by what it supposed
	supposed int // hits that cold partitions assumed
	colds    int // cold starts of its partition that no copy with its count has taken back
	left     int // the count at the last owner, when it gave the partition up

	loss      loss
	overdrawn int // hits that owners admitted above the limit before a replay gave lost ones back
}

func (k *key) limit() int    { return int(k.charge.Rule.Limit.Most()) }
func (k *key) admitted() int { return len(k.exact) + k.degraded }
func (k *key) strict() bool  { return k.charge.Rule.PartitionMode == bucket.PartitionStrict }

func (k *key) openMode() bool { return k.charge.Rule.PartitionMode == bucket.PartitionOpen }

// cold reports whether the key's count is still missing after a cold start. With ColdFresh nothing is supposed then.
func (k *key) cold() bool {
	return k.supposed != 0 || (k.colds > 0 && k.charge.Rule.ColdStart == bucket.ColdFresh)
}

// ceiling returns how many hits full owners may admit.
func (k *key) ceiling() int { return k.limit() + k.lost + k.overdrawn }

func (k *key) String() string {
	return fmt.Sprintf("key %d (%v of %d in partition %d: %d exact, %d degraded, %d unsure, %d unhealed, %d lost, %d supposed)",
		k.number, k.charge.Rule.Limit.Algorithm, k.limit(), k.charge.Hash.Partition(), len(k.exact), k.degraded, k.unsure, k.unhealed, k.lost, k.supposed)
}

// admittedBetween returns how many hits full owners may have counted between two virtual times.
func (k *key) admittedBetween(from, to int64) int {
	hits := k.unsure + k.open
	for _, times := range [][]int64{k.exact, k.short} {
		first, _ := slices.BinarySearch(times, from)
		end, _ := slices.BinarySearch(times, to)
		hits += end - first
	}
	return hits
}

// countAt returns how much of its limit the key has used by a node's store.
func (k *key) countAt(n *node) int { return k.countIn(n.store.Store, n.clock().Now) }

func (k *key) countIn(s *bucket.Store, now int64) int {
	var status bucket.Status
	s.Base(&status, now, &k.charge, 0)
	return int(status.Limit - status.Remaining)
}

// A ledger follows the counts of all keys from owner to owner.
type ledger [ring.Partitions]struct {
	keys  []*key
	owner *node      // the newest
	since ring.Epoch // at which it became that
	gone  bool       // it has given the partition up

	header bucket.Header // at that owner
}

// open begins the account of a key.
func (l *ledger) open(k *key) {
	row := &l[k.charge.Hash.Partition()]
	if row.keys = append(row.keys, k); row.owner != nil {
		k.supposed = k.countAt(row.owner)
		k.loss.supposed = k.supposed
	}
}

// leave notes the counts of a partition that a node is about to give up.
func (l *ledger) leave(n *node, partition int) {
	if row := &l[partition]; row.owner == n && !row.gone {
		row.gone = true
		for _, k := range row.keys {
			k.left = k.countAt(n)
		}
	}
}

// takeOver notes what a partition's new owner knows less than the last one, or assumes more.
func (l *ledger) takeOver(n *node, partition int) {
	row, since := &l[partition], n.table.Rows[partition].Since
	if since <= row.since {
		return
	}
	if row.owner != nil {
		l.leave(row.owner, partition)
		n.w.checkTime(row.owner, n, partition)
	}
	header := n.store.Header(0, partition)
	cold := startedCold(row.header, header)
	missedReplay := row.header.Replayed && !header.Replayed
	if row.header = header; cold {
		n.w.reach(partitionCold)
	}
	for _, k := range row.keys {
		count := k.countAt(n)
		if k.lost += max(k.left-count, 0); cold {
			k.supposed, k.wiped, k.colds = k.supposed+count, k.wiped+k.left, k.colds+1
			k.loss = loss{cold: true, left: k.left, lost: max(k.left-count, 0), supposed: count, stale: k.heldBy(n)}
			if missedReplay && k.loss.stale {
				k.loss.kept = max(count-k.supposedBy(n), 0)
			}
		} else {
			k.unsure += max(count-k.left, 0) // refunds that the replica missed
		}
		if count != k.left {
			n.w.note("%v takes over with a count of %d, not %d: %v", n.self, count, k.left, k)
		}
	}
	row.owner, row.since, row.gone = n, since, false
}

// enter notes the verdict of one check of a key. Full owners never admit more than the limit and what
// they have lost, and only full owners admit a strict key.
func (w *world) enter(k *key, it *charge.Item, status *bucket.Status, unsure int) {
	k.open--
	k.unsure += unsure
	w.hash = w.hash*31 + uint64(status.Remaining) + uint64(w.now)
	if status.Degraded == bucket.Memory && w.cfg.Overlay != 0 {
		w.reach(overlayFull)
	}
	switch {
	case it.Err != nil:
	case !it.Allowed:
		if status.Allowed && w.mayBeShort(k) {
			k.unsure++ // a later hit may have moved the entry that the receipt of the cancel names
		}
		if status.Degraded == 0 && !status.Allowed && k.admitted()+k.open < k.limit() {
			k.denied++
		}
	case status.Degraded == 0, status.Degraded == bucket.Memory && k.strict() && w.mayBeShort(k): // a strict key has no reserve
		if k.exact = append(k.exact, w.now); len(k.exact) > k.ceiling() {
			w.fail("owners admitted too much of %v", k)
		}
	case k.strict() && (status.Degraded != bucket.Memory || k.charge.Intent != bucket.Report): // a report is never refused
		w.fail("strict %v was admitted on rights", k)
	default:
		if k.degraded++; status.Degraded == bucket.Memory {
			if k.unhealed++; w.mayBeShort(k) {
				k.short = append(k.short, w.now)
			}
		}
		if w.outage != nil && w.now < w.outage.began+int64(time.Second+deadline) {
			k.undetected++
		}
		if status.Degraded != bucket.OwnRight && w.log.leader == "" {
			w.reach(actedWithoutQuorum)
		}
		if w.trace != nil {
			w.show("admitted for reason %d: %v", status.Degraded, k)
		}
	}
	if err := cmp.Or(w.checkCeiling(k), w.checkCount(k)); err != nil {
		w.fail("%w", err)
	}
}

// mayBeShort reports whether a key is a log that may find no memory to grow. Such a log counts a hit in
// its newest entry, moves that entry to the time of the hit, and answers as degraded.
func (w *world) mayBeShort(k *key) bool {
	return w.cfg.Memory != 0 && k.charge.Rule.Limit.Algorithm == bucket.SlidingLog
}

// checkCount compares a key's count at its owner with the verdicts so far: denied checks have consumed
// nothing, no hit is counted twice, and none that an owner admitted is forgotten. Hits on rights may
// still be on their way.
func (w *world) checkCount(k *key) error {
	row := &w.ledger[k.charge.Hash.Partition()]
	if row.owner == nil || row.gone {
		return nil
	}
	least := min(len(k.exact), k.limit()) - k.mayReturn - k.lost
	most := k.admitted() - k.returned + k.supposed + k.unsure + tries*k.open
	if count := k.countAt(row.owner); count < least || count > most {
		return fmt.Errorf("after a verdict the owner counts %d, want %d to %d: %v", count, least, most, k)
	}
	return nil
}

// bury notes the hits that a killed process had admitted on rights. It may not have delivered them.
func (w *world) bury(n *node) {
	if n.core.Heal().Unsent() == 0 {
		return
	}
	for _, k := range w.load.keys {
		k.unhealed = k.degraded + k.open
	}
}

// balance compares the count of each key at its owner with what clients were admitted, once all is
// healed. With exactly set they must be equal, although callers have left and streams have broken.
func (w *world) balance(exactly bool) error {
	for _, k := range w.load.keys {
		count := k.countAt(w.ledger[k.charge.Hash.Partition()].owner)
		least, most := min(k.admitted(), k.limit())-k.mayReturn, k.admitted()-k.returned
		if exactly && k.lost > 0 {
			return fmt.Errorf("a move lost hits of %v", k)
		}
		if !exactly {
			least, most = least-k.lost-k.unhealed, most+k.supposed+k.unsure+tries*k.open
			if k.admitted()+k.unsure > k.limit() {
				least -= min(k.degraded, k.unsure) // a heal stops at the limit, and a cancel may come after it
			}
		}
		if count < least || count > most {
			return fmt.Errorf("the owner counts %d, want %d to %d: %v", count, least, most, k)
		}
	}
	return nil
}

// A runResult is what the clients of a run saw.
type runResult struct {
	Answered, Degraded int
	Over, Under        int // hits admitted above the limit, and denied by owners below it, of all keys
	Full               int // keys that reached their limit
	// Worst, WorstStrict and WorstOpen are the most that one key of each mode was admitted, in percent of its limit.
	Worst, WorstStrict, WorstOpen int
	Slowest                       time.Duration
}

// Verdict returns what the clients saw so far.
func (w *world) Verdict() runResult {
	v := w.load.verdict
	for _, k := range w.load.keys {
		v.Over += max(0, k.admitted()-k.limit())
		v.Under += k.denied
		if k.admitted() >= k.limit() {
			v.Full++
		}
		worst := &v.Worst
		if k.strict() {
			worst = &v.WorstStrict
		} else if k.openMode() {
			worst = &v.WorstOpen
		}
		*worst = max(*worst, 100*k.admitted()/k.limit())
	}
	return v
}
