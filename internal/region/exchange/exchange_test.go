package exchange

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/billing/spending"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// eachAlgorithm runs a test with a limit of 100, of which the regions have used 10, 20 and 30.
func eachAlgorithm(t *testing.T, test func(t *testing.T, m *mesh)) {
	for a := bucket.TokenBucket; a <= bucket.SlidingLog; a++ {
		t.Run(a.String(), func(t *testing.T) {
			m := newMesh(t, globalRule(a, 100, long))
			for region := range 3 {
				m.hit(region, int64(10*(region+1)))
			}
			m.settle()
			m.wantRemaining("at first", 40, 40, 40)
			test(t, m)
		})
	}
}

func TestWithoutDelayRegionsDecideAsOneLimiter(t *testing.T) {
	for a := bucket.TokenBucket; a <= bucket.SlidingLog; a++ {
		m, r := newMesh(t, globalRule(a, 70, 10*time.Second)), rand.New(rand.NewPCG(1, uint64(a)))
		central, regional := bucket.NewStore(bucket.Config{Memory: 1 << 20}), &bucket.Rule{Limit: m.rule.Limit}
		for step := range 600 {
			m.pass(time.Duration(r.Int64N(int64(200 * time.Millisecond))))
			n := []int64{0, 1, 1, 1, 2, 5, 71}[r.IntN(7)]
			got, want := m.hit(r.IntN(3), n), m.charge(central, bucket.Charge{Hash: key, Rule: regional, Hits: n})
			if got != want {
				t.Fatalf("%v, step %d, %d hits: got %+v, want %+v", a, step, n, got, want)
			}
			m.tick()
		}
	}
}

func TestEveryKindOfChangeCrosses(t *testing.T) {
	eachAlgorithm(t, func(t *testing.T, m *mesh) {
		c := bucket.Charge{Hash: key, Rule: m.rule, Hits: 5}
		receipt := m.hit(0, 5).Receipt
		m.tick()
		m.stores[0].Refund(m.time.Now, &c, receipt)
		m.tick()
		m.wantRemaining("after a refund", 40, 40, 40)

		c.Intent = bucket.Return
		if got := m.charge(m.stores[1], c).Remaining; got != 45 {
			t.Errorf("a return leaves %d, want 45", got)
		}
		tally := bucket.Tally{Hash: key, Rule: m.rule, Tally: limit.Tally{Cells: []limit.Cell{{At: m.time.Now, Val: 3}}}}
		if _, err := m.stores[2].Heal(m.time.Now, "n1", m.time.Now, &bucket.Chunk{Number: 1, Tallies: []bucket.Tally{tally}}); err != nil {
			t.Fatal(err)
		}
		m.tick()
		m.wantRemaining("after a return and a heal", 42, 42, 42)
		var base bucket.Status
		replica := m.copyOf(0)
		replica.SetRegions([]bucket.RegionID{bucket.RegionOf("us"), bucket.RegionOf("ap")}, nil)
		if replica.Base(&base, m.time.Now, &c, 43); base.Allowed || base.Remaining != 42 {
			t.Errorf("a replica says %+v to 43 hits, want a denial with 42 remaining", base)
		}

		c.Intent, c.Hits = bucket.Report, 500
		m.charge(m.stores[0], c)
		m.cut()
		m.settle()
		if m.hit(1, 0).Allowed {
			t.Error("the debt of a report has not crossed")
		}
	})
}

func TestFramesMayBeLostRepeatedAndOvertaken(t *testing.T) {
	eachAlgorithm(t, func(_ *testing.T, m *mesh) {
		r := rand.New(rand.NewPCG(1, 2))
		var sent []*weirv1.RegionFrame
		for range 30 {
			m.pass(Tick)
			m.hit(0, 1)
			if r.IntN(4) == 0 {
				m.cut()
			}
			sent = append(sent, m.frame(0, 1))
			m.take(1, sent[r.IntN(len(sent))])
		}
		m.settle()
		m.take(1, sent[0])
		m.settle()
		m.wantRemaining("afterwards", 10, 10, 10)
	})
}

func TestResetInACut(t *testing.T) {
	eachAlgorithm(t, func(_ *testing.T, m *mesh) {
		m.cut()
		m.pass(time.Hour)
		for _, s := range m.stores {
			s.Reset(m.time.Now, &bucket.Charge{Hash: key, Rule: m.rule})
		}
		m.wantRemaining("in the cut", 100, 100, 100)
		m.hit(2, 4)
		m.settle()
		m.wantRemaining("after it", 96, 96, 96)
	})
}

