package bucket_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/billing/spending"
)

// A wallet is one client's balance in a store, with the checkpoints that the log would hold.
type wallet struct {
	*testing.T
	store       *bucket.Store
	checkpoints *spending.Table
	now         int64
	granted     int64
	warmSince   int64
	mode        bucket.PartitionMode
}

var walletKey = key(7)

func newWallet(t *testing.T, granted int64) *wallet {
	w := &wallet{T: t, now: time.Date(2031, 1, 10, 0, 0, 0, 0, time.UTC).UnixNano(), granted: granted}
	w.store = w.emptyStore()
	return w
}

func (w *wallet) emptyStore() *bucket.Store {
	s := bucket.NewStore(bucket.Config{Memory: 16 << 20})
	s.SetCheckpoints(func() *spending.Table { return w.checkpoints })
	return s
}

func (w *wallet) charge(intent bucket.Intent, hits int64) *bucket.Charge {
	r := rule(1, bucket.Limit{Algorithm: bucket.FixedWindow, Calendar: bucket.Prepaid, Zone: time.UTC, Count: w.granted}, 1, bucket.FailLocal)
	r.ColdStart, r.PartitionMode, r.WarmSince, r.Terms.Known = bucket.ColdFresh, w.mode, w.warmSince, true
	return &bucket.Charge{Hash: walletKey, Rule: r, Intent: intent, Hits: hits}
}

func (w *wallet) send(c *bucket.Charge) bucket.Status {
	w.now += int64(time.Second)
	statuses := make([]bucket.Status, 1)
	w.store.Take(w.now, []bucket.Charge{*c}, statuses)
	return statuses[0]
}

func (w *wallet) spend(hits int64) bucket.Status { return w.send(w.charge(bucket.Ask, hits)) }

func (w *wallet) hasLeft(when string, want int64) {
	w.Helper()
	if got := w.spend(0).Remaining; got != want {
		w.Fatalf("%s: %d is left, want %d", when, got, want)
	}
}

func (w *wallet) checkpoint() {
	w.checkpoints = w.checkpoints.With(w.store.Checkpoint(w.now, walletKey.Partition(), w.checkpoints))
}

// loseCounts replaces the store by one that knows of the loss, and returns the old one.
func (w *wallet) loseCounts() *bucket.Store {
	old := w.store
	w.now += int64(time.Minute)
	w.store = w.emptyStore()
	w.store.SetHeader(walletKey.Partition(), bucket.Header{Time: w.now, ColdSince: w.now})
	return old
}

func TestALossGivesBackOnlyWhatWasSpentSinceTheCheckpoint(t *testing.T) {
	w := newWallet(t, 1000)
	w.spend(800)
	w.checkpoint()
	w.spend(100)
	old := w.loseCounts()
	w.checkpoint()
	w.hasLeft("after the loss", 200)
	w.spend(30)
	w.checkpoint()
	w.hasLeft("after a further request", 170)
	if _, err := w.store.Replay(w.now, walletKey.Partition(), old); err != nil {
		t.Fatal(err)
	}
	w.hasLeft("once the copy is back", 70)
}

func TestACheckpointOutlastsTheColdState(t *testing.T) {
	for name, mode := range map[string]bucket.PartitionMode{"balanced": bucket.PartitionBalanced, "strict": bucket.PartitionStrict} {
		for _, reported := range []int64{0, 10} {
			t.Run(name, func(t *testing.T) {
				w := newWallet(t, 1000)
				w.mode = mode
				w.spend(800)
				w.checkpoint()
				w.loseCounts()
				w.send(w.charge(bucket.Report, reported))
				if allowed := w.spend(201).Allowed; allowed {
					t.Fatal("more than was left is allowed")
				}
				w.checkpoint()
				w.warmSince = w.now
				w.hasLeft("once it is warm", 200-reported)
				w.loseCounts()
				w.warmSince = w.now
				w.hasLeft("after a second loss", 200-reported)
			})
		}
	}
}

