package ledger

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/clock"
)

func TestWithoutEmpty(t *testing.T) {
	empty, used := bucket.LedgerEntry{Period: 2, Degraded: true}, bucket.LedgerEntry{Period: 2, Name: "acme", Used: 1}
	for name, tt := range map[string]struct {
		entries []bucket.LedgerEntry
		want    int
	}{
		"alone":                  {[]bucket.LedgerEntry{empty}, 0},
		"beside another period":  {[]bucket.LedgerEntry{{Period: 1, Used: 1}, empty}, 2},
		"after another bucket":   {[]bucket.LedgerEntry{used, {Bucket: bucket.Hash{Lo: 1}, Degraded: true}}, 1},
		"before another account": {[]bucket.LedgerEntry{empty, used}, 2},
		"after another account":  {[]bucket.LedgerEntry{used, empty}, 2},
		"with a name":            {[]bucket.LedgerEntry{{Name: "acme", Degraded: true}}, 1},
		"with a loss":            {[]bucket.LedgerEntry{{Lost: true}}, 1},
		"with a denial":          {[]bucket.LedgerEntry{{Denied: 1}}, 1},
		"with an estimate":       {[]bucket.LedgerEntry{{Unsettled: 1}}, 1},
	} {
		if got, want := withoutEmpty(slices.Clone(tt.entries)), tt.entries[:tt.want]; !slices.Equal(got, want) {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

// A client cancels a reservation that got no answer, while the partition waits for its copy.
func TestCancelOfAnUnknownKeyLeavesNoRow(t *testing.T) {
	l := &Ledger{cfg: Config{Buckets: bucket.NewStore(bucket.Config{Memory: 1 << 20})}}
	l.cfg.Clock = clock.NewSystem()
	now := l.cfg.Clock.Now()
	l.cfg.Buckets.SetHeader(0, bucket.Header{Time: now, ColdSince: now})
	rule := &bucket.Rule{
		Limit:   bucket.Limit{Algorithm: bucket.FixedWindow, Count: 100, Period: time.Hour},
		Version: 1, Domain: 9, ColdStart: bucket.ColdFresh, Meter: bucket.Meter{Days: 62, Months: 13},
	}
	entriesAfter := func(intent bucket.Intent, extra *bucket.Extra) []bucket.LedgerEntry {
		c := bucket.Charge{Rule: rule, Hits: 10, Intent: intent, Day: bucket.DayOf(time.Unix(0, now).UTC()), Extra: extra}
		l.cfg.Buckets.Take(now, []bucket.Charge{c}, make([]bucket.Status, 1))
		entries, _, _ := l.readPartition(&query{LedgerQuery: bucket.LedgerQuery{Domain: 9, To: bucket.MaxDay}}, 0)
		return entries
	}
	if got := entriesAfter(bucket.Return, &bucket.Extra{Once: 1, Reservation: 1}); len(got) != 0 {
		t.Errorf("after the cancel: got %+v, want no entry", got)
	}
	if got := entriesAfter(bucket.Ask, nil); len(got) != 1 || !got[0].Degraded {
		t.Errorf("after a check: got %+v, want one entry with the cancel's mark", got)
	}
}
