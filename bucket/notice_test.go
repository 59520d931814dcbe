package bucket

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// wantNotices sends the notices that are due, and expects their shares. One that repeats an estimate's has a "!".
func (b *testBooks) wantNotices(after, want string) {
	b.t.Helper()
	var got []string
	for range 2 { // the first pass finds the notices to repeat
		for _, n := range b.Notices(b.now, 0, 0) {
			got = append(got, fmt.Sprint(n.Percent, map[bool]string{true: "!"}[n.Settled]))
			b.NoticeSent(0, &n, ToldAll)
		}
	}
	if slices.Sort(got); strings.Join(got, " ") != want {
		b.t.Errorf("after %s: got notices %q, want %q", after, got, want)
	}
}

func TestAQuietReportCausesNoNotice(t *testing.T) {
	b := newBooks(t)
	b.do(Report, 85, &Extra{Once: 1, Age: 1, Quiet: true})
	b.do(Ask, 1, nil)
	b.wantNotices("an import of 85 of 100, and a request", "")
	b = newBooks(t)
	b.do(Report, 85, &Extra{Once: 1, Age: 1})
	b.wantNotices("a late report of 85 of 100", "80")
}

func TestABalanceThatRunsLowAfterATopUpIsToldAgain(t *testing.T) {
	b := newBooks(t)
	grant := func(amount int64) {
		balance := b.rule.Limit
		balance.Calendar, balance.Count = Prepaid, balance.Count+amount
		b.rule = b.rule.With(balance)
	}
	grant(900)
	b.do(Ask, 995, nil)
	b.wantNotices("995 of 1,000", "80")
	for range 7 {
		grant(100)
		b.do(Ask, 83, nil)
		b.wantNotices("83 of the 105 after a top-up", "")
		b.do(Ask, 1, nil)
		b.wantNotices("84 of them", "80")
		b.do(Ask, 16, nil)
		b.wantNotices("100 of them", "")
	}
	grant(-5)
	b.do(Ask, 1, nil)
	b.wantNotices("a withdrawal of the rest", "100")
}

func TestAShareThatAnEstimateReachedIsToldOnceMore(t *testing.T) {
	b := newBooks(t)
	reserve := func(id uint64, estimate int64) (settle func(cost int64)) {
		receipt, extra := b.do(Ask, estimate, &Extra{Reservation: id}).Receipt, &Extra{Once: id + 100, Reservation: id, Issued: b.now}
		return func(cost int64) {
			b.Refund(b.now, b.chargeOf(Ask, estimate-cost, extra), receipt)
			b.do(Report, 0, extra)
		}
	}
	settle := reserve(1, 85)
	b.wantNotices("an estimate of 85", "80")
	settle(10)
	settle = reserve(2, 85)
	b.wantNotices("another estimate", "")
	settle(70)
	b.wantNotices("80 are settled", "80!")
	b.do(Ask, 5, nil)
	b.wantNotices("85 are settled", "")

	reserve(3, 15)(15)
	b.wantNotices("an estimate that is settled before its notice is sent", "100")
	b.do(Ask, 1, nil)
	b.wantNotices("a denial", "")
}

// Another owner denies the request, so its hits are given back.
func TestAWithdrawnTakeCausesNoNotice(t *testing.T) {
	b := newBooks(t)
	withdraw := func(hits int64) {
		taken := b.do(Ask, hits, nil)
		b.Refund(b.now, b.chargeOf(Ask, hits, nil), taken.Receipt)
	}
	withdraw(100)
	b.wantNotices("a first request of 100 that is withdrawn", "")
	b.do(Ask, 1, nil)
	withdraw(90)
	b.do(Ask, 78, nil)
	b.wantNotices("79 of 100", "")
	b.do(Ask, 1, nil)
	withdraw(20)
	b.wantNotices("80 of 100", "80")
	b.do(Ask, 15, nil)
	b.do(Ask, 6, nil)
	b.do(Return, 5, nil)
	b.wantNotices("a denial in the last tenth, and a refund that stays within it", "100")
}
