package bucket

import (
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/slow"
)

// attempt returns a charge of 10 hits of check 5.
func (b *testBooks) attempt(intent Intent, age time.Duration, extra *Extra) []Charge {
	c := b.chargeOf(intent, 10, extra)
	c.CheckID, c.CheckAge = 5, age
	return []Charge{*c}
}

func TestAttemptsOfACheckCountOnce(t *testing.T) {
	for _, tt := range []struct {
		steps  string
		used   int64
		marked bool
	}{
		{"first repeat", 10, false},
		{"repeat first", 10, false},
		{"first repeat report report", 10, false},
		{"report first repeat", 10, false},
		{"first undo", 0, false},
		{"first undo repeat", 10, false},
		{"first undo report", 10, false},
		{"first repeat undo", 10, false},
		{"first report undo", 10, false},
		{"first repeat undo undo", 0, false},
		{"first move repeat", 20, true},
		{"first move report", 20, true},
		{"first flood repeat", 20, true},
		{"move first", 10, false},
		{"flood first", 10, false},
	} {
		b := newBooks(t).named()
		b.TendLedger(b.now, true)
		b.now += int64(time.Minute)
		var status [1]Status
		var receipt Receipt
		for step := range strings.FieldsSeq(tt.steps) {
			switch step {
			case "first":
				b.Take(b.now, b.attempt(Ask, 0, nil), status[:])
				receipt = status[0].Receipt
			case "repeat":
				b.Take(b.now, b.attempt(Ask, time.Second, nil), status[:])
			case "report":
				b.Take(b.now, b.attempt(Report, time.Second, &Extra{Once: 1, Age: time.Second}), status[:])
			case "undo":
				b.Refund(b.now, &b.attempt(Ask, 0, nil)[0], receipt)
			case "move":
				b = b.successor()
			case "flood":
				other := &Rule{Limit: Limit{Algorithm: FixedWindow, Count: 1 << 20, Period: time.Hour}, Version: 1}
				for id := range uint64(5000) {
					b.Take(b.now, []Charge{{Hash: Hash{Lo: 1}, Rule: other, Hits: 1, CheckID: id + 1}}, status[:])
				}
			}
		}
		entries, _ := b.read(true)
		used, left := entries[0].Used-1, b.do(Ask, 0, nil).Remaining
		if used != tt.used || left != 99-tt.used || entries[0].Degraded != tt.marked {
			t.Errorf("%s: %d used, %d left, marked %v; want %d used, marked %v", tt.steps, used, left, entries[0].Degraded, tt.used, tt.marked)
		}
	}
}

// The node that was asked first may fail before it sends the key's name. The row would then have no payer.
func TestEveryRepeatAsksForAMissingName(t *testing.T) {
	calls := map[string]func(*testBooks) []Charge{
		"check":        func(b *testBooks) []Charge { return b.attempt(Ask, time.Second, nil) },
		"late report":  func(b *testBooks) []Charge { return b.attempt(Report, time.Second, &Extra{Once: 1, Age: time.Second}) },
		"keyed report": func(b *testBooks) []Charge { return []Charge{*b.chargeOf(Report, 10, &Extra{Once: 1})} },
		"reservation":  func(b *testBooks) []Charge { return []Charge{*b.chargeOf(Ask, 10, &Extra{Reservation: 3})} },
	}
	for first := range calls {
		for second := range calls {
			for _, named := range []bool{false, true} {
				b := newBooks(t)
				var status [1]Status
				b.Take(b.now, calls[first](b), status[:])
				if named {
					b.do(Report, 0, &Extra{Name: "acme"})
				}
				b.Take(b.now, calls[second](b), status[:])
				if status[0].Unnamed == named {
					t.Errorf("%s, then %s: the name is asked for: %v, want %v", first, second, named, !named)
				}
			}
		}
	}
}

// A repeat adds no hits, so it must neither bring back a name that was erased, nor name a key without a row.
func TestARepeatAsksForNoOtherName(t *testing.T) {
	for day := range 100 { // a counter holds several days or months
		for _, tt := range []struct {
			intent Intent
			name   string
			asks   bool
		}{{Report, "", true}, {Report, "erased", false}, {Return, "", false}} {
			b := newBooks(t)
			b.now += int64(day) * int64(24*time.Hour)
			b.do(tt.intent, 10, &Extra{Once: 1})
			b.do(Report, 0, &Extra{Name: tt.name})
			b.now += int64(24*time.Hour - time.Minute)
			if got := b.do(tt.intent, 10, &Extra{Once: 1}).Unnamed; got != tt.asks {
				t.Fatalf("day %d, %+v: the name is asked for: %v", day, tt, got)
			}
		}
	}
}

