package bucket

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/slow"
)

// inexactHistories lists the merged histories that need not be exact, each after its next owner.
const inexactHistories = "testdata/inexact-histories.txt"

// A history is the steps of one key around a failover, a letter each. Three bars stand for the replica's last update, the
// takeover, and the merge of the former owner's copy. The key has used 20 hits of a monthly quota before.
//
//	a  checks 5 hits          p  reports 7 with a key
//	r  reserves 30            f  refunds 3 with a key
//	s  settles that for 10    l  refunds 8 of the first hits, with a key and their age
//	S  settles that for 41    z  resets the key
//	c  cancels that           n  the next month begins
//
// A second s, S, c, p, f or l repeats its call.
const historyLetters = "arsScpflzn"

var hitsOfStep = map[rune]int64{'a': 5, 'r': 30, 's': -20, 'S': 11, 'c': -30, 'p': 7, 'f': -3, 'l': -8}

// histories returns all that begin with h and have up to so many further steps.
func histories(h string, steps int) (all []string) {
	if strings.Count(h, "|") == 3 {
		all = append(all, h)
	} else {
		all = histories(h+"|", steps)
	}
	for _, step := range historyLetters {
		possible := steps > 0
		switch step {
		case 'r', 'n':
			possible = possible && !strings.ContainsRune(h, step)
		case 's', 'S', 'c':
			closedOtherwise := strings.ContainsAny(h, strings.ReplaceAll("sSc", string(step), ""))
			possible = possible && strings.Contains(h, "r") && !closedOtherwise
		}
		if possible {
			all = append(all, histories(h+string(step), steps-1)...)
		}
	}
	return all
}

// A usage is what a key's quota counts, and what all its bills add up to.
type usage struct{ quota, bill int64 }

// modelOf returns the right usage after a history, and the hits of the calls that the replica lacked.
func modelOf(history string) (right, lacked usage) {
	right = usage{20, 20}
	for i, step := range history {
		before, hits := history[:i], hitsOfStep[step]
		if step != 'a' && strings.ContainsRune(before, step) {
			hits = 0
		}
		_, sinceReserved, _ := strings.Cut(before, "r")
		counted := hits
		switch {
		case step == 'z', step == 'n':
			counted = -right.quota
		case step == 'l' && strings.Contains(before, "n"):
			counted = 0
		case (step == 's' || step == 'c') && strings.ContainsAny(sinceReserved, "zn"):
			counted = 0
		}
		right = usage{max(right.quota+counted, 0), right.bill + hits}
		if strings.Count(before, "|") == 1 && step != 'n' {
			lacked = usage{lacked.quota + max(counted, -counted), lacked.bill + max(hits, -hits)}
		}
	}
	return right, lacked
}

// The next owners of a history.
const (
	sameOwner   = "no failover"
	warmReplica = "warm replica"
	coldReplica = "cold replica"
	// For these two, the first bar stands for the former owner's last write to its disk. The replica has all calls.
	warmAhead   = "warm replica, ahead of the copy"
	coldAhead   = "cold replica, ahead of the copy"
	noCopy      = "no copy"
	halfAssumed = "no copy, half assumed"
)

// A failover plays histories. It reuses its stores, because new ones would take most of the time.
type failover struct {
	*testBooks
	next                            string
	former, base, replica, returned *Store
	began, issued                   int64
	reserved                        Charge
	receipt                         Receipt
}

func newFailover(t *testing.T, next string) *failover {
	f := &failover{testBooks: newBooks(t), next: next}
	f.former, f.base, f.replica, f.returned = f.Store, newBooks(t).Store, newBooks(t).Store, newBooks(t).Store
	f.began, f.rule.Limit.Count = f.now+int64(11*time.Hour+50*time.Minute), 1000
	if next == halfAssumed {
		f.rule.ColdStart = ColdReplay
	}
	return f
}

func (f *failover) hasReplica() bool { return f.next != noCopy && f.next != halfAssumed }

func (f *failover) isAhead() bool { return f.next == warmAhead || f.next == coldAhead }

func (f *failover) updateReplica() {
	f.copyFormerTo(f.base)
	f.copyFormerTo(f.replica)
	f.replica.TakeOverLedger(0, f.now)
}

func (f *failover) copyFormerTo(s *Store) {
	s.SetState(0, Shadow)
	if err := s.Import(0, slices.Concat(f.former.Export(f.now, 0)...)); err != nil {
		f.t.Fatal(err)
	}
	s.SetState(0, Serving)
}

// play returns the usage after a history, and whether the bill has a mark.
func (f *failover) play(history string) (got usage, marked bool) {
	for _, s := range []*Store{f.former, f.base, f.replica, f.returned} {
		s.Clear(0)
		s.TakeOverLedger(0, 0)
	}
	f.Store, f.now = f.former, f.began
	f.do(Ask, 20, nil)
	for i, step := range history {
		f.now += milli
		if step != '|' {
			f.call(step)
		} else if f.next != sameOwner {
			f.passBar(strings.Count(history[:i], "|"))
		}
	}
	entries, losses := f.read(false)
	for _, e := range entries {
		got.bill, marked = got.bill+e.Used, marked || e.Degraded || e.Lost
	}
	got.quota = f.rule.Limit.Count - f.do(Ask, 0, nil).Remaining
	return got, marked || len(losses) > 0
}

