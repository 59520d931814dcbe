package bucket

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/billing/losscause"
	"github.com/weir-io/weir/internal/billing/rowname"
)

// named gives the key of the books a name, which makes it a known key.
func (b *testBooks) named() *testBooks {
	b.do(Ask, 1, nil)
	b.do(Report, 0, &Extra{Name: "acme"})
	return b
}

// flood charges invented keys of the books' rule.
func (b *testBooks) flood(keys uint64, hits int64) {
	for i := range keys {
		c := b.chargeOf(Ask, hits, nil)
		c.Hash.Lo = (i + 1) << 20
		b.Take(b.now, []Charge{*c}, make([]Status, 1))
	}
}

func TestDeniedStrangersGetNoRecords(t *testing.T) {
	b := newBooks(t).named()
	b.flood(30_000, 101)
	b.now += dayLength
	b.do(Ask, 2, nil)
	b.do(Ask, 101, nil)
	b.want("a flood that was denied", "1/0 2/1 | 1/0 2/1")
}

func TestAdmittedStrangersLeaveAKnownKeyExact(t *testing.T) {
	b := newBooks(t).named()
	b.flood(30_000, 1)
	b.now += dayLength
	b.do(Ask, 2, nil)
	entries, losses := b.read(true)
	entries = slices.DeleteFunc(entries, func(e LedgerEntry) bool { return e.Name != "acme" })
	if len(entries) != 2 || entries[1].Used != 2 || entries[0].Lost || entries[1].Lost {
		t.Errorf("the known key has %+v, want two exact months", entries)
	}
	if len(losses) == 0 || slices.ContainsFunc(losses, func(l Loss) bool { return !l.Strangers }) {
		t.Errorf("got losses %+v, want only those of strangers", losses)
	}
	all := LedgerQuery{Domain: 10, Monthly: true, To: MaxDay, Match: func(string) bool { return true }}
	if _, losses, _ = b.Ledger(b.now, 0, all); len(losses) > 0 {
		t.Errorf("another domain has losses %+v", losses)
	}
	all.Domain = 9
	b.PurgeLedger(b.now, 0, all, func(own []LedgerEntry) bool { return own[0].Name == "" })
	b.want("a purge of the strangers", "1/0 2/0 | 1/0 2/0")
}

func TestSettlementActsOnceHoweverLate(t *testing.T) {
	b := newBooks(t)
	taken, issued := b.do(Ask, 60, &Extra{Reservation: 5}), b.now
	settlement := b.chargeOf(Ask, 45, &Extra{Once: 1, Reservation: 5, Issued: issued})
	unsettled := func(want int64) {
		t.Helper()
		if entries, _ := b.read(true); entries[0].Unsettled != want || entries[0].Degraded {
			t.Errorf("got %+v, want %d unsettled and no mark", entries[0], want)
		}
	}
	unsettled(60)
	for range 3 { // the record of a call lasts a day
		b.now += 10 * dayLength
		b.Refund(b.now, settlement, taken.Receipt)
		b.want("a late settlement", "15/0 | 15/0")
		unsettled(0)
	}
}

// The owner has no record of a reservation that was made during a failover.
func TestSettlementOfAnUntrackedReservationActsOnce(t *testing.T) {
	b := newBooks(t)
	taken := b.do(Ask, 100, nil)
	settlement := b.chargeOf(Ask, 20, &Extra{Once: 1, Issued: b.now})
	for range 4 {
		b.Refund(b.now, settlement, taken.Receipt)
		b.want("a repeated settlement", "80/0 | 80/0")
		b.now += 10 * dayLength
	}
}

func TestOpenReservationsLeaveRoomForSettlements(t *testing.T) {
	b := newBooks(t)
	taken := b.do(Ask, 20, nil)
	for id, tracked := uint64(2), true; tracked; id++ { // until open reservations have filled their share of the memory
		tracked = b.do(Ask, 0, &Extra{Reservation: id}).Tracked
	}
	settlement := b.chargeOf(Ask, 5, &Extra{Once: 1, Issued: b.now})
	for range 2 {
		b.Refund(b.now, settlement, taken.Receipt)
		if entries, _ := b.read(true); entries[0].Used != 15 {
			t.Errorf("got %+v, want 15 used", entries[0])
		}
		b.now += 2 * dayLength
	}
}