func TestBucketThatWasFreedInACutStopsCounting(t *testing.T) {
	m := newMesh(t, globalRule(bucket.FixedWindow, 100, long))
	m.stores[0].SetHeader(0, bucket.Header{ColdSince: start - int64(long)}) // a loss that no limit remembers
	m.hit(0, 10)
	m.tick()
	m.cut()
	m.charge(m.stores[0], bucket.Charge{Hash: key, Rule: m.rule, Hits: 10, Intent: bucket.Return})
	m.pass(time.Hour)
	m.stores[0].Sweep(m.time.Now, 1<<20)
	m.wantRemaining("in the cut", 100, 90, 90)
	m.settle()
	m.wantRemaining("after it", 100, 100, 100)
}

func TestCopiesThatComeBackCountNoHitTwice(t *testing.T) {
	eachAlgorithm(t, func(t *testing.T, m *mesh) {
		older := m.copyOf(0)
		m.hit(0, 1)
		m.hit(1, 2)
		m.settle()
		newer := m.copyOf(0)
		m.replace(0, 1<<26)
		m.stores[0].SetHeader(0, bucket.Header{ColdSince: m.time.Now})
		m.settle()
		m.wantRemaining("once the others have given its hits back", 37, 37, 37)
		m.hit(0, 3)
		m.hit(2, 4)
		for _, merge := range []bucket.Merge{{From: older, Provisional: 1}, {From: newer, Base: older}} {
			m.settle()
			if _, err := m.stores[0].Merge(m.time.Now, 0, merge); err != nil {
				t.Fatal(err)
			}
		}
		m.settle()
		m.wantRemaining("with both copies", 30, 30, 30)
	})
}

func TestRegionGetsBackWhatItHasLost(t *testing.T) {
	eachAlgorithm(t, func(_ *testing.T, m *mesh) {
		m.pass(time.Minute)
		m.replace(0, 1<<26)
		m.stores[0].SetHeader(0, bucket.Header{ColdSince: m.time.Now})
		m.settle()
		m.settle()
		m.wantRemaining("after a region has lost all", 40, 40, 40)
		m.hit(0, 3)
		m.settle()
		m.wantRemaining("after its next hits", 37, 37, 37)
	})
}

func TestCheckpointsCoverABalanceThatAllRegionsLose(t *testing.T) {
	for name, mode := range map[string]bucket.PartitionMode{"balanced": bucket.PartitionBalanced, "strict": bucket.PartitionStrict} {
		t.Run(name, func(t *testing.T) {
			stated := globalRule(bucket.FixedWindow, 0, 0)
			stated.Limit.Calendar, stated.Limit.Zone, stated.PartitionMode = bucket.Prepaid, time.UTC, mode
			granted := stated.Limit
			granted.Count = 100
			m := newMesh(t, stated)
			m.rule = stated.With(granted)
			for region := range 3 {
				m.hit(region, int64(10*(region+1)))
			}
			m.settle()
			m.pass(time.Minute)
			m.rule = stated
			for region := range 3 {
				checkpoints := new(spending.Table).With(m.stores[region].Checkpoint(m.time.Now, 0, nil))
				m.replace(region, 1<<26)
				m.stores[region].SetCheckpoints(func() *spending.Table { return checkpoints })
				m.stores[region].SetHeader(0, bucket.Header{ColdSince: m.time.Now})
			}
			m.settle()
			m.settle()
			m.rule = stated.With(granted)
			if mode == bucket.PartitionStrict {
				m.wantRemaining("while they are cold", 0, 0, 0)
				m.rule = stated.With(granted)
				m.rule.WarmSince = m.time.Now
			}
			m.wantRemaining("after the loss", 40, 40, 40)
			m.hit(0, 3)
			m.settle()
			m.wantRemaining("after the next hits", 37, 37, 37)
		})
	}
}

func TestRegionsRestartOneAfterTheOther(t *testing.T) {
	eachAlgorithm(t, func(t *testing.T, m *mesh) {
		for region := range 3 {
			saved := m.copyOf(region)
			m.pass(time.Second)
			m.replace(region, 1<<26)
			m.stores[region].SetHeader(0, bucket.Header{ColdSince: m.time.Now})
			m.cut()
			m.pass(bucket.RegionBeat)
			m.tick() // the totals of the others come before the copy
			if _, err := m.stores[region].Merge(m.time.Now, 0, bucket.Merge{From: saved}); err != nil {
				t.Fatal(err)
			}
			m.settle()
			m.hit(region, 1)
			m.settle()
			left := int64(39 - region)
			m.wantRemaining("after a restart", left, left, left)
		}
	})
}

