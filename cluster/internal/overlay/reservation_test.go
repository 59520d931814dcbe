package overlay_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/overlay"
)

// A node admits a reservation of 400 without the owner. The owner meets its cancel, its settlement for 30 and the node's
// deliveries in any order, and the bucket and the ledger must agree in the end.
func TestAReservationWithoutTheOwnerEndsOnce(t *testing.T) {
	const id = 77
	noon := time.Date(2027, 1, 31, 12, 0, 0, 0, time.UTC)
	for events, want := range map[string]struct{ used, unsettled int64 }{
		"deliver":                         {400, 400},
		"deliver cancel cancel":           {0, 0},
		"cancel deliver cancel":           {0, 0},
		"deliver cancel settle":           {0, 0},
		"deliver settle cancel settle":    {30, 0},
		"settle deliver cancel settle":    {30, 0},
		"settle cancel deliver":           {30, 0},
		"withdraw deliver cancel":         {0, 0},
		"deliverDue withdraw cancel":      {0, 0},
		"deliverDue cancel":               {0, 0},
		"deliverDue cancel withdraw":      {0, 0},
		"deliver wait settle wait settle": {30, 0},
		"wait settle deliver":             {30, 0},
	} {
		t.Run(events, func(t *testing.T) {
			now, owner, o := noon.UnixNano(), newStore(), overlay.New(newStore(), 1<<20)
			r := &bucket.Rule{
				Limit:   bucket.Limit{Algorithm: bucket.FixedWindow, Calendar: bucket.Prepaid, Zone: time.UTC, Count: 1000},
				Version: 1, Meter: bucket.Meter{Days: 62, Months: 13},
			}
			charge := func(intent bucket.Intent, hits int64, extra bucket.Extra) *bucket.Charge {
				return &bucket.Charge{Rule: r, Intent: intent, Hits: hits, Day: bucket.DayOf(noon), Extra: &extra}
			}
			take(owner, now, charge(bucket.Ask, 100, bucket.Extra{}))
			var status bucket.Status
			reserve := charge(bucket.Ask, 400, bucket.Extra{Reservation: id, Deferred: true})
			o.Charge(&status, now, reserve, 1000, true)
			o.Hold(now, reserve)
			o.Defer(now, reserve, 400, 0)
			o.DeferReservation(reserve, 400, true)
			var chunks int64
			heal := func(tallies []bucket.Tally) {
				chunks++
				if _, err := owner.Heal(now, "node", now, &bucket.Chunk{Number: chunks, Tallies: tallies}); err != nil {
					t.Fatal(err)
				}
			}
			for event := range strings.FieldsSeq(events + " deliver") {
				switch event {
				case "wait":
					now += int64(time.Hour)
				case "deliver":
					heal(o.Close(now, 0))
				case "deliverDue": // the hits are held back, and their booking is not
					heal(o.CloseDue(now, 0))
				case "withdraw":
					o.DeferReservation(reserve, -400, o.Refund(now, reserve, status.Receipt))
					o.Defer(now, reserve, -400, 0)
				case "cancel":
					take(owner, now, charge(bucket.Return, 0, bucket.Extra{Once: id, Reservation: id}))
				case "settle":
					settlement := bucket.Extra{Once: 5, Reservation: id, Issued: noon.UnixNano(), OnShare: true, Deferred: true}
					owner.Refund(now, charge(bucket.Ask, 370, settlement), 0)
				}
			}
			if used := 1000 - take(owner, now, &bucket.Charge{Rule: r}).Remaining - 100; used != want.used {
				t.Errorf("the bucket counts %d, want %d", used, want.used)
			}
			rows, _, _ := owner.Ledger(now, 0, bucket.LedgerQuery{To: bucket.MaxDay, Match: func(string) bool { return true }})
			if len(rows) != 1 || rows[0].Used-100 != want.used || rows[0].Unsettled != want.unsettled {
				t.Errorf("the ledger has %+v, want 100 and %+v", rows, want)
			}
		})
	}
}

