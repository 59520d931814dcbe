package bucket

import (
	"slices"
	"testing"

	"github.com/weir-io/weir/bucket/limit"
)

// The owner takes a reservation of 30, and its answer is lost. Another node then admits it too. That node's hits and its
// booking, the end of the reservation, and the undo of the first take arrive in any order. After a crash there is no undo.
func TestAReservationThatWasTakenTwiceCountsOnce(t *testing.T) {
	var permute func(done, left []string, want int64)
	permute = func(done, left []string, want int64) {
		for i, step := range left {
			permute(append(slices.Clip(done), step), slices.Concat(left[:i], left[i+1:]), want)
		}
		if len(left) > 0 {
			return
		}
		if counted, billed := playRetake(t, done); counted != want || billed != want {
			t.Errorf("%v: %d are counted and %d billed, want %d", done, counted, billed, want)
		}
	}
	for end, want := range map[string]int64{"no end": 30, "cancel": 0, "settle for 10": 10, "settle for 35": 35} {
		permute(nil, []string{"hits", "booking", end}, want)
		permute(nil, []string{"hits", "booking", end, "undo"}, want)
	}
}

func playRetake(t *testing.T, steps []string) (counted, billed int64) {
	const id, earlier = 5, 30
	b := newBooks(t)
	b.do(Ask, earlier, nil)
	opens := Extra{Reservation: id, Deferred: true}
	settles := Extra{Once: 9, Reservation: id, Issued: b.now, OnShare: true, Deferred: true}
	c, taken := b.chargeOf(Ask, 30, &opens), b.do(Ask, 30, &opens)
	for i, step := range steps {
		deliver := func(tallies ...Tally) {
			if _, err := b.Heal(b.now, "a", b.now, &Chunk{Number: int64(i + 1), Tallies: tallies}); err != nil {
				t.Fatal(err)
			}
		}
		switch step {
		case "hits":
			deliver(Tally{Hash: c.Hash, Rule: b.rule, Tally: limit.Tally{Cells: []limit.Cell{{At: b.now, Val: 30}}}})
		case "booking":
			deliver(Tally{Hash: c.Hash, Rule: b.rule, Deferred: &Deferred{Day: c.Day, Used: 30}},
				Tally{Hash: c.Hash, Rule: b.rule, Base: 1, Deferred: &Deferred{Day: c.Day, Used: 30, Extra: opens}})
		case "undo":
			b.Refund(b.now, c, taken.Receipt)
		case "cancel":
			b.do(Return, 0, &Extra{Once: id, Reservation: id})
		case "settle for 10":
			b.Refund(b.now, b.chargeOf(Ask, 20, &settles), 0)
		case "settle for 35":
			b.do(Report, 5, &settles)
		}
	}
	entries, _ := b.read(false)
	for _, e := range entries {
		billed += e.Used
	}
	return b.rule.Limit.Count - b.do(Ask, 0, nil).Remaining - earlier, billed - earlier
}
