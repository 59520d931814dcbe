package grpcapi_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/api/apitest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestBatchOfManyLimitsIsRefusedUndecided(t *testing.T) {
	var limits []string
	for i := range 64 {
		limits = append(limits, fmt.Sprintf("{name: l%063d, algorithm: fixed_window, rate: 5000/h}", i))
	}
	n := apitest.Open(t, fmt.Sprintf("domain: many\npolicies: [{name: p%063d, key: [], limits: [%s]}]", 0, strings.Join(limits, ",")))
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
	if got, err := n.Client.Check(t.Context(), apitest.Request("many")); err != nil || got.GetRemaining() != 4999 {
		t.Errorf("%d are left, %v; want 4999, since refused batches take no hits", got.GetRemaining(), err)
	}
}
