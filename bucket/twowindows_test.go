package bucket_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
)

var thousandAnHour = bucket.Limit{Algorithm: bucket.SlidingWindow, Count: 1000, Period: time.Hour}

func minute(n int64) int64 { return at + n*int64(time.Minute) }

// remaining returns what a store has left of thousandAnHour.
func remaining(s *bucket.Store, now int64) int64 {
	status := make([]bucket.Status, 1)
	s.Peek(now, charge(thousandAnHour, 0), status)
	return status[0].Remaining
}

// takeAt takes hits of thousandAnHour, which must fit, and returns their receipt.
func takeAt(t *testing.T, s *bucket.Store, now, hits int64) bucket.Receipt {
	t.Helper()
	status := make([]bucket.Status, 1)
	if !serving(s.Take(now, charge(thousandAnHour, hits), status)) {
		t.Fatalf("%d hits at %v were denied: %+v", hits, time.Duration(now-at), status[0])
	}
	return status[0].Receipt
}

func TestAChangeOfFormKeepsWhatRemains(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, status, now := newStore(), make([]bucket.Status, 1), at
		s.SetTwoWindows(true)
		for range 30 {
			now += rapid.Int64Range(0, int64(20*time.Minute)).Draw(t, "wait")
			s.Take(now, charge(thousandAnHour, rapid.Int64Range(0, 300).Draw(t, "hits")), status)
			before := remaining(s, now)
			if rapid.Bool().Draw(t, "change") {
				s.SetTwoWindows(!s.TwoWindows())
			}
			// Two windows count no more than the limit in one window. That can be less than a log has left of it.
			if after := remaining(s, now); after < before || (after > before && !s.TwoWindows()) {
				t.Fatalf("%d remained, and %d do with two windows = %t", before, after, s.TwoWindows())
			}
		}
		if got := remaining(s, now+int64(time.Hour)); got != 1000 {
			t.Fatalf("%d remain an hour after the last hit", got)
		}
		if err := s.Audit(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestASteadyCallerPassesThroughAnUpgrade(t *testing.T) {
	for upgrade := int64(65); upgrade < 125; upgrade += 10 {
		s := newStore()
		for now := at; now < minute(240); now += int64(time.Hour) / 970 {
			s.SetTwoWindows(now < minute(upgrade))
			takeAt(t, s, now, 1)
		}
	}
}

func TestReservationsSettleInTheOtherForm(t *testing.T) {
	for _, tt := range []struct {
		name              string
		twoWindows        bool
		reserved, settled int64 // minutes
	}{
		{"upgrade in the same window", true, 10, 30},
		{"upgrade in the next window", true, 50, 62},
		{"downgrade in the same window", false, 10, 30},
		{"downgrade in the next window", false, 50, 62},
	} {
		s := newStore()
		s.SetTwoWindows(tt.twoWindows)
		receipt := takeAt(t, s, minute(tt.reserved), 600)
		s.SetTwoWindows(!tt.twoWindows)
		takeAt(t, s, minute(tt.settled), 100)
		cancel := charge(thousandAnHour, 600)[0]
		cancel.Extra = &bucket.Extra{Once: 1, Issued: minute(tt.reserved)}
		s.Refund(minute(tt.settled), &cancel, receipt)
		// Two windows forget a share of the window before, and so does a refund to it.
		if got := remaining(s, minute(tt.settled)); got < 880 || got > 920 {
			t.Errorf("%s: %d remain, want about 900", tt.name, got)
		}
	}
}

// A node of the previous release has come back, and gets a partition that has logs.
func TestLogsAreCopiedAsTwoWindows(t *testing.T) {
	from, to, now := newStore(), newStore(), minute(70)
	takeAt(t, from, minute(20), 300)
	takeAt(t, from, minute(65), 200)
	from.SetTwoWindows(true)
	to.SetTwoWindows(true)
	partition := charge(thousandAnHour, 0)[0].Hash.Partition()
	copyRow(t, from, to, now, partition)
	_, sent := from.Digest(partition, now)
	got := remaining(to, now)
	if _, received := to.Digest(partition, now); got != 500 || received != sent {
		t.Errorf("%d remain, want 500; the digests are %x and %x", got, sent, received)
	}
}

// A region sends two windows until it has heard that the other reads logs. It then sends those states again.
func TestRegionsSendLogsOnceBothReadThem(t *testing.T) {
	c := charge(thousandAnHour, 0)
	c[0].Rule.Global = true
	regions, partition := [2]*bucket.Store{newStore(), newStore()}, c[0].Hash.Partition()
	var numbers [2]uint64
	for i, s := range regions {
		s.SetRegions([]bucket.RegionID{bucket.RegionID(1 - i)}, map[bucket.Hash]*bucket.Rule{c[0].Rule.Hash: c[0].Rule})
		s.SendToRegion(at, partition, bucket.RegionID(1-i), true)
	}
	// send reports whether the previous release could read the update.
	send := func(from int, now int64) (readable bool) {
		var w bucket.UpdateWriter
		u := bucket.Update{Partition: partition, Series: 1, Number: numbers[from]}
		numbers[from]++
		regions[from].ReadUpdate(now, bucket.RegionID(1-from), &w, &u)
		refused, err := regions[1-from].TakeUpdates(now, bucket.RegionID(from), w.Limits, []bucket.Update{u})
		if err != nil || len(refused) > 0 {
			t.Fatalf("refused %v: %v", refused, err)
		}
		for _, limit := range w.Limits {
			if _, err := bucket.ReadRule(limit); err != nil {
				return false
			}
		}
		return true
	}
	take := func(region int, now, hits int64) int64 {
		status := make([]bucket.Status, 1)
		c[0].Hits = hits
		regions[region].Take(now, c, status)
		return status[0].Remaining
	}

	regions[1].SetTwoWindows(true)
	take(0, minute(50), 600)
	take(1, minute(50), 100)
	if !send(1, minute(50)) || !send(0, minute(50)) {
		t.Fatal("a log was sent in a mix of releases")
	}
	if here, there := take(0, minute(50), 0), take(1, minute(50), 0); here != 300 || there != 300 {
		t.Errorf("%d and %d remain, want 300", here, there)
	}
	regions[1].SetTwoWindows(false)
	if send(1, minute(51)); send(0, minute(51)) {
		t.Error("the log was not sent again")
	}
	if got := take(1, minute(109), 0); got > 400 {
		t.Errorf("%d remain 59 minutes after 600 hits in the other region", got)
	}
}
