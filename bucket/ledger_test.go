package bucket

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	milli     = int64(time.Millisecond)
	dayLength = int64(24 * time.Hour)
	// recordBytes is how much of a name one record holds.
	recordBytes = 21
)

// testBooks is one metered key in a store, on 31 January 2027.
type testBooks struct {
	*Store
	t    *testing.T
	now  int64
	rule *Rule
}

func newBooks(t *testing.T) *testBooks {
	return &testBooks{
		Store: NewStore(Config{Memory: 1 << 20}), t: t, now: time.Date(2027, 1, 31, 12, 0, 0, 0, time.UTC).UnixNano(),
		rule: &Rule{
			Limit: Limit{Algorithm: FixedWindow, Count: 100, Calendar: Month, Zone: time.UTC}, Version: 1, Domain: 9,
			ColdStart: ColdFresh, Meter: Meter{Days: 62, Months: 13, Notices: [4]uint8{80, 100}},
		},
	}
}

func (b *testBooks) chargeOf(intent Intent, hits int64, extra *Extra) *Charge {
	c := &Charge{Hash: Hash{Hi: 7}, Rule: b.rule, Hits: hits, Intent: intent, Day: DayOf(time.Unix(0, b.now).UTC()), Extra: extra}
	if c.opens() != 0 {
		c.CheckDigest = 1 << 31
	}
	return c
}

func (b *testBooks) do(intent Intent, hits int64, extra *Extra) Status {
	b.now += milli
	var status [1]Status
	b.Take(b.now, []Charge{*b.chargeOf(intent, hits, extra)}, status[:])
	return status[0]
}

func (b *testBooks) read(monthly bool) ([]LedgerEntry, []Loss) {
	entries, losses, _ := b.Ledger(b.now, 0, LedgerQuery{Domain: 9, Monthly: monthly, To: MaxDay, Match: func(string) bool { return true }})
	return entries, losses
}

// want takes used/denied of each day, and of each month after a bar.
func (b *testBooks) want(after, want string) {
	b.t.Helper()
	var got [2][]string
	for i := range got {
		entries, _ := b.read(i == 1)
		for _, e := range entries {
			got[i] = append(got[i], fmt.Sprint(e.Used, "/", e.Denied))
		}
	}
	if text := strings.Join(got[0], " ") + " | " + strings.Join(got[1], " "); text != want {
		b.t.Errorf("after %s the ledger has %q, want %q", after, text, want)
	}
}

// successor returns another store that has a copy of the partition, and serves it.
func (b *testBooks) successor() *testBooks {
	next := newBooks(b.t)
	next.now = b.now + int64(time.Second)
	next.SetState(0, Shadow)
	if err := next.Import(0, slices.Concat(b.Export(b.now, 0)...)); err != nil {
		b.t.Fatal(err)
	}
	next.SetState(0, Serving)
	return next
}

func TestLedgerKeepsWhatWasUsed(t *testing.T) {
	b := newBooks(t)
	taken, settlement := b.do(Ask, 60, nil), b.chargeOf(Ask, 45, &Extra{Once: 1})
	b.do(Ask, 60, nil)
	b.do(Report, 7, nil)
	b.do(Return, 2, nil)
	b.want("a day", "65/1 | 65/1")
	b.Reset(b.now, settlement)
	b.rule = b.rule.With(Limit{Algorithm: TokenBucket, Count: 10, Period: time.Second, Burst: 10})
	b.now += dayLength
	b.do(Ask, 3, nil)
	b.want("a reset, an edit and a new month", "65/1 3/0 | 65/1 3/0")
	b.Refund(b.now, settlement, taken.Receipt)
	b = b.successor()
	b.Refund(b.now, settlement, taken.Receipt)
	b.want("a late settlement, repeated at the next owner", "20/1 3/0 | 20/1 3/0")
	b.now += dayLength
	b.do(Return, 50, nil)
	b.want("a refund of more than this month and the last one have", "20/1 3/0 -23/0 | 20/1 -20/0")
	b.now += 60 * dayLength
	b.want("62 days", "20/1 3/0 -23/0 | 20/1 -20/0")
	b.now += 330 * dayLength
	b.want("13 months", " | 20/1 -20/0")
	b.now += 100 * dayLength
	b.want("16 months", " | ")
}

func TestLedgerAsksForNames(t *testing.T) {
	b := newBooks(t)
	if !b.do(Ask, 1, nil).Unnamed {
		t.Error("a new key was not asked for its name")
	}
	for _, name := range []string{strings.Repeat("\xff", MaxName), "acme", strings.Repeat("x", recordBytes-2)} {
		b.do(Report, 0, &Extra{Name: name})
		if entries, _ := b.successor().read(true); entries[0].Name != name || b.do(Ask, 1, nil).Unnamed {
			t.Errorf("the name is %q, want %q and no further question", entries[0].Name, name)
		}
	}
	charges, statuses := []Charge{*b.chargeOf(Ask, 1, nil)}, make([]Status, 1)
	if n := testing.AllocsPerRun(20, func() { b.Take(b.now, charges, statuses) }); n != 0 {
		t.Errorf("a warm metered take allocates %v times", n)
	}
}

