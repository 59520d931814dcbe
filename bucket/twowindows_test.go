package bucket_test

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
)

var thousandAnHour = bucket.Limit{Algorithm: bucket.SlidingWindow, Count: 1000, Period: time.Hour}

func minute(n int64) int64 { return at + n*int64(time.Minute) }

// twoWindows is a bucket as releases up to v0.10.0 write it: the time of its latest hit, the hits in the hour of that time,
// and those in the hour before.
type twoWindows struct{ latest, current, before int64 }

// appendTo appends the name of a charge's bucket, and the state as of now.
func (w twoWindows) appendTo(b []byte, c *bucket.Charge, now int64) []byte {
	b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, c.Bucket().Hi), c.Bucket().Lo)
	b = append(b, 0) // the generation
	for _, n := range []int64{now - w.latest, now - w.latest, w.current, w.before} {
		b = binary.AppendVarint(b, n)
	}
	return b
}

// importInto gives a store the bucket of a charge in a section of its own.
func (w twoWindows) importInto(s *bucket.Store, c *bucket.Charge, now int64) error {
	const sectionFormat, ruleFollows = 1, 1
	rule := bucket.AppendRule(nil, c.Rule)
	body := append(binary.LittleEndian.AppendUint64([]byte{sectionFormat}, uint64(now)), ruleFollows)
	body = w.appendTo(append(binary.AppendUvarint(body, uint64(len(rule))), rule...), c, now)
	s.SetState(c.Hash.Partition(), bucket.Shadow)
	defer s.SetState(c.Hash.Partition(), bucket.Serving)
	return s.Import(c.Hash.Partition(), slices.Concat(binary.LittleEndian.AppendUint32(nil, uint32(len(body))), body))
}

// storeWith returns a store that has read two windows of thousandAnHour.
func storeWith(t fataler, w twoWindows, now int64) *bucket.Store {
	t.Helper()
	s := newStore()
	if err := w.importInto(s, &charge(thousandAnHour, 0)[0], now); err != nil {
		t.Fatalf("import: %v", err)
	}
	return s
}

// remaining returns what a store has left for a charge.
func remaining(s *bucket.Store, now int64, c []bucket.Charge) int64 {
	status := make([]bucket.Status, 1)
	s.Peek(now, c, status)
	return status[0].Remaining
}

// takeAt takes hits of thousandAnHour, which must fit.
func takeAt(t *testing.T, s *bucket.Store, now, hits int64) {
	t.Helper()
	status := make([]bucket.Status, 1)
	if !serving(s.Take(now, charge(thousandAnHour, hits), status)) {
		t.Fatalf("%d hits at %v were denied: %+v", hits, time.Duration(now-at), status[0])
	}
}

func TestTwoWindowsKeepWhatRemains(t *testing.T) {
	for _, tt := range []struct {
		stored    twoWindows
		now, want int64
	}{
		{twoWindows{minute(10), 300, 0}, minute(20), 700},
		{twoWindows{minute(10), 300, 600}, minute(20), 300}, // two thirds of the hour before still count
		{twoWindows{minute(0), 1, 600}, minute(0), 399},
		{twoWindows{minute(50), 600, 900}, minute(80), 600},
		{twoWindows{minute(10), 0, 600}, minute(30), 700}, // its hits were given back
		{twoWindows{minute(10), 5000, 0}, minute(20), 0},
		{twoWindows{minute(10), 900, 900}, minute(70), 1000},
	} {
		if got := remaining(storeWith(t, tt.stored, tt.now), tt.now, charge(thousandAnHour, 0)); got != tt.want {
			t.Errorf("%+v at %v: %d remain, want %d", tt.stored, time.Duration(tt.now-at), got, tt.want)
		}
	}
}

