package gubernator

import (
	"testing"
	"time"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/policy"
)

func TestResetTimeFollowsAWallClockThatWasSetBack(t *testing.T) {
	ahead := clock.NewSystem()
	ahead.Advance(time.Hour)
	buckets := chargetest.New(16 << 20)
	buckets.Time.Store(ahead.Now())
	snapshot, _, err := policy.Compile(nil, nil, 1, policy.Secret{})
	if err != nil {
		t.Fatal(err)
	}
	l := limiter.New(limiter.Config{
		Policies: func() *policy.Snapshot { return snapshot }, Decider: buckets, Clock: ahead, InlineLimits: true,
	})
	request := appendText(appendText(nil, 1, "name"), 2, "key")
	request = appendNumber(appendNumber(appendNumber(request, 3, 1), 4, 10), 5, time.Minute.Milliseconds())
	c := newCall(nil)
	defer c.release()
	if err := c.ReadMessage(mem.BufferSlice{mem.SliceBuffer(appendText(nil, 1, string(request)))}); err != nil {
		t.Fatal(err)
	}
	a, bad := New(Config{Limiter: l, Clock: ahead, InlineLimits: true, Zone: time.UTC}).decide(t.Context(), c)
	out := newMessage(getRateLimits + "Resp")
	if err := proto.Unmarshal(a, out); bad != nil || err != nil {
		t.Fatal(bad, err)
	}
	r := out.Get(out.Descriptor().Fields().Get(0)).List().Get(0).Message()
	reset := time.UnixMilli(r.Get(r.Descriptor().Fields().ByName("reset_time")).Int())
	if left := time.Until(reset); left.Abs() > time.Minute {
		t.Errorf("reset_time is in %v, want at most a minute", left)
	}
}