func TestACheckpointIsNoFloor(t *testing.T) {
	w := newWallet(t, 1000)
	w.spend(800)
	w.checkpoint()
	w.send(w.charge(bucket.Return, 500))
	w.checkpoint()
	w.loseCounts()
	w.hasLeft("after a refund and a loss", 700)
	w.send(w.charge(bucket.Return, 300))
	w.hasLeft("after a refund of the rest", 1000)
	w.checkpoint()
	w.loseCounts()
	w.hasLeft("after another loss", 1000)

	w.spend(400)
	w.checkpoint()
	w.loseCounts()
	w.store.Reset(w.now, w.charge(bucket.Ask, 0))
	w.hasLeft("after a reset", 1000)
}

func TestACheckpointLeavesOutOpenReservations(t *testing.T) {
	w := newWallet(t, 1000)
	w.spend(100)
	reserve := w.charge(bucket.Ask, 800)
	reserve.Extra = &bucket.Extra{Reservation: 5}
	w.send(reserve)
	w.checkpoint()
	w.loseCounts()
	w.hasLeft("after the loss", 900)
}

func TestANodeWithoutACopySharesWhatIsLeft(t *testing.T) {
	w := newWallet(t, 1000)
	w.spend(900)
	w.checkpoint()
	c := w.charge(bucket.Ask, 1)
	fromOtherRegion := spending.Entry{Bucket: spending.Bucket(c.Bucket()), Partition: uint16(walletKey.Partition()), Region: 3, Hits: 40}
	w.checkpoints = w.checkpoints.With([]spending.Entry{fromOtherRegion})
	var base bucket.Status
	w.emptyStore().Base(&base, w.now, c, 1)
	if base.Remaining != 60 {
		t.Errorf("the base of a share has %d left, want 60", base.Remaining)
	}
}

func TestABalanceOfNothingKeepsCounting(t *testing.T) {
	w := newWallet(t, 1000)
	taken := w.spend(600)
	w.granted = 0 // all is withdrawn
	w.hasLeft("without grants", 0)
	w.send(w.charge(bucket.Report, 100))
	w.send(w.charge(bucket.Return, 30))
	w.store.Refund(w.now, w.charge(bucket.Ask, 200), taken.Receipt)
	w.checkpoint()
	w.granted = 500
	w.hasLeft("after a new grant", 30)
	w.loseCounts()
	w.hasLeft("after a loss", 30)
}

func TestABalanceCountsBeyondTheHighestRate(t *testing.T) {
	w := newWallet(t, limit.MaxBalance)
	for range 3 {
		w.spend(bucket.MaxCount)
	}
	c := w.charge(bucket.Ask, 0)
	if _, err := bucket.ReadRule(bucket.AppendRule(nil, c.Rule)); err != nil {
		t.Fatal(err)
	}
	w.granted = 0
	w.hasLeft("without grants", 0)
	w.granted = 3*bucket.MaxCount + 5
	w.hasLeft("with them again", 5)
}

func TestABalanceDoesNotPayForAnEarlierPeriod(t *testing.T) {
	w := newWallet(t, 500)
	monthly := w.charge(bucket.Ask, 400)
	monthly.Rule.Limit.Calendar = bucket.Month
	taken := w.send(monthly)
	w.spend(100)
	w.store.Refund(w.now, monthly, taken.Receipt)
	w.hasLeft("once the limit is prepaid", 400)
}