// The log never counts more than it did, ends an hour after the latest hit, and reaches a further store unchanged.
func TestTwoWindowsBecomeAnOrdinaryLog(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		hits, c := rapid.Int64Range(0, 3000), charge(thousandAnHour, 0)
		w := twoWindows{rapid.Int64Range(at, minute(60)).Draw(t, "latest"), hits.Draw(t, "current"), hits.Draw(t, "before")}
		now := w.latest + rapid.Int64Range(0, int64(time.Hour)).Draw(t, "idle")
		s, next, partition := storeWith(t, w, now), newStore(), c[0].Hash.Partition()
		copyRow(t, s, next, now, partition)
		_, sent := s.Digest(partition, now)
		if _, received := next.Digest(partition, now); received != sent {
			t.Fatalf("the digests are %x and %x", sent, received)
		}
		for left := int64(0); now < w.latest+int64(time.Hour); now += int64(time.Minute) {
			before := left
			if left = remaining(s, now, c); left < before {
				t.Fatalf("%d remained, and %d do a minute later", before, left)
			}
		}
		if got := remaining(s, now, c); got != 1000 {
			t.Fatalf("%d remain an hour after the last hit", got)
		}
		if err := s.Audit(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestASteadyCallerPassesThroughAnUpgrade(t *testing.T) {
	const pace = 970 // hits in an hour
	for upgrade := int64(5); upgrade < 60; upgrade += 10 {
		s := storeWith(t, twoWindows{minute(upgrade), pace * upgrade / 60, pace}, minute(upgrade))
		for now := minute(upgrade); now < minute(180); now += int64(time.Hour) / pace {
			takeAt(t, s, now, 1)
		}
	}
}

func TestReservationsOfTwoWindowsSettle(t *testing.T) {
	for _, tt := range []struct{ reserved, settled int64 }{{10, 30}, {50, 62}} { // minutes
		s := storeWith(t, twoWindows{minute(tt.reserved), 600, 0}, minute(tt.settled))
		takeAt(t, s, minute(tt.settled), 100)
		cancel := charge(thousandAnHour, 600)[0]
		cancel.Extra = &bucket.Extra{Once: 1, Issued: minute(tt.reserved)}
		s.Refund(minute(tt.settled), &cancel, bucket.Receipt(at)&(1<<limit.TimeBits-1)) // it names the start of its window
		// Two windows forget a share of the window before, and so does a refund to it.
		if got := remaining(s, minute(tt.settled), charge(thousandAnHour, 0)); got < 880 || got > 920 {
			t.Errorf("%+v: %d remain, want about 900", tt, got)
		}
	}
}

// Two windows need no memory beside their slot, so a store that they have filled could not hold their logs.
func TestAStoreFullOfTwoWindowsOpensWhole(t *testing.T) {
	s, now := bucket.NewStore(bucket.Config{Memory: 4 << 20, Seed: 7}), minute(30)
	chargeOf := func(i uint64) []bucket.Charge {
		c := charge(thousandAnHour, 0)
		c[0].Hash, c[0].Rule.Domain = key(i), 1
		return c
	}
	const keys = 36_000
	for i := range uint64(keys) {
		if err := (twoWindows{now, 400, 800}).importInto(s, &chargeOf(i)[0], now); err != nil {
			t.Fatalf("key %d: %v", i, err)
		}
	}
	for i := range uint64(keys) {
		if got := remaining(s, now, chargeOf(i)); got != 200 {
			t.Fatalf("key %d: %d remain, want 200", i, got)
		}
	}
}

// A region of v0.11.0 sends two windows until it has heard that this one reads logs.
func TestRegionsReadTwoWindows(t *testing.T) {
	c, s, now := charge(thousandAnHour, 0), newStore(), minute(20)
	c[0].Rule.Global = true
	s.SetRegions([]bucket.RegionID{1}, map[bucket.Hash]*bucket.Rule{c[0].Rule.Hash: c[0].Rule})
	const firstLimit = 1
	states := twoWindows{minute(10), 300, 600}.appendTo([]byte{firstLimit}, &c[0], now)
	update := bucket.Update{Partition: c[0].Hash.Partition(), Series: 1, Time: now, States: states}
	if refused, err := s.TakeUpdates(now, 1, [][]byte{bucket.AppendRule(nil, c[0].Rule)}, []bucket.Update{update}); err != nil || len(refused) > 0 {
		t.Fatalf("refused %v: %v", refused, err)
	}
	if got := remaining(s, now, c); got != 300 {
		t.Errorf("%d remain, want 300", got)
	}
}
