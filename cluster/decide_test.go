package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/ring"
)

const aWhile = 5 * time.Second

// wantDecided reports items that were not decided exactly by their owners.
func wantDecided(t testing.TB, b *charge.Batch) {
	t.Helper()
	for i := range b.Items {
		if err := b.Items[i].Err; err != nil {
			t.Errorf("item %d: %v", i, err)
		}
	}
	for i := range b.Statuses {
		if d := b.Statuses[i].Degraded; d != 0 {
			t.Errorf("charge %d is degraded: %d", i, d)
		}
	}
}

// Each key has one count, its owner's, whichever node is asked.
func TestOneCountForEveryKey(t *testing.T) { bubble.Run(t, testOneCountForEveryKey) }

func testOneCountForEveryKey(t *testing.T) {
	members := startMembers(t, 3)
	routeBy(t, members, tableOf(1, members, func(p int) int { return p % 3 }))
	const keys, limit = 64, 5
	rule := window(limit, 1, bucket.FailLocal)
	var admitted [keys]atomic.Int64
	var wg sync.WaitGroup
	for _, m := range members {
		for range 4 {
			wg.Go(func() {
				for range limit {
					items := make([][]bucket.Charge, keys)
					for k := range items {
						items[k] = []bucket.Charge{hit(keyAt(k*7, k), rule)}
					}
					b := decide(m, aWhile, false, items...)
					wantDecided(t, b)
					for k := range items {
						if b.Items[k].Allowed {
							admitted[k].Add(1)
						}
					}
				}
			})
		}
	}
	wg.Wait()
	for k := range admitted {
		if got := admitted[k].Load(); got != limit {
			t.Errorf("key %d: %d admitted, want %d", k, got, limit)
		}
	}
}

// An item is marked as forwarded if another node owns the bucket of any of its charges.
func TestForwardedItemsAreMarked(t *testing.T) { bubble.Run(t, testForwardedItemsAreMarked) }

func testForwardedItemsAreMarked(t *testing.T) {
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(p int) int { return p % 2 }))
	rule := window(10, 1, bucket.FailLocal)
	own, other := hit(keyAt(0, 1), rule), hit(keyAt(1, 1), rule)
	b := decide(members[0], aWhile, false, []bucket.Charge{own}, []bucket.Charge{other}, []bucket.Charge{own, other})
	wantDecided(t, b)
	for i, want := range []bool{false, true, true} {
		if got := b.Items[i].Forwarded; got != want {
			t.Errorf("item %d: Forwarded = %t, want %t", i, got, want)
		}
	}
}

// Charges of one request at three owners are taken all or none, whichever refuses, and what
// a peek says is what a take would meet.
func TestAllOrNothingAcrossOwners(t *testing.T) { bubble.Run(t, testAllOrNothingAcrossOwners) }

func testAllOrNothingAcrossOwners(t *testing.T) {
	members := startMembers(t, 3)
	routeBy(t, members, tableOf(1, members, func(p int) int { return p % 3 }))
	loose, tight := window(10, 1, bucket.FailLocal), window(2, 2, bucket.FailLocal)
	for refuser := range 3 {
		for place, asked := range members {
			base := 3 * (1 + refuser) * 10
			h := func(owner int) bucket.Hash { return keyAt(base+owner, place+1) }
			item := []bucket.Charge{hit(h(0), loose), hit(h(1), loose), hit(h(2), loose)}
			item[refuser].Rule = tight
			item[refuser].Hits = 2
			for round := range 2 {
				b := decide(asked, aWhile, false, item)
				wantDecided(t, b)
				if b.Items[0].Allowed != (round == 0) {
					t.Fatalf("refuser %d, %s, round %d: allowed %t", refuser, asked.cfg.Self.ID, round, b.Items[0].Allowed)
				}
				for i := range item {
					want := int64(9)
					if i == refuser {
						want = 0
					}
					if got := b.Statuses[i].Remaining; got != want {
						t.Errorf("refuser %d, %s, round %d: charge %d has %d remaining, want %d", refuser, asked.cfg.Self.ID, round, i, got, want)
					}
				}
			}
			b := decide(asked, aWhile, true, item)
			for i := range item {
				if want := i != refuser; b.Statuses[i].Allowed != want {
					t.Errorf("peek: charge %d allowed %t, want %t", i, b.Statuses[i].Allowed, want)
				}
			}
		}
	}
}