func TestNoCopyOpensASettledReservation(t *testing.T) {
	for _, cold := range []bool{false, true} {
		lost := newBooks(t)
		taken := []Status{lost.do(Ask, 10, &Extra{Reservation: 1}), lost.do(Ask, 20, &Extra{Reservation: 2}), lost.do(Ask, 40, &Extra{Reservation: 3})}
		settle := func(b *testBooks, id uint64) {
			b.Refund(b.now, b.chargeOf(Ask, 1, &Extra{Once: id, Reservation: id, Issued: lost.now}), taken[id-1].Receipt)
		}
		old, live := lost.successor(), lost.successor()
		if cold {
			live.SetHeader(0, Header{Time: live.now, ColdSince: live.now, Gap: 1})
		}
		settle(lost, 1)
		settle(live, 2)
		live.now += int64(time.Minute)
		live.Sweep(live.now, 1<<20)
		if _, err := live.Merge(live.now, 0, Merge{From: lost.successor().Store, Base: old.Store}); err != nil {
			t.Fatal(err)
		}
		if entries, _ := live.read(true); entries[0].Unsettled != 40 || entries[0].Used != 68 {
			t.Errorf("cold %v: got %+v, want 68 used, of which 40 are unsettled", cold, entries[0])
		}
	}
}

func TestReplicaPassesADeletionOnToItsCopy(t *testing.T) {
	stores := []*testBooks{newBooks(t), newBooks(t), newBooks(t)} // an owner, its replica, and the replica's copy
	for i, b := range stores[1:] {
		b.SetState(0, Shadow)
		stores[i].Capture(0, LocalCopy, true)
	}
	b := stores[0]
	passOn := func() {
		for i, to := range stores[1:] {
			changes, _ := stores[i].Changes(b.now, 0, LocalCopy, nil, 1<<20)
			if err := to.Import(0, changes); err != nil {
				t.Fatal(err)
			}
		}
	}
	taken := b.do(Ask, 60, &Extra{Reservation: 5})
	passOn()
	b.Refund(b.now, b.chargeOf(Ask, 45, &Extra{Once: 1, Reservation: 5, Issued: b.now}), taken.Receipt)
	passOn()
	stores[2].SetState(0, Serving)
	if entries, _ := stores[2].read(true); entries[0].Used != 15 || entries[0].Unsettled != 0 {
		t.Errorf("the copy has %+v, want 15 used and none unsettled", entries[0])
	}
}

func TestBookingsBeforeACopyGetItsName(t *testing.T) {
	head := rowname.Head{Policy: "plan", Limit: "tokens"}
	old, b := newBooks(t), newBooks(t)
	old.rule.Series, b.rule.Series = head.Series(), head.Series()
	old.do(Ask, 30, nil)
	old.do(Report, 0, &Extra{Name: string(head.Append(nil))})
	b.now += int64(time.Minute)
	b.SetHeader(0, Header{Time: b.now, ColdSince: b.now})
	b.do(Ask, 101, nil)
	b.do(Report, 5, nil)
	if _, err := b.Replay(b.now, 0, old.Store); err != nil {
		t.Fatal(err)
	}
	b.want("the copy", "30/0 5/1 | 30/0 5/1")
	entries, _ := b.read(true)
	if len(entries) == 0 || slices.ContainsFunc(entries, func(e LedgerEntry) bool { return e.Name == "" }) {
		t.Errorf("got %+v, want a name in each entry", entries)
	}
}