func TestLedgerTellsOfLosses(t *testing.T) {
	for name, tt := range map[string]struct {
		end    func(*testBooks)
		losses int
	}{
		"a hand-over": {func(b *testBooks) { b.SetState(0, Cut) }, 0},
		"a stop":      {func(b *testBooks) { b.CloseLedger() }, 0},
		"a crash":     {func(*testBooks) {}, 1},
	} {
		b := newBooks(t)
		b.do(Ask, 1, nil)
		tt.end(b)
		b = b.successor()
		b.TendLedger(b.now, true)
		b.now += dayLength
		if _, losses := b.read(true); len(losses) != tt.losses || len(losses) > 0 && losses[0].To-losses[0].From > int64(time.Minute) {
			t.Errorf("after %s: got %v, want %d short losses", name, losses, tt.losses)
		}
	}
}

func TestLedgerAddsACopyToWhatCameSince(t *testing.T) {
	old := newBooks(t)
	old.do(Ask, 30, nil)
	old.CloseLedger()
	b := newBooks(t)
	b.now += int64(time.Minute)
	b.SetHeader(0, Header{Time: b.now, ColdSince: b.now})
	b.do(Ask, 5, nil)
	if _, losses := b.read(true); len(losses) == 0 {
		t.Error("a cold partition tells of no loss")
	}
	if _, err := b.Replay(b.now, 0, old.Store); err != nil {
		t.Fatal(err)
	}
	b.want("the replay", "35/0 | 35/0")
	if _, losses := b.read(true); len(losses) > 0 {
		t.Errorf("got losses %v after the replay", losses)
	}
}

func TestNoticesComeOnceInAWindow(t *testing.T) {
	b := newBooks(t)
	for i, step := range []struct {
		intent     Intent
		hits, days int64
		want       []uint8
	}{
		{Ask, 79, 0, nil}, {Ask, 50, 0, nil}, {Ask, 1, 0, []uint8{80}}, {Return, 30, 0, nil}, {Ask, 45, 0, nil},
		{Ask, 10, 0, []uint8{100}}, {Ask, 5, 0, nil}, {Report, 120, 1, []uint8{80, 100}},
	} {
		b.now += step.days * dayLength
		b.do(step.intent, step.hits, nil)
		var got []uint8
		for _, n := range b.Notices(b.now, 0, 0) {
			got = append(got, n.Percent)
			b.NoticeSent(0, &n, ToldAll)
		}
		if slices.Sort(got); !slices.Equal(got, step.want) {
			t.Errorf("step %d: notices at %v %%, want %v", i, got, step.want)
		}
		b = b.successor()
	}
}

func TestLedgerTakesANewerCopy(t *testing.T) {
	lost := newBooks(t)
	lost.do(Ask, 10, nil)
	old, live := lost.successor(), lost.successor()
	lost.do(Ask, 20, nil)
	lost.do(Ask, 99, nil)
	lost.now += int64(24 * time.Hour)
	lost.do(Ask, 7, nil)
	live.do(Ask, 5, nil)
	live.now = lost.now
	for _, base := range []*Store{old.Store, lost.Store, nil} {
		if _, err := live.Merge(live.now, 0, Merge{From: lost.Store, Base: base}); err != nil {
			t.Fatal(err)
		}
		live.want("a merge", "35/1 7/0 | 35/1 7/0")
	}
}

func TestFullStoreAppliesOnce(t *testing.T) {
	b := newBooks(t)
	b.do(Ask, 10, nil)
	var status [1]Status
	for i := uint64(1); status[0].Degraded == 0; i++ {
		b.Take(b.now, []Charge{{Hash: Hash{Hi: 7, Lo: i << 20}, Rule: b.rule, Hits: 1}}, status[:])
	}
	for i := range uint64(20_000) { // whatever room is left for records
		b.do(Report, 0, &Extra{Once: 2 + i})
	}
	for range 2 {
		if got := b.do(Report, 5, &Extra{Once: 1}); got.Remaining != 85 {
			t.Errorf("got %+v, want 85 left", got)
		}
	}
}

func TestMonthOf(t *testing.T) {
	for day := range int32(MaxDay + 1) {
		year, month, _ := time.Unix(0, int64(day)*dayLength).UTC().Date()
		if got, want := MonthOf(day), int32(12*(year-1970)+int(month)-1); got != want {
			t.Fatalf("MonthOf(%d) = %d, want %d", day, got, want)
		}
	}
}

// A full store fails open for a key that has rows. Another owner then denies the request.
func TestFullStoreUndoesTheBookingOfHitsThatFailOpen(t *testing.T) {
	b := newBooks(t)
	other := b.rule.With(b.rule.Limit)
	other.Terms.Known, other.Meter, other.Hash = true, Meter{}, Hash{Hi: 1}
	b.rule = b.rule.With(Limit{Algorithm: TokenBucket, Count: 100, Period: time.Second, Burst: 100})
	b.rule.FailMode, b.rule.Terms.Known = FailOpen, true
	b.do(Ask, 10, nil)
	b.now += int64(time.Hour)
	b.Sweep(b.now, 1<<30)
	for key, status := int64(1), make([]Status, 1); status[0].Degraded == 0; key++ {
		b.Take(b.now, []Charge{{Hash: Hash{Hi: scattered(key).Hi}, Rule: other, Hits: 1}}, status)
	}
	taken := b.do(Ask, 40, nil)
	if billed, _ := b.billed(); billed != 50 || !taken.Allowed || taken.Degraded != Memory {
		t.Fatalf("got %+v and billed %d, want 50 after hits that fail open", taken, billed)
	}
	b.Refund(b.now, b.chargeOf(Ask, 40, nil), taken.Receipt)
	if billed, _ := b.billed(); billed != 10 {
		t.Errorf("billed %d after the undo, want 10", billed)
	}
}