// A shadow charge of another owner denies nothing, and is taken only with the verdict:
// it is not even touched by requests that are refused.
func TestShadowAcrossOwners(t *testing.T) { bubble.Run(t, testShadowAcrossOwners) }

func testShadowAcrossOwners(t *testing.T) {
	members := startMembers(t, 3)
	routeBy(t, members, tableOf(1, members, func(p int) int { return p % 3 }))
	enforce, shadow := window(1, 1, bucket.FailLocal), window(3, 2, bucket.FailLocal)
	for name, charges := range map[string][]bucket.Charge{
		"one owner enforces":           {hit(keyAt(0, 1), enforce), hit(keyAt(1, 1), shadow)},
		"that is not the asked one":    {hit(keyAt(1, 2), enforce), hit(keyAt(0, 2), shadow)},
		"two owners enforce":           {hit(keyAt(0, 3), enforce), hit(keyAt(1, 3), enforce), hit(keyAt(2, 3), shadow)},
		"one of them has the shadow's": {hit(keyAt(0, 4), enforce), hit(keyAt(1, 4), enforce), hit(keyAt(1, 4), shadow)},
		"the same owner has both":      {hit(keyAt(1, 5), enforce), hit(keyAt(1, 5), shadow)},
	} {
		last := len(charges) - 1
		charges[last].Shadow = true
		for round := range 4 {
			b := decide(members[0], aWhile, false, charges)
			wantDecided(t, b)
			if b.Items[0].Allowed != (round == 0) {
				t.Errorf("%s, round %d: allowed %t", name, round, b.Items[0].Allowed)
			}
			if got := b.Statuses[last].Remaining; got != 2 {
				t.Errorf("%s, round %d: the shadow has %d remaining, want 2", name, round, got)
			}
		}
		// A shadow that has no room changes no verdict.
		charges[last].Hits = 5
		charges[0].Rule, charges[max(0, last-1)].Rule = window(9, 3, bucket.FailLocal), window(9, 3, bucket.FailLocal)
		if b := decide(members[0], aWhile, false, charges); !b.Items[0].Allowed || b.Statuses[last].Allowed {
			t.Errorf("%s: allowed %t, the shadow %t; want true and false", name, b.Items[0].Allowed, b.Statuses[last].Allowed)
		}
	}
	// Shadow charges without enforcing ones are taken, each at its owner.
	alone := []bucket.Charge{hit(keyAt(0, 9), shadow), hit(keyAt(1, 9), shadow)}
	alone[0].Shadow, alone[1].Shadow = true, true
	for round := range 2 {
		b := decide(members[0], aWhile, false, alone)
		if want := int64(2 - round); !b.Items[0].Allowed || b.Statuses[0].Remaining != want || b.Statuses[1].Remaining != want {
			t.Errorf("shadows alone, round %d: %+v", round, b.Statuses)
		}
	}
}

// A node whose table is old is told by the one it asks where the row is now.
func TestRedirect(t *testing.T) { bubble.Run(t, testRedirect) }

func testRedirect(t *testing.T) {
	members := startMembers(t, 3)
	routeBy(t, members, tableOf(1, members, func(int) int { return 1 }))
	newer := tableOf(2, members, func(int) int { return 2 })
	members[1].TableApplied(newer)
	members[2].TableApplied(newer)
	b := decide(members[0], aWhile, false, []bucket.Charge{hit(keyAt(5, 1), window(2, 1, bucket.FailClosed))})
	wantDecided(t, b)
	if !b.Items[0].Allowed || members[2].stores.Own.Usage().Buckets != 1 {
		t.Errorf("allowed %t, %d buckets at the new owner, want one", b.Items[0].Allowed, members[2].stores.Own.Usage().Buckets)
	}
	// Told that it is the owner itself, it waits for the table that says so.
	newest := tableOf(3, members, func(int) int { return 0 })
	members[1].TableApplied(newest)
	go members[0].TableApplied(newest)
	b = decide(members[0], aWhile, false, []bucket.Charge{hit(keyAt(5, 1), window(2, 1, bucket.FailClosed))})
	wantDecided(t, b)
}

// An item is split if the rows of its charges have moved from one node to two.
func TestRedirectOfScatteredCharges(t *testing.T) { bubble.Run(t, testRedirectOfScatteredCharges) }