func TestLossEndsWhenTheNextOwnerBegins(t *testing.T) {
	old := newBooks(t)
	old.do(Ask, 1, nil)
	b := old.successor()
	b.SetHeader(0, Header{Time: b.now, ColdSince: b.now}) // it waits an hour for a copy that closes the tenure
	for range 2 {
		b.TendLedger(b.now, true)
		b.now += dayLength
		_, losses := b.read(true)
		if len(losses) < 2 || slices.ContainsFunc(losses, func(l Loss) bool { return l.To > old.now+int64(15*time.Second) }) {
			t.Errorf("got %+v, want losses that end soon after %d", losses, old.now)
		}
	}
}

func TestSettlementMayOvertakeTheHitsOfAShare(t *testing.T) {
	b := newBooks(t)
	b.Refund(b.now, b.chargeOf(Ask, 45, &Extra{Once: 1, OnShare: true, Issued: b.now}), 0)
	hits := Tally{Hash: Hash{Hi: 7}, Rule: b.rule, Tally: limit.Tally{Cells: []limit.Cell{{At: b.now, Val: 60}}}}
	if _, err := b.Heal(b.now, "a", b.now, &Chunk{Number: 1, Tallies: []Tally{hits}}); err != nil {
		t.Fatal(err)
	}
	if got := b.do(Ask, 0, nil).Remaining; got != 85 {
		t.Errorf("%d are left, want 85", got)
	}
}

func TestShareThatIsReachedAnewIsToldAnew(t *testing.T) {
	b := newBooks(t)
	told := func(after string, hits int64, want int) {
		t.Helper()
		b.do(Ask, hits, nil)
		due := b.Notices(b.now, 0, 0)
		if len(due) != want {
			t.Errorf("after %s: got %+v, want %d notices", after, due, want)
		}
		for i := range due {
			b.NoticeSent(0, &due[i], ToldAll)
		}
	}
	told("80 of 100", 80, 1)
	b.Reset(b.now, b.chargeOf(Ask, 0, nil))
	told("a reset", 79, 0)
	told("80 of 100 again", 1, 1)
	b.rule = b.rule.With(Limit{Algorithm: FixedWindow, Count: 1000, Calendar: Month, Zone: time.UTC})
	b.rule.Version++
	told("a higher limit", 1, 0)
	told("800 of 1000", 719, 1)
	told("801 of 1000", 1, 0)
}

func TestOpenNoticeDoesNotHideTheNextOne(t *testing.T) {
	b := newBooks(t)
	b.do(Ask, 80, nil)
	underWay := b.Notices(b.now, 0, 0)
	b.rule = b.rule.With(Limit{Algorithm: FixedWindow, Count: 1000, Calendar: Month, Zone: time.UTC})
	b.rule.Version++
	b.do(Ask, 720, nil)
	b.NoticeSent(0, &underWay[0], ToldAll)
	if due := b.Notices(b.now, 0, 0); len(due) != 1 || due[0].Limit != 1000 {
		t.Errorf("got %+v, want a notice of the raised limit", due)
	}
}

func TestKeyStaysKnownInAnotherUnit(t *testing.T) {
	b := newBooks(t)
	b.rule.Series = 1
	b.SetHeader(0, Header{Time: b.now, ColdSince: b.now}) // while a copy may come, the first account gets no name
	b.named()
	b.now += dayLength
	b.rule = b.rule.With(b.rule.Limit)
	b.rule.Series = 2
	b.do(Ask, 101, nil)
	b.want("a denial in a new unit", "1/0 0/1 | 1/0 0/1")
}

