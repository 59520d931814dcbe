package httpapi_test

import (
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// allocated returns how many MiB the process allocates while f runs.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return (after.TotalAlloc - before.TotalAlloc) >> 20
}

func batchOf(domain string, n int) string {
	one := `{"domain":"` + domain + `"}`
	return `{"requests":[` + strings.Repeat(one+",", n-1) + one + `]}`
}

func TestAnswersStopAtTheirBound(t *testing.T) { bubble.Run(t, testAnswersStopAtTheirBound) }

func testAnswersStopAtTheirBound(t *testing.T) {
	d := apitest.Open(t, `domain: page
policies:
  - {name: a, key: [], limits: [{algorithm: fixed_window, rate: 0/h}], response: {body: "`+strings.Repeat("<", 4000)+`é"}}
`)
	one := len(d.Do(t, http.MethodPost, "/v1/check", `{"domain":"page"}`).Text) // with a line end, as long as a comma
	fit := (bounds.MaxAnswer - len(`{"responses":[]}`)) / one
	for n, want := range map[int]int{fit: 200, fit + 1: 413, bounds.MaxItems: 413} {
		var got int
		mib := allocated(func() { got = d.Do(t, http.MethodPost, "/v1/check/batch", batchOf("page", n)).StatusCode })
		if got != want || mib > 200 {
			t.Errorf("%d denials: status %d after %d MiB, want %d after at most 200", n, got, mib, want)
		}
	}
}

func TestBatchesOfTooManyLimitsAreNotDecided(t *testing.T) {
	bubble.Run(t, testBatchesOfTooManyLimitsAreNotDecided)
}

func testBatchesOfTooManyLimitsAreNotDecided(t *testing.T) {
	text := "domain: many\npolicies:\n"
	for i := range 500 {
		text += fmt.Sprintf("  - {name: p%d, key: [], limits: [{algorithm: fixed_window, rate: 1000000/h}]}\n", i)
	}
	d := apitest.Open(t, text)
	for _, n := range []int{112, bounds.MaxItems} { // 111 would be decided
		var got int
		mib := allocated(func() { got = d.Do(t, http.MethodPost, "/v1/check/batch", batchOf("many", n)).StatusCode })
		if got != 413 || mib > 64 {
			t.Errorf("HTTP, %d checks: status %d after %d MiB, want 413 after at most 64", n, got, mib)
		}
	}
	for _, n := range []int{839, bounds.MaxItems} { // 838 would be decided
		batch := &weirv1.CheckBatchRequest{}
		for range n {
			batch.Requests = append(batch.Requests, apitest.Request("many"))
		}
		var err error
		mib := allocated(func() { _, err = d.Client.CheckBatch(t.Context(), batch) })
		if status.Code(err) != codes.ResourceExhausted || mib > 256 {
			t.Errorf("gRPC, %d checks: %v after %d MiB, want ResourceExhausted after at most 256", n, err, mib)
		}
	}
	if got := d.Do(t, http.MethodPost, "/v1/check", `{"domain":"many"}`).Text; !strings.Contains(got, `"remaining":999999,`) {
		t.Errorf("the refused batches took hits: %.200s", got)
	}
}

func TestTooManyAttributesAreNotMiscounted(t *testing.T) {
	bubble.Run(t, testTooManyAttributesAreNotMiscounted)
}

func testTooManyAttributesAreNotMiscounted(t *testing.T) {
	d := apitest.Open(t, apitest.Shop)
	for _, n := range []int{33, 60_000} {
		var body strings.Builder
		for i := range n {
			fmt.Fprintf(&body, `,"a%d":"1"`, i)
		}
		got := d.Do(t, http.MethodPost, "/v1/check", `{"domain":"shop","attributes":{`+body.String()[1:]+`}}`)
		if _, detail := got.Problem(t); !strings.Contains(detail, "more than 32 attributes") {
			t.Errorf("%d attributes: %s", n, detail)
		}
	}
}

func TestLimitsOfABatchNeedMemory(t *testing.T) { bubble.Run(t, testLimitsOfABatchNeedMemory) }

func testLimitsOfABatchNeedMemory(t *testing.T) {
	text := "domain: many\npolicies:\n"
	for i := range 100 {
		text += fmt.Sprintf("  - {name: p%d, key: [], limits: [{algorithm: fixed_window, rate: 1000/h}]}\n", i)
	}
	d := apitest.Open(t, text)
	hold := d.Budget.Client(nil).Hold()
	hold.Resize(apitest.RequestMemory)
	for n, want := range map[int]int{10: 200, 11: 503} {
		if got := d.Do(t, http.MethodPost, "/v1/check/batch", batchOf("many", n)); got.StatusCode != want {
			t.Errorf("%d checks without memory: status %d, want %d", n, got.StatusCode, want)
		}
	}
	if got := d.Budget.Shed.At(shed.RequestMemory); got != 1 {
		t.Errorf("%d refusals are counted, want 1", got)
	}
	hold.Release()
	if got := d.Do(t, http.MethodPost, "/v1/check/batch", batchOf("many", 11)).Text; !strings.Contains(got, `"remaining":989,`) {
		t.Errorf("with memory: %.200s, want 989 remaining after the 10 checks that were decided and one more", got)
	}
}