func testRedirectOfScatteredCharges(t *testing.T) {
	members := startMembersWithoutHandIn(t, 3)
	routeBy(t, members, tableOf(1, members, func(int) int { return 1 }))
	newer := tableOf(2, members, func(p int) int { return p % 3 })
	rule := window(4, 1, bucket.FailClosed) // of which cold rows have half
	item := []bucket.Charge{hit(keyAt(0, 1), rule), hit(keyAt(1, 1), rule), hit(keyAt(2, 1), rule), hit(keyAt(5, 1), rule)}
	members[1].TableApplied(newer)
	members[2].TableApplied(newer)
	go members[0].TableApplied(newer)
	for range 2 {
		b := decide(members[0], aWhile, false, item)
		wantDecided(t, b)
		if !b.Items[0].Allowed {
			t.Fatalf("refused: %+v", b.Statuses)
		}
	}
	if b := decide(members[2], aWhile, false, item); b.Items[0].Allowed {
		t.Error("a third time it was allowed, the limit is 2")
	}
}

// A receiver whose table is older than the sender's waits for the sender's.
func TestReceiverIsBehind(t *testing.T) { bubble.Run(t, testReceiverIsBehind) }

func testReceiverIsBehind(t *testing.T) {
	members := startMembers(t, 2)
	older, newer := tableOf(1, members, func(int) int { return 0 }), tableOf(2, members, func(int) int { return 1 })
	routeBy(t, members, older)
	awaitRights(t, members...)
	members[0].TableApplied(newer)
	rule := window(4, 1, bucket.FailLocal)
	began := time.Now()
	b := decide(members[0], aWhile, false, []bucket.Charge{hit(keyAt(3, 1), rule)})
	if b.Items[0].Err != nil || b.Statuses[0].Degraded != bucket.OwnRight {
		t.Errorf("while the owner is behind: %+v %+v, want own right", b.Items[0], b.Statuses[0])
	}
	if took := time.Since(began); took < 2*route.CatchUpTime*9/10 {
		t.Errorf("the check took %v: the owner is asked twice, and waits %v each time", took, route.CatchUpTime)
	}
	done := make(chan *charge.Batch)
	go func() { done <- decide(members[0], aWhile, false, []bucket.Charge{hit(keyAt(3, 1), rule)}) }()
	members[1].TableApplied(newer)
	wantDecided(t, <-done)
}

// While its owner is dead, a key's fail mode decides: it admits the right of each live member once,
// or all hits, or none.
func TestFailModes(t *testing.T) { bubble.Run(t, testFailModes) }