func TestCancelActsOnceInAnyOrder(t *testing.T) {
	for _, tt := range []struct {
		steps      string
		used, left int64
	}{
		{"reserve cancel cancel", 1, 99},
		{"cancel reserve cancel", 1, 99},
		{"reserve cancel settle", 1, 99},
		{"reserve settle cancel", 16, 84},
		{"reserve cancel undo", 1, 99},
		{"reserve undo cancel", 1, 99},
		{"reserve move cancel move settle", 1, 99},
		{"reserve unit cancel", 1, 99},
		{"reserve reset take cancel", 6, 95},
	} {
		b := newBooks(t).named()
		var taken Status
		for step := range strings.FieldsSeq(tt.steps) {
			switch step {
			case "reserve":
				taken = b.do(Ask, 60, &Extra{Reservation: 5})
			case "cancel":
				b.do(Return, 0, &Extra{Once: 5, Reservation: 5})
			case "settle":
				b.Refund(b.now, b.chargeOf(Ask, 45, &Extra{Once: 1, Reservation: 5, Issued: b.now}), taken.Receipt)
			case "undo": // by the node that was asked
				b.Refund(b.now, b.chargeOf(Ask, 60, &Extra{Reservation: 5}), taken.Receipt)
			case "move":
				b = b.successor()
			case "unit":
				b.rule = b.rule.With(b.rule.Limit)
				b.rule.Series = 7
			case "reset":
				b.Reset(b.now, b.chargeOf(Ask, 0, nil))
			case "take":
				b.do(Ask, 5, nil)
			}
		}
		entries, _ := b.read(true)
		if e := entries[0]; len(entries) > 1 || e.Used != tt.used || e.Unsettled != 0 || e.Denied != 0 || e.Degraded {
			t.Errorf("%s: got %+v, want one exact entry with %d used", tt.steps, entries, tt.used)
		}
		if left := b.do(Ask, 0, nil).Remaining; left != tt.left {
			t.Errorf("%s: %d are left, want %d", tt.steps, left, tt.left)
		}
	}
}

// A node that gets no answer from the owner takes the reservation again, at the owner or without it, and undoes the first take.
func TestCancelGivesBackAReservationThatWasTakenTwice(t *testing.T) {
	for _, steps := range []string{
		"reserve again undo cancel", "reserve again cancel undo", "again reserve undo cancel",
		"reserve deferred undo cancel", "reserve deferred cancel undo", "deferred reserve undo cancel", "deferred reserve cancel undo",
		// The call has also reached the owner through another member.
		"reserve again undo undo deferred cancel", "reserve again undo undo cancel deferred", "reserve again undo cancel undo deferred",
	} {
		b := newBooks(t).named()
		var taken Status
		for step := range strings.FieldsSeq(steps) {
			switch step {
			case "reserve":
				taken = b.do(Ask, 30, &Extra{Reservation: 5})
			case "again":
				b.do(Ask, 30, &Extra{Reservation: 5})
			case "deferred":
				c := b.chargeOf(Ask, 30, nil)
				tallies := []Tally{
					{Hash: c.Hash, Rule: b.rule, Tally: limit.Tally{Cells: []limit.Cell{{At: b.now, Val: 30}}}},
					{Hash: c.Hash, Rule: b.rule, Deferred: &Deferred{Day: c.Day, Used: 30}},
					{Hash: c.Hash, Rule: b.rule, Base: 1, Deferred: &Deferred{Day: c.Day, Used: 30, Extra: Extra{Reservation: 5, Deferred: true}}},
				}
				if _, err := b.Heal(b.now, "a", b.now, &Chunk{Number: 1, Tallies: tallies}); err != nil {
					t.Fatal(err)
				}
			case "undo":
				b.Refund(b.now, b.chargeOf(Ask, 30, &Extra{Reservation: 5}), taken.Receipt)
			case "cancel":
				b.do(Return, 0, &Extra{Once: 5, Reservation: 5})
			}
		}
		b.want(steps, "1/0 | 1/0")
		if left := b.do(Ask, 0, nil).Remaining; left != 99 {
			t.Errorf("%s: %d are left, want 99", steps, left)
		}
	}
}

func TestKeyedCallMarksItsRowWhileACopyMayHaveIt(t *testing.T) {
	old, b := newBooks(t), newBooks(t)
	old.do(Report, 5, &Extra{Once: 1})
	b.now += int64(time.Minute)
	b.SetHeader(0, Header{Time: b.now, ColdSince: b.now})
	b.do(Report, 5, &Extra{Once: 1})
	if _, err := b.Replay(b.now, 0, old.Store); err != nil {
		t.Fatal(err)
	}
	if entries, _ := b.read(true); len(entries) != 1 || (entries[0].Used != 5 && !entries[0].Degraded) {
		t.Errorf("got %+v, want 5 used or a mark", entries)
	}
}