func TestAClientWithARecordGetsMemoryBeforeUnknownKeys(t *testing.T) {
	w := newWallet(t, 1000)
	w.store = bucket.NewStore(bucket.Config{Memory: 4 << 20})
	free := rule(2, bucket.Limit{Algorithm: bucket.FixedWindow, Calendar: bucket.Month, Zone: time.UTC, Count: 10}, 1, bucket.FailLocal)
	for i := range uint64(100_000) {
		take(w.store, w.now, key(1000+i), free, 1)
	}
	for i := range uint64(40) {
		c := w.charge(bucket.Ask, 1000)
		c.Hash = key(i)
		if got := w.send(c); !got.Allowed || got.Degraded != 0 {
			t.Fatalf("customer %d: got %+v, want its own bucket", i, got)
		}
	}
}

func TestAnOlderCopyDoesNotReplaceACheckpoint(t *testing.T) {
	for _, warm := range []bool{false, true} {
		w, partition := newWallet(t, 1000), walletKey.Partition()
		w.spend(100)
		older := w.emptyStore()
		older.SetState(partition, bucket.Shadow)
		if err := older.Import(partition, slices.Concat(w.store.Export(w.now, partition)...)); err != nil {
			t.Fatal(err)
		}
		w.spend(700)
		w.checkpoint()
		w.spend(50)
		newest := w.loseCounts()
		merge := func(m bucket.Merge) {
			if _, err := w.store.Merge(w.now, partition, m); err != nil {
				t.Fatal(err)
			}
		}
		if warm {
			w.warmSince = w.now
		}
		merge(bucket.Merge{From: older, Provisional: 1})
		if got := w.spend(30); got.Remaining != 170 || got.Cold == warm {
			t.Errorf("after an older copy, warm %v: got %+v, want 170 left, and cold unless it is warm", warm, got)
		}
		merge(bucket.Merge{From: w.emptyStore(), Provisional: 1})
		w.hasLeft("after a copy that lacks the key", 170)
		merge(bucket.Merge{From: newest, Base: older})
		w.hasLeft("after the newest copy", 120)
	}
}

func TestTheTermsOfARuleReachOtherNodes(t *testing.T) {
	for _, granted := range []int64{300, -300} { // a withdrawal can lower a quota
		sent := rule(1, bucket.Limit{Algorithm: bucket.FixedWindow, Calendar: bucket.Month, Zone: time.UTC, Count: 700}, 1, bucket.FailLocal)
		sent.Terms.Granted, sent.Terms.Plan, sent.Terms.Own, sent.Terms.Known = granted, 1<<32-1, true, true
		if got, err := bucket.ReadRule(bucket.AppendRule(nil, sent)); err != nil || got.Terms != sent.Terms {
			t.Errorf("got %+v, %v, want the terms %+v", got, err, sent.Terms)
		}
	}
}

// repeatAfterLoss sends one call before and after a loss of the counts, and returns the old store.
func (w *wallet) repeatAfterLoss(intent bucket.Intent, hits int64) *bucket.Store {
	call := w.charge(intent, hits)
	call.Extra = &bucket.Extra{Once: 1}
	w.send(call)
	old := w.loseCounts()
	w.send(call)
	return old
}

func (w *wallet) merge(m bucket.Merge) {
	w.Helper()
	if _, err := w.store.Merge(w.now, walletKey.Partition(), m); err != nil {
		w.Fatal(err)
	}
}

func TestARepeatedRefundBelowTheCheckpointCountsOnce(t *testing.T) {
	w := newWallet(t, 1000)
	w.spend(800)
	w.checkpoint()
	w.merge(bucket.Merge{From: w.repeatAfterLoss(bucket.Return, 300)})
	w.hasLeft("once the copy is back", 500)
}

func TestAProvisionalCopyKeepsARepeatedReport(t *testing.T) {
	w := newWallet(t, 1000)
	w.spend(100)
	w.checkpoint()
	old := w.repeatAfterLoss(bucket.Report, 300)
	w.spend(5)
	w.checkpoint()
	w.merge(bucket.Merge{From: old, Provisional: w.now})
	w.hasLeft("after a provisional merge", 595)
	w.merge(bucket.Merge{From: old, Base: old})
	w.hasLeft("after the last merge", 595)
}
