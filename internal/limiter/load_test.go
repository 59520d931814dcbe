package limiter_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
)

// manyLimits returns a document of domain d in which 16 limits apply to each key.
func manyLimits() string {
	var limits []string
	for i := range 16 {
		limits = append(limits, fmt.Sprintf("{name: l%d, algorithm: fixed_window, rate: 100000/h}", i))
	}
	return "domain: d\npolicies: [{name: p, key: [k], limits: [" + strings.Join(limits, ",") + "]}]"
}

// memory is a budget of so many bytes.
type memory int64

func (m memory) Cover(n int64) bool { return n <= int64(m) }

func TestBatchesAreBoundedBeforeTheyAreDecided(t *testing.T) {
	const size = bounds.MaxAnswer / 16 / 4096 // 4,096 requests fill an answer
	answerBytes := func(*limiter.LimitStatus) int { return size }
	for _, tt := range []struct {
		name        string
		batch       limiter.Batch
		requests    int
		decided     int
		large, shed bool
	}{
		{"at the most limits", limiter.Batch{MaxLimits: 1600}, 100, 100, false, false},
		{"past them", limiter.Batch{MaxLimits: 1600}, 101, 0, true, false},
		{"far past them", limiter.Batch{MaxLimits: 1600, Together: true, Lenient: true}, 10_000, 0, true, false},
		{"partial", limiter.Batch{MaxLimits: 1600, Partial: true}, 10_000, 101, false, false},
		{"partial without memory", limiter.Batch{Memory: memory(0), Partial: true}, 10_000, 65, false, true},
		{"without memory", limiter.Batch{Memory: memory(1 << 20)}, 10_000, 0, false, true},
		{"past an answer", limiter.Batch{AnswerBytes: answerBytes, Memory: memory(1 << 20)}, 4097, 0, true, false},
		{"with just enough memory", limiter.Batch{Memory: memory(1600 * 320)}, 100, 100, false, false},
		{"together with just enough", limiter.Batch{Memory: memory(3200 * 320), Together: true, Lenient: true}, 200, 200, false, false},
	} {
		w, b := newWorld(t, manyLimits()), &tt.batch
		b.Requests = slices.Repeat([]limiter.Request{request("d", "k", "1")}, tt.requests)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		w.Check(t.Context(), b)
		runtime.ReadMemStats(&after)
		decided := len(slices.DeleteFunc(b.Verdicts, func(v limiter.Verdict) bool { return len(v.Limits) != 16 }))
		taken := 100_000 - 1 - int(w.check(t, request("d", "k", "1")).Limits[15].Remaining)
		if decided != tt.decided || taken != tt.decided || b.TooLarge != tt.large || (b.Shed != nil) != tt.shed {
			t.Errorf("%s: %d decided, %d taken, too large %v, shed %v; want %d, %v and %v",
				tt.name, decided, taken, b.TooLarge, b.Shed, tt.decided, tt.large, tt.shed)
		}
		if mib := (after.TotalAlloc - before.TotalAlloc) >> 20; mib > 4 {
			t.Errorf("%s: %d MiB were allocated, want at most 4", tt.name, mib)
		}
	}
}

// Thousands of limits that are decided together still add up their hits for each bucket.
func TestManyChargesOfOneBucketAreAddedUp(t *testing.T) {
	w := newWorld(t, manyLimits())
	r := request("d", "k", "1")
	r.Hits = 500
	b := &limiter.Batch{Requests: slices.Repeat([]limiter.Request{r}, 201), Together: true, Lenient: true}
	w.Check(t.Context(), b)
	if !b.Verdicts[199].Allowed || b.Verdicts[200].Allowed {
		t.Errorf("allowed: %v up to the limit and %v past it", b.Verdicts[199].Allowed, b.Verdicts[200].Allowed)
	}
}
