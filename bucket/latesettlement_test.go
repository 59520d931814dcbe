package bucket

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// A lostReservation is a key whose owner has counted 73 hits and was lost. 50 of them are an estimate, of which a
// settlement gives back 30.
type lostReservation struct {
	former, replica, owner *testBooks
	// early is a copy from before the reservation, and open is one from just after it.
	early, open *Store
	// base is the copy that the owner has merged last.
	base       *Store
	settlement *Charge
	receipt    Receipt
}

func newLostReservation(t *testing.T, edit func(*Rule)) *lostReservation {
	former := newBooks(t)
	edit(former.rule)
	former.named().do(Ask, 9, nil)
	l := &lostReservation{former: former, replica: former.successor(), early: former.successor().Store}
	former.do(Ask, 13, nil)
	l.receipt = former.do(Ask, 50, &Extra{Reservation: 5}).Receipt
	l.settlement = former.chargeOf(Ask, 30, &Extra{Once: 9, Reservation: 5, Issued: former.now})
	l.open = former.successor().Store
	l.owner = former
	return l
}

func (l *lostReservation) merge(from *Store, provisional int64) {
	l.owner.mergeCopy(Merge{From: from, Base: l.base, Provisional: provisional})
	l.base = from
	l.owner.successor() // fails the test if a replica cannot read the records
}

// playAll plays a list of steps, and then merges the former owner's copy.
func (l *lostReservation) playAll(steps string) {
	for step := range strings.SplitSeq(steps, ", ") {
		l.play(step)
	}
	l.merge(l.former.Store, 0)
}

func (l *lostReservation) play(step string) {
	b := l.owner
	b.now += int64(time.Second)
	switch step {
	case "loss":
		l.owner = b.coldForHours()
		l.owner.rule = b.rule
	case "takeover with the early copy":
		l.owner, l.base = l.replica, l.early
		l.owner.now, l.owner.rule = b.now, b.rule
		l.owner.TakeOverLedger(0, b.now)
	case "next month":
		b.now += int64(12 * time.Hour)
	case "reset":
		b.Reset(b.now, b.chargeOf(Ask, 0, nil))
	case "settle":
		b.Refund(b.now, l.settlement, l.receipt)
	case "cancel":
		b.do(Return, 0, &Extra{Once: 5, Reservation: 5})
	case "report 5":
		b.do(Report, 5, nil)
	case "early copy":
		l.merge(l.early, l.former.now)
	case "early copy as the newest":
		l.merge(l.early, 0)
	case "open copy":
		l.merge(l.open, l.former.now)
	case "open copy as the newest":
		l.merge(l.open, 0)
	default:
		b.t.Fatalf("there is no step %q", step)
	}
}

func TestSettlementAroundALossCountsOnce(t *testing.T) {
	for steps, want := range map[string]int64{
		"loss, settle":                                                      43,
		"loss, report 5, settle":                                            48,
		"loss, report 5, settle, early copy":                                48,
		"loss, settle, early copy as the newest":                            43,
		"takeover with the early copy, cancel":                              23,
		"settle, report 5, loss, report 5, settle, open copy as the newest": 53,
		"settle, report 5, loss, open copy, report 5":                       53,
		"settle, loss, report 5, settle":                                    48,
		"settle, loss, report 5, settle, open copy":                         48,
		"settle, loss, open copy, report 5":                                 48,
		"settle, loss, open copy, report 5, settle":                         48,
		"settle, loss, open copy as the newest, report 5":                   48,
		"cancel, loss, open copy, report 5":                                 28,
	} {
		for _, start := range []ColdStart{ColdFresh, ColdHalf, ColdEmpty} {
			for _, prepaid := range []bool{false, true} {
				l := newLostReservation(t, func(r *Rule) {
					r.ColdStart = start
					if prepaid {
						r.Limit.Calendar, r.Terms.Known = Prepaid, true
					}
				})
				l.playAll(steps)
				l.owner.wantCounted(fmt.Sprintf("%s (cold start %v, prepaid %t)", steps, start, prepaid), want, 0)
			}
		}
	}
}

func TestEstimateThatTheFormerOwnerHasResetFreesNoOtherHits(t *testing.T) {
	for _, steps := range []string{
		"reset, loss, report 5, settle, early copy as the newest",
		"reset, takeover with the early copy, report 5, cancel",
	} {
		l := newLostReservation(t, func(*Rule) {})
		l.playAll(steps)
		if left := l.owner.do(Ask, 0, nil).Remaining; left != 95 {
			t.Errorf("after %s: %d hits are left, want 95", steps, left)
		}
	}
}

// The node that issues a reservation may have a clock that is behind the new owner's.
func TestReservationOfAColdPartitionIsSettledAtOnce(t *testing.T) {
	former := newBooks(t)
	b := former.coldForHours().named()
	taken := b.do(Ask, 50, &Extra{Reservation: 5})
	b.Refund(b.now, b.chargeOf(Ask, 30, &Extra{Once: 9, Reservation: 5, Issued: former.now}), taken.Receipt)
	b.wantCounted("the settlement", 21, 0)
}

func TestRepeatedSettlementAddsNothingToTheNextMonth(t *testing.T) {
	l := newLostReservation(t, func(*Rule) {})
	l.playAll("settle, report 5, loss, settle, open copy as the newest, next month, report 5")
	if left := l.owner.do(Ask, 0, nil).Remaining; left != 95 {
		t.Errorf("%d hits are left, want 95", left)
	}
}

func TestRepeatedCancelCountsOnceWithThreeCopies(t *testing.T) {
	l := newLostReservation(t, func(*Rule) {})
	l.playAll("cancel, loss, report 5, cancel, early copy as the newest, open copy as the newest")
	l.owner.wantCounted("the last copy", 28, 0)
}

func TestLowerCopyBringsItsRefunds(t *testing.T) {
	l := newLostReservation(t, func(*Rule) {})
	l.former.do(Return, 20, nil)
	l.playAll("cancel, loss, open copy, report 5")
	if left := l.owner.do(Ask, 0, nil).Remaining; left != 92 {
		t.Errorf("%d hits are left, want 92", left)
	}
}

func TestLowerCopyThatHasLostCountsFreesNothing(t *testing.T) {
	former := newBooks(t)
	former.do(Ask, 10, nil)
	behind := former.successor()
	former.do(Ask, 30, nil)
	base, live := former.successor(), former.successor()
	behind.SetHeader(0, Header{Time: behind.now, ColdSince: behind.now})
	behind.do(Ask, 1, nil)
	live.do(Ask, 5, nil)
	live.merge(Merge{From: behind.Store, Base: base.Store})
	if left := live.do(Ask, 0, nil).Remaining; left != 55 {
		t.Errorf("%d hits are left, want 55", left)
	}
}
