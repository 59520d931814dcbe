package sim

import (
	"fmt"
	"time"

	"github.com/weir-io/weir/bucket"
)

// smallMemory is the bytes of a store that a flood fills in a few seconds.
const smallMemory = 96 << 10

// runFull floods stores of smallMemory with new keys until owners and replicas have no room. By the seed
// a node is then drained or killed. The run fails if the count of an old key is wrong, if a drain loses a hit,
// or if a replica that lacks more than its owner's last moment takes a partition over as if it had all.
// The stores stay full, so the run does not end with a recovery.
func runFull(w *world) (runResult, error) {
	err := w.overfill()
	return w.Verdict(), err
}

func (w *world) overfill() error {
	if err := w.warmUp(2 * time.Second); err != nil {
		return err
	}
	w.flood(&bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.TokenBucket, Count: 1, Period: wholeRun, Burst: 1}, Version: 1, FailMode: bucket.FailClosed})
	full := func() bool { return w.reached[ownerFull] > 100 && w.reached[replicaFull] > 0 }
	if err := w.until("owners and replicas are full", patience, full); err != nil {
		return err
	}
	id, began, crashes := w.pick().self.ID, w.now, w.cfg.Seed%2 == 0
	if crashes {
		w.Kill(id)
	} else {
		w.Drain(id, true)
	}
	if err := w.Run(w.cfg.Timings.Wait + takeOver); err != nil {
		return err
	}
	for _, k := range w.load.keys {
		last := k.admittedBetween(began-int64(lastMoment), began+int64(deadline))
		if (crashes && !k.cold() && k.lost > last) || (!crashes && (k.lost > 0 || k.cold())) {
			return fmt.Errorf("full stores lost hits of %v", k)
		}
		if err := w.checkCount(k); err != nil { // also of keys that no client asks for any more
			return err
		}
	}
	return nil
}

// flood asks for one new key after the other, in the partitions of keys that are in use. It fills one owner first, so that
// a store is full when the copies of the other owners arrive.
func (w *world) flood(rule *bucket.Rule) {
	w.after(w.between(0, 2*time.Millisecond), func() { w.flood(rule) })
	old := w.load.roomy[w.rand.IntN(len(w.load.roomy))]
	if w.reached[ownerFull] == 0 {
		old = w.load.roomy[0]
	}
	b := batchOf(bucket.Charge{Hash: bucket.Hash{Hi: w.rand.Uint64(), Lo: old.charge.Hash.Lo}, Rule: rule, Hits: 1})
	w.pick().decide(b, new(caller), func(int) {
		if b.Statuses[0].Degraded == bucket.Memory {
			w.reach(ownerFull)
			w.cfg.Broken.evict(w, old)
		}
	})
}
