package demo

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/watch/oracle"
	"github.com/weir-io/weir/node/local"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A demoLimiter decides what the demo asks, exactly or, with a second owner who knows
// nothing of the first, not.
type demoLimiter struct {
	clock  clock.Clock
	owners []*bucket.Store
	rng    atomic.Uint64
}

func newDemoLimiter(owners int) *demoLimiter {
	d := &demoLimiter{clock: clock.NewSystem()}
	for i := range owners {
		d.owners = append(d.owners, bucket.NewStore(bucket.Config{Memory: 16 << 20, Seed: uint64(i)}))
	}
	return d
}

// rule returns the rule of a stream: the same numbers that demo.yaml has.
func rule(d *stream) *bucket.Rule {
	algorithms := map[oracle.Algorithm]bucket.Algorithm{
		oracle.TokenBucket: bucket.TokenBucket, oracle.LeakyBucket: bucket.LeakyBucket, oracle.FixedWindow: bucket.FixedWindow,
		oracle.SlidingWindow: bucket.SlidingWindow, oracle.SlidingLog: bucket.SlidingLog, oracle.Concurrency: bucket.Concurrency,
	}
	l := bucket.Limit{Algorithm: algorithms[d.limit.Algorithm], Count: d.limit.Count, Period: d.limit.Period, Burst: d.limit.Burst, TTL: d.limit.TTL}
	if d.limit.Algorithm == oracle.LeakyBucket {
		l.MaxWait = -1
	}
	return &bucket.Rule{Limit: l, Hash: hashOf("rule", d.policy), Version: 1, FailMode: bucket.FailLocal}
}

func hashOf(parts ...string) bucket.Hash {
	h := sha256.New()
	for _, p := range parts {
		_, _ = io.WriteString(h, p+"\x00")
	}
	sum := h.Sum(nil)
	return bucket.Hash{Hi: binary.BigEndian.Uint64(sum), Lo: binary.BigEndian.Uint64(sum[8:])}
}

func (d *demoLimiter) check(r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
	var user, path string
	for _, a := range r.GetAttributes() {
		switch a.GetKey() {
		case "user":
			user = a.GetValue()
		case "path":
			path = a.GetValue()
		}
	}
	owner := d.rng.Add(1) * 0x9e3779b97f4a7c15 >> 40 % uint64(len(d.owners))
	var charges []bucket.Charge
	var names []string
	for i := range streams {
		s := &streams[i]
		watches := s.shadowing == "api" && path == "/api/v1/items"
		if s.path == path || watches {
			charges = append(charges, bucket.Charge{Hash: hashOf("key", user), Rule: rule(s), Hits: max(int64(r.GetHits()), 1), Shadow: watches})
			names = append(names, s.policy)
		}
	}
	statuses := make([]bucket.Status, len(charges))
	allowed, _ := d.owners[owner].Take(d.clock.Now(), charges, statuses)
	answer := &weirv1.CheckResponse{Allowed: allowed, Reason: weirv1.Reason_REASON_LIMITED, Policy: names[0]}
	if allowed {
		answer.Reason = weirv1.Reason_REASON_OK
	}
	for i := 1; i < len(charges); i++ {
		answer.Others = append(answer.Others, &weirv1.LimitStatus{Policy: names[i], Allowed: statuses[i].Allowed, Mode: weirv1.Mode_MODE_SHADOW})
	}
	if charges[0].Rule.Limit.Algorithm == bucket.Concurrency && allowed {
		answer.Permit = binary.BigEndian.AppendUint64([]byte(user+"\x00"+string(rune(owner))), uint64(statuses[0].Receipt))
	}
	return answer, nil
}

func (d *demoLimiter) release(permit []byte) uint32 {
	name, receipt := permit[:len(permit)-8], binary.BigEndian.Uint64(permit[len(permit)-8:])
	user, owner := string(name[:len(name)-2]), int(name[len(name)-1])
	for i := range streams {
		if s := &streams[i]; s.hold > 0 {
			c := bucket.Charge{Hash: hashOf("key", user), Rule: rule(s), Hits: 1}
			n, _ := d.owners[owner].Release(d.clock.Now(), &c, bucket.Receipt(receipt))
			return uint32(n)
		}
	}
	return 0
}

// demoFront is a node that shares its limiter with others.
type demoFront struct {
	weirv1.UnimplementedLimiterServer
	limiter *demoLimiter
}

func (f demoFront) Check(_ context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
	return f.limiter.check(r)
}

func (f demoFront) Release(_ context.Context, r *weirv1.ReleaseRequest) (*weirv1.ReleaseResponse, error) {
	var n uint32
	for _, p := range r.GetPermits() {
		n += f.limiter.release(p)
	}
	return &weirv1.ReleaseResponse{Released: n}, nil
}

// demoServers starts nodes over one limiter and connects to them.
func demoServers(t *testing.T, n, owners int) []*grpc.ClientConn {
	t.Helper()
	limiter := newDemoLimiter(owners)
	var conns []*grpc.ClientConn
	for range n {
		l, err := netstack.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s := grpc.NewServer()
		weirv1.RegisterLimiterServer(s, demoFront{limiter: limiter})
		served := make(chan error, 1)
		go func() { served <- s.Serve(l) }()
		conn, err := local.Dial(l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = conn.Close()
			s.Stop()
			if err := <-served; err != nil {
				t.Errorf("serve: %v", err)
			}
		})
		conns = append(conns, conn)
	}
	return conns
}