func testFailModes(t *testing.T) {
	const limit = 7
	members := startMembers(t, 3)
	table := tableOf(1, members, func(int) int { return 2 })
	routeBy(t, members, table)
	awaitRights(t, members...)
	members[2].kill()
	awaitSilence(t, members[0], "n3")
	awaitSilence(t, members[1], "n3")
	eventually(t, "n1 knows that n2 has lost n3", func() error {
		if members[0].moment().Reach.Reaches("n2", "n3") {
			return errors.New("n2 has not reported it")
		}
		return nil
	})
	ask := func(m *member, key bucket.Hash, rule *bucket.Rule, times int) (admitted int64, last bucket.Status) {
		for range times {
			b := decide(m, aWhile, false, []bucket.Charge{hit(key, rule)})
			if b.Items[0].Err != nil {
				t.Fatal(b.Items[0].Err)
			}
			if b.Items[0].Allowed {
				admitted++
			}
			last = b.Statuses[0]
		}
		return admitted, last
	}
	bubble.Step(t, "local", func(t *testing.T) {
		for k := range 6 {
			key := keyAt(1, k)
			both := ring.Right(3, 0, key.Hi, limit) + ring.Right(3, 1, key.Hi, limit)
			for i, want := range []int64{both, 0} { // the first member's client gets both rights
				m := members[i]
				got, last := ask(m, key, window(limit, 1, bucket.FailLocal), limit)
				if got != want {
					t.Errorf("key %d at %s: %d admitted, want %d", k, m.cfg.Self.ID, got, want)
				}
				if last.Degraded != bucket.OwnRight || last.Limit != limit || last.RetryAfter <= 0 {
					t.Errorf("key %d: the last answer says %+v", k, last)
				}
			}
		}
	})
	bubble.Step(t, "local, a limit that not all have a right of", func(t *testing.T) {
		for k := range 6 {
			key := keyAt(2, k)
			var total int64
			for _, m := range members[:2] {
				got, _ := ask(m, key, window(1, 1, bucket.FailLocal), 3)
				total += got
			}
			want := int64(1)
			if ring.RightFirst(3, key.Hi) == 2 {
				want = 0 // the dead one has it
			}
			if total != want {
				t.Errorf("key %d: %d admitted, want %d: one member has the right", k, total, want)
			}
		}
	})
	bubble.Step(t, "open", func(t *testing.T) {
		got, last := ask(members[0], keyAt(3, 1), window(1, 1, bucket.FailOpen), 5)
		if got != 5 || last.Degraded != bucket.Open {
			t.Errorf("%d of 5 admitted, the last says %+v", got, last)
		}
	})
	bubble.Step(t, "closed", func(t *testing.T) {
		got, last := ask(members[0], keyAt(4, 1), window(1, 1, bucket.FailClosed), 5)
		if got != 0 || last.Degraded != bucket.Closed || last.RetryAfter <= 0 {
			t.Errorf("%d of 5 admitted, the last says %+v", got, last)
		}
	})
	bubble.Step(t, "several limits", func(t *testing.T) {
		b := decide(members[0], aWhile, false, []bucket.Charge{
			hit(keyAt(5, 3), window(30, 1, bucket.FailLocal)), hit(keyAt(5, 3), window(30, 2, bucket.FailClosed)),
		})
		if b.Items[0].Allowed {
			t.Error("a closed limit does not deny beside a local one")
		}
		b = decide(members[0], aWhile, true, []bucket.Charge{hit(keyAt(5, 3), window(30, 1, bucket.FailLocal))})
		if got := b.Statuses[0].Remaining; got != 10 {
			t.Errorf("%d of the right remain, want 10: a refusal consumes nothing", got)
		}
	})
	bubble.Step(t, "keys", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), aWhile)
		defer cancel()
		if err := members[0].Reset(ctx, []bucket.Charge{hit(keyAt(1, 1), window(1, 1, bucket.FailOpen))}); !errors.Is(err, charge.ErrUnreached) {
			t.Errorf("reset without an owner: %v, want %v", err, charge.ErrUnreached)
		}
	})
}

// Permits go back and buckets are reset through any node.
func TestKeysThroughAnyNode(t *testing.T) { bubble.Run(t, testKeysThroughAnyNode) }

func testKeysThroughAnyNode(t *testing.T) {
	members := startMembers(t, 3)
	routeBy(t, members, tableOf(1, members, func(p int) int { return p % 3 }))
	permits := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.Concurrency, Count: 1, TTL: time.Hour}, Hash: bucket.Hash{Hi: 1}, Version: 1, FailMode: bucket.FailLocal}
	rule := window(1, 2, bucket.FailLocal)
	for p := range 3 {
		h := keyAt(p, 9)
		for i, m := range members {
			other := members[(i+1)%3]
			b := decide(m, aWhile, false, []bucket.Charge{hit(h, permits)})
			wantDecided(t, b)
			if !b.Items[0].Allowed {
				t.Fatalf("partition %d: no permit at %s", p, m.cfg.Self.ID)
			}
			if b := decide(other, aWhile, false, []bucket.Charge{hit(h, permits)}); b.Items[0].Allowed {
				t.Errorf("partition %d: two permits of one", p)
			}
			permit := charge.Permit{Hash: h, Limit: permits.Hash, Receipt: b.Statuses[0].Receipt}
			for _, want := range []int{1, 0} {
				if n, err := other.Release(t.Context(), []charge.Permit{permit}); err != nil || n != want {
					t.Errorf("released %d, %v, want %d", n, err, want)
				}
			}
			if b := decide(m, aWhile, false, []bucket.Charge{hit(h, rule)}); !b.Items[0].Allowed {
				t.Errorf("partition %d: refused at %s after a reset", p, m.cfg.Self.ID)
			}
			if err := other.Reset(t.Context(), []bucket.Charge{hit(h, rule)}); err != nil {
				t.Error(err)
			}
		}
	}
}

// Nothing is decided before there is a table.
func TestWithoutTable(t *testing.T) { bubble.Run(t, testWithoutTable) }

