package codec

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A batch is refused by leastBytes, so it must never count more than a limit takes.
func TestLeastBytes(t *testing.T) {
	for _, l := range []bucket.Limit{
		{Algorithm: bucket.TokenBucket, Count: 100, Period: time.Second, Burst: 200},
		{Algorithm: bucket.SlidingWindow, Count: bucket.MaxCount, Period: time.Hour},
		{Algorithm: bucket.Concurrency, Count: 3},
		{Algorithm: bucket.FixedWindow, Period: time.Hour},
	} {
		for _, status := range []bucket.Status{
			{Allowed: true, Remaining: l.Most()}, {Allowed: true, Reset: 1}, {RetryAfter: bucket.Never, Remaining: l.Most()},
		} {
			status.Limit = l.Most()
			s := &limiter.LimitStatus{
				Status: status, Policy: &policy.CompiledPolicy{Name: "p"}, Limit: &policy.CompiledLimit{Name: "l", Rule: &bucket.Rule{Limit: l}},
			}
			if got, size := leastBytes(s), 2+len(AppendLimitStatus(nil, s, 0)); got > size || got < size-10 {
				t.Errorf("%v with %+v: %d bytes, want a little less than %d", l.Algorithm, status, got, size)
			}
		}
	}
}

// TestLimitFields compares the encoded fields with the generated code's, for limits that
// share one place in the table.
func TestLimitFields(t *testing.T) {
	var table limitFields
	name := strings.Repeat("l", 64)
	var statuses []*limiter.LimitStatus
	for _, l := range []bucket.Limit{
		{Algorithm: bucket.TokenBucket, Count: 100, Burst: 200},
		{Algorithm: bucket.SlidingWindow, Count: 1_000_000_000_000},
		{Algorithm: bucket.Concurrency, Count: 3},
		{Algorithm: bucket.FixedWindow},
	} {
		limit := &policy.CompiledLimit{Name: name, Rule: &bucket.Rule{Limit: l}}
		statuses = append(statuses, &limiter.LimitStatus{Policy: &policy.CompiledPolicy{Name: "client-rate"}, Limit: limit})
	}
	for range 2 {
		for _, s := range statuses {
			l := &s.Limit.Rule.Limit
			b := table.of(s).fields
			want := &weirv1.CheckResponse{Policy: "client-rate", LimitName: name, Algorithm: weirv1.Algorithm(l.Algorithm), Limit: uint64(l.Most())}
			if same, err := (proto.MarshalOptions{Deterministic: true}).Marshal(want); err != nil || string(same) != string(b) {
				t.Errorf("%v: %x, want %x (%v)", l.Algorithm, b, same, err)
			}
			var status weirv1.LimitStatus
			if err := proto.Unmarshal(b, &status); err != nil || status.GetPolicy() != want.GetPolicy() || status.GetLimit() != want.GetLimit() || status.GetAlgorithm() != want.GetAlgorithm() {
				t.Errorf("as a LimitStatus: %v, %v", &status, err)
			}
		}
	}
	if n := testing.AllocsPerRun(100, func() { table.of(statuses[0]); table.of(statuses[1]) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