// A node admits reservations without the owner, and all are cancelled after their delivery.
func TestCancelsAfterACrowdedOverlay(t *testing.T) {
	const memory = 117_600 // half of it holds 184 reservations
	r := ruleOf(bucket.FixedWindow, 10_000, time.Hour)
	r.Meter = bucket.Meter{Days: 62, Months: 13}
	day := bucket.DayOf(time.Unix(0, noon))
	for _, tt := range []struct {
		name                    string
		otherKeys, reservations uint64
		billed                  int64
	}{
		{"other keys fill more than half of the memory", 300, 100, 0},
		{"reservations leave half of the memory to bookings", 0, 1000, 1000 - 184},
	} {
		t.Run(tt.name, func(t *testing.T) {
			o := overlay.New(newStore(), memory)
			for key := range tt.otherKeys {
				onRight(o, noon, &bucket.Charge{Hash: bucket.Hash{Hi: key + 1}, Rule: r, Hits: 1}, 20)
			}
			for outage := range 3 { // a delivery frees the memory of its reservations
				owner := newStore()
				take(owner, noon, &bucket.Charge{Rule: r, Hits: 1, Day: day})
				for id := range tt.reservations {
					c := &bucket.Charge{Rule: r, Hits: 1, Day: day, Extra: &bucket.Extra{Reservation: id + 1, Deferred: true}}
					o.Defer(noon, c, 1, 0)
					o.DeferReservation(c, 1, false)
				}
				for chunk := int64(1); o.Usage().Unsent > 0; chunk++ {
					if _, err := owner.Heal(noon, "node", noon, &bucket.Chunk{Number: chunk, Tallies: o.Close(noon, 0)}); err != nil {
						t.Fatal(err)
					}
				}
				for id := range tt.reservations {
					cancel := &bucket.Extra{Once: id + 1, Reservation: id + 1}
					take(owner, noon, &bucket.Charge{Rule: r, Intent: bucket.Return, Day: day, Extra: cancel})
				}
				rows, _, _ := owner.Ledger(noon, 0, bucket.LedgerQuery{To: bucket.MaxDay, Match: func(string) bool { return true }})
				if len(rows) != 1 || rows[0].Used != 1+tt.billed || !rows[0].Degraded {
					t.Errorf("outage %d: the ledger has %+v, want a degraded row with %d hits", outage, rows, 1+tt.billed)
				}
			}
		})
	}
}

// A node has no room to record a reservation, and then withdraws it. The owner has admitted its retry.
func TestTheWithdrawalOfAnUnrecordedReservationLeavesItsRetryOpen(t *testing.T) {
	noon := time.Date(2027, 1, 31, 12, 0, 0, 0, time.UTC)
	r := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 1000, Period: time.Hour}, Version: 1}
	r.Meter.Days = 30
	reserve := func(key, id uint64) *bucket.Charge {
		opens := &bucket.Extra{Reservation: id, Deferred: true}
		return &bucket.Charge{Hash: bucket.Hash{Lo: key}, Rule: r, Hits: 400, Day: bucket.DayOf(noon), Extra: opens}
	}
	o, owner, now := overlay.New(newStore(), 100_000), newStore(), noon.UnixNano()
	for id := range uint64(1000) { // those of another partition take all the room for reservations
		o.DeferReservation(reserve(1, id+1), 400, false)
	}
	c := reserve(0, 77)
	o.DeferReservation(c, 400, false)
	o.DeferReservation(c, -400, false)
	take(owner, now, c)
	if _, err := owner.Heal(now, "node", now, &bucket.Chunk{Number: 1, Tallies: o.Close(now, 0)}); err != nil {
		t.Fatal(err)
	}
	rows, _, _ := owner.Ledger(now, 0, bucket.LedgerQuery{To: bucket.MaxDay, Match: func(string) bool { return true }})
	if len(rows) != 1 || rows[0].Unsettled != 400 {
		t.Errorf("the ledger has %+v, want 400 unsettled", rows)
	}
}