func TestRegionGoesOnFromAnOldCopy(t *testing.T) {
	eachAlgorithm(t, func(t *testing.T, m *mesh) {
		old := m.copyOf(0)
		m.hit(0, 15)
		m.settle()
		m.replace(0, 1<<26)
		m.stores[0].SetHeader(0, bucket.Header{ColdSince: m.time.Now})
		if _, err := m.stores[0].Merge(m.time.Now, 0, bucket.Merge{From: old, Provisional: 1}); err != nil {
			t.Fatal(err)
		}
		m.settle()
		m.settle()
		m.hit(0, 3)
		m.settle()
		m.wantRemaining("after its next hits", 22, 22, 22)
	})
}

func TestHitsOfACutCrossAfterALoss(t *testing.T) {
	eachAlgorithm(t, func(t *testing.T, m *mesh) {
		m.hit(0, 5)
		saved := m.copyOf(0)
		m.pass(time.Minute)
		m.replace(0, 1<<26)
		m.stores[0].SetHeader(0, bucket.Header{ColdSince: m.time.Now})
		m.hit(0, 1)
		if _, err := m.stores[0].Replay(m.time.Now, 0, saved); err != nil {
			t.Fatal(err)
		}
		m.settle()
		m.wantRemaining("afterwards", 34, 34, 34)
	})
}

func TestChangeWithUsageResetForgetsAllRegions(t *testing.T) {
	eachAlgorithm(t, func(t *testing.T, m *mesh) {
		m.rule = m.rule.With(m.rule.Limit)
		m.rule.Version, m.rule.AfreshSince, m.rule.Carry = 2, 2, bucket.Afresh
		for region := range 3 {
			m.setRule(region, m.rule)
		}
		m.settle()
		if got := m.hit(0, 1).Remaining; got != 99 {
			t.Errorf("the first hit leaves %d, want 99", got)
		}
		m.tick()
		m.wantRemaining("afterwards", 99, 99, 99)
	})
}

func TestEachRegionAppliesItsOwnNumbers(t *testing.T) {
	windows := []bucket.Algorithm{bucket.FixedWindow, bucket.SlidingWindow, bucket.SlidingLog}
	for _, theirs := range windows {
		for _, ours := range windows {
			m, own := newMesh(t, globalRule(theirs, 100, long)), globalRule(ours, 200, long/2)
			m.setRule(1, own)
			m.hit(0, 30)
			m.tick()
			if got := m.charge(m.stores[1], bucket.Charge{Hash: key, Rule: own, Hits: 1}).Remaining; got != 169 {
				t.Errorf("%v beside %v: remaining %d, want 169", ours, theirs, got)
			}
		}
	}
}

func TestShorterWindowForgetsIdleRegions(t *testing.T) {
	m := newMesh(t, globalRule(bucket.FixedWindow, 10_000, long))
	m.hit(1, 5000)
	m.tick()
	m.rule = globalRule(bucket.FixedWindow, 100, time.Minute)
	m.pass(2 * time.Minute)
	if got := m.hit(0, 1).Remaining; got != 99 {
		t.Errorf("remaining %d, want 99", got)
	}
}

func TestBurstDuringAReconnectCounts(t *testing.T) {
	m := newMesh(t, globalRule(bucket.TokenBucket, 100, 10*time.Second))
	m.hit(0, 1)
	m.settle()
	m.cut()
	m.hit(0, 100)
	m.tick()
	m.wantRemaining("afterwards", 0, 0, 0)
}

func TestRestoredCountsCountOnce(t *testing.T) {
	eachAlgorithm(t, func(_ *testing.T, m *mesh) {
		saved, _ := m.copyOf(0).Used(m.time.Now, 0)
		m.replace(0, 1<<26)
		m.settle()
		for _, c := range saved {
			m.charge(m.stores[0], c)
		}
		m.settle()
		m.wantRemaining("afterwards", 40, 40, 40)
	})
}

