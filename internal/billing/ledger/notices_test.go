package ledger

import (
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
)

func TestTheNoticeOfABalanceHasNoEnd(t *testing.T) {
	l := new(Ledger)
	l.cfg.Policies = func() *policy.Snapshot { return new(policy.Snapshot) }
	now := time.Date(2031, 1, 10, 0, 0, 0, 0, time.UTC).UnixNano()
	for calendar, want := range map[bucket.Calendar]string{bucket.Year: "2032-01-01T00:00:00Z", bucket.Prepaid: ""} {
		quota := bucket.Limit{Algorithm: bucket.FixedWindow, Count: 100, Calendar: calendar, Zone: time.UTC}
		got := l.alertOf(&bucket.Notice{Percent: 80, Used: 85, Limit: 100, At: now, Ends: quota.Forgets(now)})
		if got.Labels["period_end"] != want || strings.Contains(got.Summary, " until ") != (want != "") {
			t.Errorf("%v: got %q with period_end %q, want the end %q", calendar, got.Summary, got.Labels["period_end"], want)
		}
	}
}

func TestTheNoticeOfABalanceSaysWhatIsLeft(t *testing.T) {
	l := new(Ledger)
	l.cfg.Policies = func() *policy.Snapshot { return new(policy.Snapshot) }
	balance := bucket.Limit{Algorithm: bucket.FixedWindow, Calendar: bucket.Prepaid, Zone: time.UTC}
	got := l.alertOf(&bucket.Notice{Percent: 80, Used: 1079, Limit: 1100, At: 1, Ends: balance.Forgets(1), Settled: true})
	if got.Labels["left"] != "21" || got.Labels["settled"] != "true" || !strings.Contains(got.Summary, "top-up: 21 hits are left") {
		t.Errorf("got %q with the labels %v, want 21 left of settled use", got.Summary, got.Labels)
	}
}