// A shadow cannot deny an open id with other costs, so it takes both estimates.
func TestReusedReservationIDMarksItsRow(t *testing.T) {
	b := newBooks(t)
	for i, want := range []bool{false, true} {
		c := b.chargeOf(Ask, int64(10+i), &Extra{Reservation: 5})
		c.Shadow = true
		b.Take(b.now, []Charge{*c}, make([]Status, 1))
		if entries, _ := b.read(true); entries[0].Degraded != want {
			t.Errorf("got %+v, want degraded = %v", entries[0], want)
		}
	}
}

func TestRefundOfAnotherRegionsHitsIsBooked(t *testing.T) {
	b := newBooks(t)
	b.rule.Global = true
	b.SetRegions([]RegionID{2}, map[Hash]*Rule{b.rule.Hash: b.rule})
	for i := range uint64(40) {
		if !b.do(Return, 5, &Extra{Once: 1 + i}).Unnamed {
			t.Fatal("the row was not asked for its name")
		}
	}
	for _, monthly := range []bool{false, true} {
		if got, _ := b.read(monthly); len(got) != 1 || got[0].Used != -200 || !got[0].Keyed || got[0].Lost || got[0].Degraded {
			t.Errorf("got %+v, want -200 by calls with keys", got)
		}
	}
}

// A region of release v0.4.0 says that it has lost nothing by a 0, and cannot read what is sent back.
func TestOlderRegionIsSentNothingBack(t *testing.T) {
	const asked, loser = 2, 3
	for lost, want := range map[int64]bool{0: false, 1: true} {
		b := newBooks(t)
		b.rule = &Rule{Limit: Limit{Algorithm: TokenBucket, Count: 1, Period: time.Hour, Burst: 100}, Version: 1, Global: true}
		b.SetRegions([]RegionID{asked, loser}, map[Hash]*Rule{b.rule.Hash: b.rule})
		b.do(Ask, 60, nil)
		for _, from := range []struct {
			id   RegionID
			lost int64
		}{{asked, lost}, {loser, b.now}} {
			if refused, err := b.TakeUpdates(b.now, from.id, nil, []Update{{Series: 1, Time: b.now, Lost: from.lost}}); len(refused) > 0 || err != nil {
				t.Fatalf("the update of region %d is refused: %v", from.id, err)
			}
		}
		var own, back Update
		b.SendToRegion(b.now, 0, asked, true)
		b.ReadUpdate(b.now, asked, new(UpdateWriter), &own)
		b.ReadUpdate(b.now+int64(3*time.Second), asked, new(UpdateWriter), &back)
		if got := len(back.States) > 0; got != want || len(own.States) == 0 {
			t.Errorf("a region that says %d is sent %d bytes of this region's hits, and %d back", lost, len(own.States), len(back.States))
		}
	}
}

func TestLossesKeepTheirSpansAndCauses(t *testing.T) {
	old := newBooks(t)
	old.do(Ask, 1, nil)
	start := old.now - milli // a whole second
	at := func(seconds int64) int64 { return start + seconds*int64(time.Second) }
	old.now = at(49)
	b := old.successor()
	b.TakeOverLedger(0, at(45))
	b.TendLedger(b.now, true)
	crash := func(from, to int64) {
		b.locked(0).books.Lost(losscause.Crash, at(from), at(to), b.now)
		b.partitions[0].Unlock()
	}
	want := func(after string, want ...string) {
		t.Helper()
		var got []string
		_, losses := b.read(true)
		for _, l := range losses {
			got = append(got, fmt.Sprint(l.Cause, " ", (l.From-start)/int64(time.Second), "..", (l.To-start)/int64(time.Second), " ", l.Accepted))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("after %s: got %q, want %q", after, got, want)
		}
	}
	want("a failover", "failover 40..55 false")
	b.now = at(9000)
	crash(44, 46)
	want("the node's return", "crash 39..51 false", "failover 40..55 false")
	b.AcceptLosses(b.now, 0)
	b.now = at(9001)
	crash(44, 46)
	crash(1000, 1002)
	want("an acceptance and another crash", "crash 39..51 true", "crash 995..1007 false", "failover 40..55 true")
	for _, from := range []int64{2000, 3000, 4000} {
		crash(from, from)
	}
	want("more crashes than a day keeps apart",
		"crash 1995..2005 false", "crash 2995..4005 false", "crash 39..51 true", "crash 995..1007 false", "failover 40..55 true")
}