func (f *failover) call(step rune) {
	const id = 0xfedc_ba98_7654_3210
	hits := max(hitsOfStep[step], -hitsOfStep[step])
	settlement := f.reserved
	settlement.Hits, settlement.Extra = hits, &Extra{Once: 9, Reservation: id, Issued: f.issued}
	switch step {
	case 'a':
		f.do(Ask, hits, nil)
	case 'r':
		f.issued, f.reserved = f.now, *f.chargeOf(Ask, hits, nil)
		f.receipt = f.do(Ask, hits, &Extra{Reservation: id}).Receipt
	case 's':
		f.Refund(f.now, &settlement, f.receipt)
	case 'S':
		settlement.Intent = Report
		f.Take(f.now, []Charge{settlement}, make([]Status, 1))
	case 'c':
		f.do(Return, 0, &Extra{Once: id, Reservation: id})
	case 'p':
		f.do(Report, hits, &Extra{Once: 1})
	case 'f':
		f.do(Return, hits, &Extra{Once: 2})
	case 'l':
		f.late(Return, hits, 3, f.began)
	case 'z':
		f.Reset(f.now, f.chargeOf(Ask, 0, nil))
	case 'n':
		f.now += int64(20 * time.Minute)
	}
}

// late reports or refunds hits of an earlier time.
func (b *testBooks) late(intent Intent, hits int64, key uint64, used int64) {
	c := b.chargeOf(intent, hits, &Extra{Once: key, Age: time.Duration(b.now - used)})
	c.Day = DayOf(time.Unix(0, used).UTC())
	b.Take(b.now, []Charge{*c}, make([]Status, 1))
}

func (f *failover) passBar(number int) {
	switch {
	case number == 0 && f.isAhead():
		f.copyFormerTo(f.returned)
	case number == 0 && f.hasReplica():
		f.updateReplica()
	case number == 1:
		if f.isAhead() {
			f.updateReplica()
		} else {
			f.copyFormerTo(f.returned)
		}
		f.Store, f.now = f.replica, f.now+int64(5*time.Second)
		if f.next != warmReplica && f.next != warmAhead {
			f.SetHeader(0, Header{Time: f.now, ColdSince: f.now})
		}
		f.ifServing(f.now, 0, func(p *partition, at int64) { p.books.Tend(at) })
	case number == 2 && f.hasReplica():
		f.merge(Merge{From: f.returned, Base: f.base})
	case number == 2:
		f.merge(Merge{From: f.returned})
	}
}

// judge returns what is wrong after a history, which may end before the merge, or "". listed says whether it is in
// inexactHistories.
func (f *failover) judge(history string, listed bool) string {
	right, tolerance := modelOf(history)
	merged := strings.Count(history, "|") == 3
	if !f.hasReplica() { // the next owner has lacked all calls
		_, tolerance = modelOf("|" + strings.Replace(history, "|", "", 1))
		tolerance = usage{tolerance.quota + 20, tolerance.bill + 20}
	}
	if f.next == halfAssumed && !merged {
		tolerance.quota += f.rule.Limit.Count / 2
	}
	if f.next == sameOwner || f.isAhead() || (merged && !listed) { // the former owner's copy makes up for those calls
		tolerance = usage{}
	}
	got, marked := f.play(history)
	within := func(a, b, most int64) bool { return max(a-b, b-a) <= most }
	switch {
	case !within(got.quota, right.quota, tolerance.quota), !within(got.bill, right.bill, tolerance.bill):
		return fmt.Sprintf("%s: got %+v, want %+v within %+v", history, got, right, tolerance)
	case got == right && listed:
		return history + ": it is exact, so remove it from " + inexactHistories
	case got != right && !marked:
		return fmt.Sprintf("%s: got %+v without a mark, want %+v", history, got, right)
	case marked && f.next == sameOwner:
		return history + ": the bill has a mark"
	}
	return ""
}

// If the replica had every call, bill and quota are exact. Otherwise they differ by at most the calls that it lacked, and
// the bill has a mark. Both hold whether or not the former owner's copy comes back.
func TestEveryShortHistoryOfAFailover(t *testing.T) {
	text, err := os.ReadFile(inexactHistories)
	if err != nil {
		t.Fatal(err)
	}
	inexact := strings.Split(string(text), "\n")
	all := append(histories("", slow.Size(2, 3)), "||rfls|") // two refunds leave less than a settlement gives back
	for _, h := range all {
		if unmerged, ok := strings.CutSuffix(h, "|"); ok {
			all = append(all, unmerged)
		}
	}
	slices.SortStableFunc(all, func(a, b string) int { return len(a) - len(b) })
	for _, next := range []string{sameOwner, warmReplica, coldReplica, warmAhead, coldAhead, noCopy, halfAssumed} {
		f := newFailover(t, next)
		var wrong []string
		for _, h := range all {
			if (next == sameOwner && !strings.HasPrefix(h, "|||")) || (!f.hasReplica() && h[0] != '|') {
				continue // the places of those bars make no difference
			}
			if f.isAhead() && (strings.Count(h, "|") < 3 || strings.Split(h, "|")[1] == "") {
				continue // the other replicas play the same
			}
			if fault := f.judge(h, slices.Contains(inexact, next+": "+h)); fault != "" {
				wrong = append(wrong, fault)
			}
		}
		if len(wrong) > 0 {
			t.Errorf("%s: %d histories are wrong:\n%s", next, len(wrong), strings.Join(wrong[:min(len(wrong), 20)], "\n"))
		}
	}
}
