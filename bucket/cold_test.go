package bucket_test

import (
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
	hourly := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.SlidingLog, Count: 10, Period: time.Hour}, Version: 1}
	s.Take(now, []bucket.Charge{{Rule: hourly, Hits: 1}}, make([]bucket.Status, 1))
	if got := s.Cold(now); got != 2 {
		t.Errorf("with an hourly limit %d partitions are cold, want the two of the last hour", got)
	}
}
