package cli

import (
	"fmt"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/cli/bench"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestBenchSendsAttributes(t *testing.T) { bubble.Run(t, testBenchSendsAttributes) }

func testBenchSendsAttributes(t *testing.T) {
	f := startFake(t)
	f.check = func(r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		if a := r.GetAttributes(); len(a) != 2 || a[0].GetKey() != "client" || a[1].GetKey() != "path" || a[1].GetValue() != "/a,b=c" {
			return nil, status.Error(codes.InvalidArgument, fmt.Sprint(r))
		}
		return &weirv1.CheckResponse{Allowed: true}, nil
	}
	weir(t, "bench", "--addr", f.addr, "--duration", "50ms", "--rate", "100", "--attribute", "path=/a,b=c", "--attribute", "client").want(t, exitOK)
	for _, bad := range []string{"path=", "=x", "key=twice", "client_ip=x"} {
		weir(t, "bench", "--addr", f.addr, "--attribute", bad).want(t, exitUsage, "--attribute")
	}
}

// The node is away for 30 of the 100 checks that are measured.
func TestBenchOutlastsANodeThatIsAway(t *testing.T) { bubble.Run(t, testBenchOutlastsANodeThatIsAway) }

func testBenchOutlastsANodeThatIsAway(t *testing.T) {
	f := startFake(t)
	var checks atomic.Int64
	f.check = func(*weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		if n := checks.Add(1); n > 20 && n <= 50 {
			return nil, status.Error(codes.Unavailable, "the node is stopping")
		}
		return &weirv1.CheckResponse{Allowed: true}, nil
	}
	out := weir(t, "bench", "--addr", f.addr, "--rate", "1000", "--duration", "100ms", "-o", "json").want(t, exitOK)
	if got := decode[bench.Report](t, out).Checks; got.Calls != 70 || got.Failed != 30 || got.Verdicts.Read != 70 {
		t.Errorf("%+v, want 70 calls that were read and 30 that failed", got)
	}
}