func testWithoutTable(t *testing.T) {
	members := startMembers(t, 1)
	b := decide(members[0], aWhile, false, []bucket.Charge{hit(keyAt(1, 1), window(1, 1, bucket.FailOpen))})
	if !errors.Is(b.Items[0].Err, charge.ErrStarting) {
		t.Errorf("error %v, want %v", b.Items[0].Err, charge.ErrStarting)
	}
	if err := members[0].Ready(); !errtest.Contains(err, "has no table yet") {
		t.Errorf("ready without a table, or the error is wrong: %v", err)
	}
	if _, err := members[0].Release(t.Context(), []charge.Permit{{}}); !errors.Is(err, charge.ErrStarting) {
		t.Errorf("release: %v, want %v", err, charge.ErrStarting)
	}
}

// A row whose owner was replaced by a node that has no copy of it is cold: what its keys had
// used is not known, so each counts as half used.
func TestRowsWithoutACopyAreCold(t *testing.T) { bubble.Run(t, testRowsWithoutACopyAreCold) }

func testRowsWithoutACopyAreCold(t *testing.T) {
	members := startMembersWithoutHandIn(t, 3) // a former owner would take its own copy back
	item := []bucket.Charge{hit(keyAt(1, 1), window(4, 1, bucket.FailLocal))}
	for epoch, want := range []int{4, 2, 2} { // the first owner ever has nothing to know
		routeBy(t, members, tableOf(ring.Epoch(epoch+1), members, func(int) int { return epoch }))
		admitted := 0
		for i := range 6 {
			if decide(members[i%2], aWhile, false, item).Items[0].Allowed {
				admitted++
			}
		}
		if admitted != want {
			t.Errorf("epoch %d: %d admitted, want %d", epoch+1, admitted, want)
		}
	}
}

// Every check ends by its deadline, whatever the owner does.
func TestDeadlineWithAnOwnerThatHangs(t *testing.T) { bubble.Run(t, testDeadlineWithAnOwnerThatHangs) }

func testDeadlineWithAnOwnerThatHangs(t *testing.T) {
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(int) int { return 1 }))
	awaitRights(t, members...)
	defer members[1].hang()()
	item := []bucket.Charge{hit(keyAt(1, 1), window(2, 1, bucket.FailLocal))}
	b := decide(members[0], 400*time.Millisecond, false, item)
	if b.Items[0].Err != nil || b.Statuses[0].Degraded != bucket.OwnRight {
		t.Errorf("%+v %+v, want the own right", b.Items[0], b.Statuses[0])
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	gone := &charge.Batch{Items: []charge.Item{{End: 1}}, Charges: item, Statuses: make([]bucket.Status, 1)}
	members[0].Decide(ctx, gone)
	if !errors.Is(gone.Items[0].Err, context.Canceled) {
		t.Errorf("the caller has gone: %v, want %v", gone.Items[0].Err, context.Canceled)
	}
}

// Another node may have owned the key between two leases, so a decision that spans both is made again.
func TestLeaseBreaksAndComesBackInADecision(t *testing.T) {
	bubble.Run(t, testLeaseBreaksAndComesBackInADecision)
}

func testLeaseBreaksAndComesBackInADecision(t *testing.T) {
	members := startMembers(t, 2)
	leader, m := members[0], members[1]
	routeBy(t, members, tableOf(1, members, func(int) int { return 1 }))
	awaitLease := func(want bool) {
		eventually(t, "the lease ends or begins", func() error {
			if leased := m.control.Tenure() != 0; leased != want {
				return fmt.Errorf("leased: %t", leased)
			}
			return nil
		})
	}
	// The first decision reads the clock once, between its two looks at the lease.
	m.readings.beforeNext(func() {
		resume := bubble.Network().Add(memnet.Fault{Port: leader.port(), Drop: true}) // no renewal reaches the leader
		awaitLease(false)
		resume()
		awaitLease(true)
	})
	b := decide(m, patience, false, []bucket.Charge{hit(keyAt(1, 1), window(10, 1, bucket.FailLocal))})
	if wantDecided(t, b); b.Statuses[0].Remaining != 8 {
		t.Errorf("%+v, want the answer of a second decision", b.Statuses[0])
	}
	if got := m.metric(t, "weir_refunds_unsure_total", ""); got != 1 {
		t.Errorf("%v takes are counted as unsure, want that of the first decision", got)
	}
}
