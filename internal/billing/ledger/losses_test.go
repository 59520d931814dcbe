package ledger

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/losscause"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// lossAt returns a loss between two seconds of a minute.
func lossAt(cause losscause.Cause, from, to int) *weirv1.Loss {
	at := func(second int) int64 { return time.Date(2027, 2, 1, 10, 0, second, 0, time.UTC).UnixNano() }
	return describe(bucket.Loss{From: at(from), To: at(to), Cause: cause})
}

func TestJoinLosses(t *testing.T) {
	crash := func(from, to int) *weirv1.Loss { return lossAt(losscause.Crash, from, to) }
	for name, tt := range map[string]struct {
		losses []*weirv1.Loss
		want   []string
	}{
		"overlapping": {[]*weirv1.Loss{crash(5, 9), crash(1, 6), crash(2, 3)}, []string{"crash 01+8"}},
		"apart":       {[]*weirv1.Loss{crash(5, 9), crash(1, 3)}, []string{"crash 01+2", "crash 05+4"}},
		"two causes":  {[]*weirv1.Loss{crash(2, 9), lossAt(losscause.Failover, 1, 3)}, []string{"failover 01+2", "crash 02+7"}},
		"too many": {
			[]*weirv1.Loss{crash(0, 1), crash(5, 6), crash(10, 11), crash(13, 14), crash(20, 21), crash(25, 26), crash(30, 31), crash(35, 36), crash(40, 41)},
			[]string{"crash 00+1", "crash 05+1", "crash 10+4", "crash 20+1", "crash 25+1", "crash 30+1", "crash 35+1", "crash 40+1"},
		},
	} {
		var got []string
		for _, l := range joinLosses(nil, tt.losses...) {
			got = append(got, fmt.Sprintf("%s %s+%d", l.GetCause(), l.GetFrom()[17:19], l.GetSeconds()))
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestAnAccountIsMarkedOnlyForTheLossesOfItsPeriod(t *testing.T) {
	in := func(month string, l *weirv1.Loss) *weirv1.Loss {
		l.Periods = &weirv1.PeriodRange{First: month, Last: month}
		return l
	}
	page := new(weirv1.GetLedgerResponse)
	addLosses(page, []*weirv1.Loss{
		in("2027-01", lossAt(losscause.Crash, 1, 2)), in("2027-03", lossAt(losscause.Crash, 5, 6)), in("2027-04", lossAt(losscause.Pending, 8, 9)),
	})
	for period, want := range map[string]string{"2027-01": "[lost] 1", "2027-02": "[] 0", "2027-04": "[pending] 0", "2027-01..2027-03": "[lost] 2"} {
		sum := &weirv1.LedgerRow{Period: period}
		markIncomplete(sum, page)
		if got := fmt.Sprint(sum.GetMarks(), " ", len(sum.GetLosses())); got != want {
			t.Errorf("%s has the marks and so many losses: %s, want %s", period, got, want)
		}
	}
}
