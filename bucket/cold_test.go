package bucket_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
)

func TestPartitionsAreColdWhileALimitRemembers(t *testing.T) {
	const now = int64(1e18)
	s := bucket.NewStore(bucket.Config{Memory: 1 << 20})
	for p, age := range []time.Duration{time.Second, 10 * time.Minute, 2 * time.Hour, time.Second, time.Second} {
		s.SetHeader(p, bucket.Header{ColdSince: now - int64(age), Replayed: p == 3})
	}
	s.SetState(4, bucket.Shadow)
	if got := s.Cold(now); got != 1 {
		t.Errorf("without keys %d partitions are cold, want the one of the last minute", got)
	}
	hourly := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.SlidingLog, Count: 10, Period: time.Hour}, Version: 1, ColdStart: bucket.ColdFresh}
	s.Take(now, []bucket.Charge{{Rule: hourly, Hits: 1}}, make([]bucket.Status, 1))
	if got := s.Cold(now); got != 2 {
		t.Errorf("with an hourly limit %d partitions are cold, want the two of the last hour", got)
	}
	half := edited(hourly, func(r *bucket.Rule) { r.ColdStart = bucket.ColdHalf })
	for rule, want := range map[*bucket.Rule]int{hourly: 2, half: 3, warmSince(hourly, now-int64(time.Minute)): 1, warmSince(half, now): 0} {
		s.SetInForce(func() bucket.InForce {
			return bucket.InForce{Rules: slices.Values([]*bucket.Rule{rule}), WarmAny: rule.WarmSince}
		})
		if got := s.Cold(now); got != want {
			t.Errorf("cold start %d, warm since %d: %d partitions are cold, want %d", rule.ColdStart, rule.WarmSince, got, want)
		}
	}
}
