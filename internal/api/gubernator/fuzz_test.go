package gubernator

import (
	"testing"
	"time"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/policy"
)

// Any message that is read gets a valid answer with a response for each request.
func FuzzCall(f *testing.F) {
	for _, numbers := range [][6]int64{{1, 10, 1000}, {-1, 10, 4, 1, 44, 3}, {1 << 62, 1 << 62, 5, 1, 4, 1 << 62}, {0, -1, 0, 1, 8, -1}} {
		request := appendText(appendText(nil, 1, "name"), 2, "key\xff")
		for i, n := range numbers {
			request = appendNumber(request, protowire.Number(3+i), n)
		}
		f.Add(appendText(nil, 1, string(request)))
	}
	buckets := chargetest.New(16 << 20)
	snapshot, _, err := policy.Compile(nil, nil, 1, policy.Secret{})
	if err != nil {
		f.Fatal(err)
	}
	l := limiter.New(limiter.Config{
		Policies: func() *policy.Snapshot { return snapshot }, Decider: buckets, Clock: buckets, InlineLimits: true,
	})
	s := New(Config{Limiter: l, Clock: buckets, InlineLimits: true, Zone: time.UTC})
	f.Fuzz(func(t *testing.T, in []byte) {
		c := newCall(nil)
		defer c.release()
		if err := c.ReadMessage(mem.BufferSlice{mem.SliceBuffer(in)}); err != nil {
			t.Fatal(err)
		}
		a, bad := s.decide(t.Context(), c)
		if bad != nil {
			return
		}
		out := newMessage(getRateLimits + "Resp")
		if err := proto.Unmarshal(a, out); err != nil {
			t.Fatal(err)
		}
		if got := out.Get(out.Descriptor().Fields().Get(0)).List().Len(); got != len(c.items) {
			t.Errorf("%d responses to %d requests", got, len(c.items))
		}
	})
}