func TestRegionWithOldNumbersDoesNotUndoAProportionalChange(t *testing.T) {
	m := newMesh(t, globalRule(bucket.TokenBucket, 1000, long))
	m.hit(0, 490)
	lowered := globalRule(bucket.TokenBucket, 100, long)
	lowered.Version, lowered.Carry = 2, bucket.Proportional
	m.setRule(0, lowered)
	m.hit(1, 10)
	m.tick()
	if got := m.charge(m.stores[0], bucket.Charge{Hash: key, Rule: lowered}).Remaining; got != 50 {
		t.Errorf("remaining %d, want 50", got)
	}
}

func TestRemovedRegionStopsCounting(t *testing.T) {
	m := newMesh(t, globalRule(bucket.FixedWindow, 100, long))
	m.hit(1, 10)
	m.tick()
	m.stores[0].SetRegions(nil, nil)
	m.settle()
	m.wantRemaining("after the removal", 100, 90, 90)
	m.stores[0].Sweep(m.time.Now+int64(time.Hour), 1<<20)
	if n := m.stores[0].Live(0); n != 0 {
		t.Errorf("%d slots are left", n)
	}
}

func TestBlocksAndNoticesFollowTheSum(t *testing.T) {
	rule := globalRule(bucket.FixedWindow, 100, long)
	rule.Limit.Block, rule.Meter = time.Hour, bucket.Meter{Days: 1, Months: 1, Notices: [4]uint8{80}}
	m := newMesh(t, rule)
	m.hit(0, 70)
	m.tick()
	m.charge(m.stores[1], bucket.Charge{Hash: key, Rule: rule, Hits: 15, Day: bucket.DayOf(time.Unix(0, start))})
	if due := m.stores[1].Notices(m.time.Now, 0, 0); len(due) != 1 || due[0].Used != 85 {
		t.Errorf("notices %+v, want one of 85 hits", due)
	}
	m.hit(2, 31)
	m.tick()
	m.wantRemaining("after a denial in the third region", 15, 15, 0)
}

func TestSilentRegionCostsBoundedTraffic(t *testing.T) {
	m, bytes := newMesh(t, globalRule(bucket.FixedWindow, 1000, long)), 0
	for range 200 {
		m.pass(Tick)
		for i := range uint64(300) {
			m.charge(m.stores[0], bucket.Charge{Hash: bucket.Hash{Hi: i}, Rule: m.rule, Hits: 1})
		}
		bytes += proto.Size(m.frame(0, 1))
	}
	if st := m.senders[0][1].Status(m.time); bytes > windowFrames*9<<10 || st.InSync || st.Lag < 9*time.Second {
		t.Errorf("sent %d bytes, status %+v; want %d frames and a lag of 10 s", bytes, st, windowFrames)
	}
	m.cut()
	m.settle()
	m.wantRemaining("afterwards", 800, 800, 800)
	if st := m.senders[0][1].Status(m.time); !st.InSync {
		t.Errorf("afterwards: %+v", st)
	}
}

func TestFullMemoryIsReportedAndKnownKeysGoOn(t *testing.T) {
	eachAlgorithm(t, func(t *testing.T, m *mesh) {
		m.replace(1, 64<<10)
		m.settle()
		for i := range uint64(2000) {
			m.charge(m.stores[0], bucket.Charge{Hash: bucket.Hash{Hi: i}, Rule: m.rule, Hits: 1})
		}
		m.settle()
		if st, left := m.senders[1][0].Status(m.time), m.hit(1, 0).Remaining; st.InSync || !st.NoRoom || left != 59 {
			t.Errorf("status %+v, remaining %d; want no room and 59", st, left)
		}
	})
}

func TestHitsThatCannotBeSharedSaySo(t *testing.T) {
	for name, c := range map[string]struct {
		mode   bucket.FailMode
		intent bucket.Intent
	}{
		"check":                   {mode: bucket.FailOpen},
		"check that fails closed": {mode: bucket.FailClosed},
		"report":                  {bucket.FailOpen, bucket.Report},
	} {
		t.Run(name, func(t *testing.T) {
			rule := globalRule(bucket.TokenBucket, 100, long)
			rule.FailMode = c.mode
			m := newMesh(t, rule)
			m.replace(0, 64<<10)
			charge := func(region, key int, hits int64, intent bucket.Intent) bucket.Status {
				return m.charge(m.stores[region], bucket.Charge{Hash: bucket.Hash{Hi: uint64(key) << 16}, Rule: rule, Hits: hits, Intent: intent})
			}
			var got [1000]bucket.Status
			for key := range got { // these fill region 0 with buckets that have no total of its own yet
				charge(1, key, 1, 0)
			}
			m.settle()
			for key := range got {
				got[key] = charge(0, key, 10, c.intent)
			}
			m.settle()
			for key, st := range got {
				here, there := charge(0, key, 0, 0).Remaining, charge(1, key, 0, 0).Remaining
				shared := there == 89
				if shared != (st.Degraded == 0) || !shared && c.mode == bucket.FailClosed && (st.Allowed || here == 89) {
					t.Fatalf("key %d: got %+v, and then %d left here and %d in another region", key, st, here, there)
				}
			}
		})
	}
}