func TestAFailoverEndsAtTheSameTimeIfItIsRecordedLater(t *testing.T) {
	old := newBooks(t)
	old.do(Ask, 1, nil)
	b := old.successor()
	b.do(Ask, 1, nil)
	b.now += int64(time.Minute)
	_, open := b.read(true)
	b.TendLedger(b.now, true)
	if _, recorded := b.read(true); len(open) != 1 || len(recorded) != 1 || recorded[0].To/milli != open[0].To/milli {
		t.Errorf("the loss was %+v, and is %+v", open, recorded)
	}
}

// After a restart, a node delivers the calls that it had saved. They wait for the owner's copy, which knows the earlier ones.
func TestSavedCallsWaitForTheCopy(t *testing.T) {
	old := newBooks(t).named()
	old.do(Report, 20, &Extra{Once: 5})
	old.CloseLedger()
	restart := func() (b *testBooks, deliver func() error) {
		b = newBooks(t)
		b.now += int64(time.Minute)
		b.SetHeader(0, Header{Time: b.now, ColdSince: b.now})
		c := b.chargeOf(Report, 20, nil)
		repetition := Tally{Hash: c.Hash, Rule: c.Rule, Deferred: &Deferred{Day: c.Day, Intent: Report, Extra: Extra{Once: 5}}}
		repetition.Cells = []limit.Cell{{At: b.now, Val: 20}}
		return b, func() error {
			_, err := b.Heal(b.now, "n2", b.now, &Chunk{Number: 1, Tallies: []Tally{repetition}})
			return err
		}
	}
	b, deliver := restart()
	if err := deliver(); !errors.Is(err, ErrNotServing) {
		t.Errorf("before the copy: got %v, want %v", err, ErrNotServing)
	}
	_, err := b.Replay(b.now, 0, old.Store)
	if err := errors.Join(err, deliver()); err != nil {
		t.Fatal(err)
	}
	b.want("the copy and the repetition", "21/0 | 21/0")

	b, deliver = restart()
	b.now += copyWait
	if err := deliver(); err != nil {
		t.Errorf("if no copy comes: %v", err)
	}
}

func TestDeferredReportCausesTheNoticesOfADirectOne(t *testing.T) {
	for quiet, want := range map[bool]int{false: 1, true: 0} {
		b := newBooks(t).named()
		c := b.chargeOf(Report, 90, nil)
		report := Tally{
			Hash: c.Hash, Rule: b.rule, Tally: limit.Tally{Cells: []limit.Cell{{At: b.now, Val: 90}}},
			Deferred: &Deferred{Day: c.Day, Intent: Report, Extra: Extra{Once: 1, Age: time.Second, Quiet: quiet}},
		}
		if _, err := b.Heal(b.now, "a", b.now, &Chunk{Number: 1, Tallies: []Tally{report}}); err != nil {
			t.Fatal(err)
		}
		for _, when := range []string{"at once", "after another hit"} {
			if due := b.Notices(b.now, 0, 0); len(due) != want {
				t.Errorf("quiet %v, %s: got %+v, want %d notices", quiet, when, due, want)
			}
			b.do(Ask, 1, nil)
		}
	}
}
