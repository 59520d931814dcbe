package grpcapi_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// openMany returns a node at which 64 limits with the longest names apply to a request of domain many.
func openMany(t *testing.T) *apitest.Node {
	var limits []string
	for i := range 64 {
		limits = append(limits, fmt.Sprintf("{name: l%063d, algorithm: fixed_window, rate: 5000/h}", i))
	}
	return apitest.Open(t, fmt.Sprintf("domain: many\npolicies: [{name: p%063d, key: [], limits: [%s]}]", 0, strings.Join(limits, ",")))
}

func TestBatchOfManyLimitsIsRefusedUndecided(t *testing.T) {
	bubble.Run(t, testBatchOfManyLimitsIsRefusedUndecided)
}

func testBatchOfManyLimitsIsRefusedUndecided(t *testing.T) {
	n := openMany(t)
	hold := n.Budget.Client(nil).Hold()
	defer hold.Release()
	for _, tt := range []struct {
		checks int
		held   int64
		want   codes.Code
	}{
		{841, 0, codes.ResourceExhausted}, // each limit takes 156 bytes or more
		{10_000, 0, codes.ResourceExhausted},
		{100, apitest.RequestMemory - 1<<20, codes.Unavailable},
	} {
		hold.Resize(tt.held)
		batch := &weirv1.CheckBatchRequest{Requests: slices.Repeat([]*weirv1.CheckRequest{apitest.Request("many")}, tt.checks)}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := n.Client.CheckBatch(t.Context(), batch)
		runtime.ReadMemStats(&after)
		if mib := (after.TotalAlloc - before.TotalAlloc) >> 20; status.Code(err) != tt.want || mib > 24 {
			t.Errorf("%d checks: %v after %d MiB, want %v after at most 24", tt.checks, err, mib, tt.want)
		}
	}
	if got := n.Budget.Shed.At(shed.RequestMemory); got != 1 {
		t.Errorf("%d refusals are counted, want 1", got)
	}
	if got, err := n.Client.Check(t.Context(), apitest.Request("many")); err != nil || got.GetRemaining() != 4999 {
		t.Errorf("%d are left, %v; want 4999, since refused batches take no hits", got.GetRemaining(), err)
	}
}

// Each batch needs 2 MB for its limits, and 1 MiB is free.
func TestStreamOfManyLimitsIsSlowedDown(t *testing.T) {
	bubble.Run(t, testStreamOfManyLimitsIsSlowedDown)
}

func testStreamOfManyLimitsIsSlowedDown(t *testing.T) {
	n := openMany(t)
	hold := n.Budget.Client(nil).Hold()
	hold.Resize(apitest.RequestMemory - 1<<20)
	defer hold.Release()
	stream, err := n.Client.CheckStream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.Send(&weirv1.CheckStreamRequest{Requests: slices.Repeat([]*weirv1.CheckRequest{apitest.Request("many")}, 100)}); err != nil {
		t.Fatal(err)
	}
	got, err := stream.Recv()
	if err != nil || len(got.GetResponses()) != 100 || got.GetResponses()[99].GetRemaining() != 4900 {
		t.Errorf("%d responses, %v, %v; want 100 that took a hit each", len(got.GetResponses()), got.GetError(), err)
	}
	if got := n.Budget.Shed.At(shed.RequestMemory); got != 0 {
		t.Errorf("%d refusals are counted, want 0", got)
	}
}

// A field of two bytes takes a hundred once it is decoded.
func TestFieldsTakeMemoryBeforeTheyAreDecoded(t *testing.T) {
	bubble.Run(t, testFieldsTakeMemoryBeforeTheyAreDecoded)
}

func testFieldsTakeMemoryBeforeTheyAreDecoded(t *testing.T) {
	n := apitest.Open(t, apitest.Shop)
	hold := n.Budget.Client(nil).Hold()
	hold.Resize(apitest.RequestMemory - 4<<20)
	for fields, want := range map[int]codes.Code{10_000: codes.InvalidArgument, 30_000: codes.Unavailable, 200_000: codes.Unavailable} {
		in := &weirv1.ResetRequest{Attributes: slices.Repeat([]*weirv1.Attribute{{}}, fields)}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := n.Client.Reset(t.Context(), in)
		runtime.ReadMemStats(&after)
		if mib := (after.TotalAlloc - before.TotalAlloc) >> 20; status.Code(err) != want || mib > 8 {
			t.Errorf("%d fields: %v after %d MiB, want %v after at most 8", fields, err, mib, want)
		}
	}
	if got := n.Budget.Shed.At(shed.RequestMemory); got != 2 {
		t.Errorf("%d refusals are counted, want 2", got)
	}
	if hold.Release(); n.Budget.Used() != 0 {
		t.Errorf("%d bytes are held after the calls", n.Budget.Used())
	}
}