func TestHealedHitsThatCannotBeSharedCountAsDropped(t *testing.T) {
	m := newMesh(t, globalRule(bucket.TokenBucket, 100, long))
	m.replace(0, 64<<10)
	chunk := &bucket.Chunk{Number: 1}
	for i := range uint64(1000) {
		tally := bucket.Tally{Hash: bucket.Hash{Hi: i << 16}, Rule: m.rule}
		tally.Cells = []limit.Cell{{At: m.time.Now, Val: 10}}
		m.charge(m.stores[1], bucket.Charge{Hash: tally.Hash, Rule: m.rule, Hits: 1})
		chunk.Tallies = append(chunk.Tallies, tally)
	}
	m.settle()
	dropped, err := m.stores[0].Heal(m.time.Now, "n2", m.time.Now, chunk)
	m.settle()
	missing := 0
	for _, tally := range chunk.Tallies {
		if m.charge(m.stores[1], bucket.Charge{Hash: tally.Hash, Rule: m.rule}).Remaining != 89 {
			missing++
		}
	}
	if err != nil || dropped != missing || missing == 0 {
		t.Errorf("%d tallies dropped, error %v; another region lacks %d", dropped, err, missing)
	}
}

func TestRegionCannotReachRegionalBuckets(t *testing.T) {
	eachAlgorithm(t, func(t *testing.T, m *mesh) {
		own := bucket.Charge{Hash: bucket.Hash{Hi: 50}, Rule: &bucket.Rule{Limit: m.rule.Limit, Hash: bucket.Hash{Hi: 99, Lo: 2}}, Hits: 1}
		m.charge(m.stores[1], own)
		sameName := bucket.Charge{Hash: own.Bucket().Xor(m.rule.Hash), Rule: m.rule, Hits: 50}
		m.charge(m.stores[0], sameName)
		m.tick()
		m.stores[1].Reset(m.time.Now, &sameName)
		if got := m.charge(m.stores[1], own).Remaining; got != 98 {
			t.Errorf("remaining %d, want 98", got)
		}
	})
}

func TestWarmGlobalCheckAllocatesNothing(t *testing.T) {
	eachAlgorithm(t, func(t *testing.T, m *mesh) {
		charges, statuses := []bucket.Charge{{Hash: key, Rule: m.rule, Hits: 1}}, make([]bucket.Status, 1)
		if n := testing.AllocsPerRun(30, func() { m.stores[0].Take(m.time.Now, charges, statuses) }); n != 0 {
			t.Errorf("%v allocations", n)
		}
	})
}

// No frame makes a store panic, or leaves it with buckets that its replica cannot read.
func FuzzTake(f *testing.F) {
	for a := bucket.TokenBucket; a <= bucket.SlidingLog; a++ {
		m := newMesh(f, globalRule(a, 100, time.Minute))
		m.hit(0, 3)
		frame := m.frame(0, 1)
		states := frame.GetUpdates()[0].GetStates()
		f.Add(uint8(a-1), frame.GetLimits()[0], states, start)
		f.Add(uint8(a), frame.GetLimits()[0], states[:len(states)-1], start)
	}
	f.Fuzz(func(t *testing.T, algorithm uint8, numbers, states []byte, at int64) {
		m := &mesh{t: t, time: Time{Now: start}, rule: globalRule(bucket.Algorithm(algorithm%5+1), 100, time.Minute)}
		m.replace(1, 1<<20)
		frame := &weirv1.RegionFrame{
			Region: "eu", Limits: [][]byte{numbers}, Updates: []*weirv1.RegionUpdate{{Series: 1, TimeNanos: at, States: states}},
		}
		if _, err := Take(m.stores[1], start, frame); err != nil && !errors.Is(err, bucket.ErrMalformed) {
			t.Fatal(err)
		}
		if s := m.hit(1, 1); s.Remaining < 0 || s.Remaining > 99 {
			t.Errorf("status %+v", s)
		}
		m.copyOf(1)
	})
}
