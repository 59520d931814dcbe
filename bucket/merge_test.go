package bucket_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
)

// A key has used 10 hits in an old copy and 30 in a newer one.
func TestMergeAddsWhatTheBaseLacks(t *testing.T) {
	k := key(1)
	row := k.Partition()
	for _, tt := range []struct {
		name                    string
		meanwhile               int64 // hits between the two merges
		noBase                  bool
		resetBefore, resetAfter bool // between the two copies, and between the two merges
		want                    int64
	}{
		{name: "idle", want: 30},
		{name: "busy", meanwhile: 5, want: 35},
		{name: "without the base", meanwhile: 5, noBase: true, want: 30},
		{name: "ahead without the base", meanwhile: 25, noBase: true, want: 35},
		{name: "reset in the newer copy", meanwhile: 5, resetBefore: true, want: 25},
		{name: "reset meanwhile", meanwhile: 5, resetAfter: true, want: 5},
	} {
		for _, l := range []bucket.Limit{
			{Algorithm: bucket.TokenBucket, Burst: 100}, {Algorithm: bucket.FixedWindow}, {Algorithm: bucket.SlidingWindow}, {Algorithm: bucket.SlidingLog},
		} {
			l.Count, l.Period = 100, time.Hour
			r, lost, s := rule(1, l, 1, bucket.FailLocal), newStore(), newStore()
			merge := func(now int64, m bucket.Merge, want int64) {
				_, err := s.Merge(now, row, m)
				got := take(s, now, k, r, 0)
				if err != nil || got.Remaining != 100-want || got.Cold != (m.Provisional != 0) {
					t.Errorf("%s, %v: %+v, %v; want %d used", tt.name, l.Algorithm, got, err, want)
				}
			}
			take(lost, at, k, r, 10)
			old := coldCopy(t, lost, at, row)
			if tt.resetBefore {
				lost.Reset(at+1, &bucket.Charge{Hash: k, Rule: r})
			}
			take(lost, at+1, k, r, 20)
			newer := coldCopy(t, lost, at+1, row)

			s.SetHeader(row, bucket.Header{ColdSince: at + 2})
			merge(at+3, bucket.Merge{From: old, Provisional: at}, 10)
			if tt.resetAfter {
				s.Reset(at+4, &bucket.Charge{Hash: k, Rule: r})
			}
			take(s, at+4, k, r, tt.meanwhile)
			if tt.noBase {
				old = nil
			}
			merge(at+5, bucket.Merge{From: newer, Base: old}, tt.want)
			merge(at+6, bucket.Merge{From: newer, Base: newer}, tt.want)
		}
	}
}