// An attempt without a digest has come through a node of release v0.7.0.
func TestAttemptsWithAndWithoutDigests(t *testing.T) {
	type attempt struct {
		digest uint32
		hits   int64
	}
	for _, tt := range []struct {
		attempts []attempt
		used     int64
		marked   bool
	}{
		{[]attempt{{0, 1}, {7, 1}, {0, 1}}, 1, false},
		{[]attempt{{7, 1}, {0, 1}, {7, 1}}, 1, false},
		{[]attempt{{0, 1}, {7, 1}, {8, 1}}, 2, false},
		{[]attempt{{7, 1}, {8, 20}, {0, 20}, {0, 1}}, 21, false},
		{[]attempt{{7, 1}, {7, 20}}, 1, false}, // the policy's cost has changed
		{[]attempt{{0, 1}, {7, 20}}, 21, true},
		{[]attempt{{7, 1}, {0, 20}}, 21, true},
		{[]attempt{{0, 1}, {0, 20}}, 21, true},
		{[]attempt{{1, 1}, {2, 1}, {3, 1}, {4, 1}, {5, 1}, {6, 1}, {7, 1}, {1, 1}}, 7, false},
		{[]attempt{{1, 1}, {2, 1}, {3, 1}, {4, 1}, {5, 1}, {6, 1}, {7, 1}, {8, 1}, {1, 1}}, 9, true},
	} {
		for reports := range 1 << min(len(tt.attempts), slow.Size(4, len(tt.attempts))) { // each bit makes one attempt a late report
			b := newBooks(t).named()
			b.TendLedger(b.now, true)
			b.now += int64(time.Minute)
			for i, a := range tt.attempts {
				c := b.attempt(Ask, time.Duration(i)*time.Second, nil)
				if reports>>i&1 == 1 {
					c = b.attempt(Report, time.Second, &Extra{Once: uint64(i + 1), Age: time.Second})
				}
				c[0].CheckDigest, c[0].Hits = a.digest, a.hits
				b.Take(b.now, c, make([]Status, 1))
			}
			entries, _ := b.read(true)
			if used, marked := entries[0].Used-1, entries[0].Degraded; used != tt.used || marked != tt.marked {
				t.Fatalf("%v, reports %b: %d used, marked %v; want %d, %v", tt.attempts, reports, used, marked, tt.used, tt.marked)
			}
		}
	}
}

func TestRepeatGetsTheSameTurn(t *testing.T) {
	b := newBooks(t)
	b.rule = &Rule{Limit: Limit{Algorithm: TokenBucket, Count: 10, Period: time.Minute, Burst: 10}, Version: 1}
	b.Take(b.now, []Charge{*b.chargeOf(Ask, 10, nil)}, make([]Status, 1))
	var first, repeat [1]Status
	b.Take(b.now, b.attempt(Ask, 0, &Extra{MaxWait: time.Hour}), first[:])
	b.Take(b.now+int64(time.Second), b.attempt(Ask, time.Second, &Extra{MaxWait: time.Hour}), repeat[:])
	if got := repeat[0]; !got.Allowed || got.Wait != 59*time.Second || got.Receipt != first[0].Receipt {
		t.Errorf("got %+v after %+v, want the same turn, in 59 s", got, first[0])
	}
}

func TestCallerThatNeverChangesItsIDIsLimited(t *testing.T) {
	b, allowed := newBooks(t), 0
	for range 100 {
		if ok, _ := b.Take(b.now, b.attempt(Ask, 0, nil), make([]Status, 1)); ok {
			allowed++
		}
	}
	if want := 16 + 9; allowed != want {
		t.Errorf("%d checks were allowed, want %d", allowed, want)
	}
}

func TestCheckWithAnIDAllocatesNothing(t *testing.T) {
	b := newBooks(t)
	b.rule.Limit.Count = 1 << 30
	charges, status := b.attempt(Ask, 0, nil), make([]Status, 1)
	if n := testing.AllocsPerRun(1000, func() {
		charges[0].CheckID++
		b.Take(b.now, charges, status)
	}); n != 0 {
		t.Errorf("%v allocations, want 0", n)
	}
}
