//go:build slow

package fleet

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Each key gets one check. Those of a batch take turns among the policies.
const manyKeysDocument = `domain: many
policies:
  - {name: plain, key: [plain], limits: [{rate: 1000/h}, {rate: 5000/day}]}
  - {name: eventual, key: [eventual], consistency: eventual, limits: [{rate: 1000/h}]}
  - {name: metered, key: [metered], meter: true, limits: [{algorithm: fixed_window, rate: 1000/month}]}
  - {name: permits, key: [permits], limits: [{algorithm: concurrency, permits: 1000, ttl: 1h}]}
`

const (
	manyKeysBatch = 500
	// manyKeysTime is how long the checks are sent.
	manyKeysTime = 10 * time.Second
)

// The keys need more than five times the twentieth of bucket_memory that is set aside for faults.
func TestFleetDeniesNoNewCallerAmongManyKeys(t *testing.T) {
	keys, memory := 200_000, int64(256<<20)
	if testing.Short() {
		keys, memory = keys/16, memory/16
	}
	for name, begin := range map[string]func(*faultyFleet) (end func()){
		"one of three crashes": func(f *faultyFleet) func() { return f.crash(0) },
		"two of three crash":   func(f *faultyFleet) func() { return f.crash(0, 1) },
		"one of three is cut off": func(f *faultyFleet) func() {
			defer time.Sleep(2 * time.Second) // until it has stopped deciding as an owner, whose replica would lack the hits
			return f.cut(0, 0, 1)
		},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			f := &faultyFleet{fleet: newCloud(t, 1).newFleet("---", func(m *machine) { m.BucketMemory = memory })}
			f.run("policy", "apply", "--yes", f.File(manyKeysDocument))
			voters, others := f.voters()
			f.all = slices.Concat(voters, others)
			time.Sleep(5 * time.Second)
			asked, end := f.all[2], begin(f)

			denied := countVerdicts(t, asked, keys, false, func(v *weirv1.CheckResponse) bool { return !v.GetAllowed() })
			t.Logf("%d of %d new callers were denied", denied, keys)
			if denied*1000 >= keys {
				t.Errorf("%d of %d new callers were denied, want under 0.1 %%", denied, keys)
			}
			end()
			f.settle()
			time.Sleep(10 * time.Second)
			wrong := countVerdicts(t, f.all[0], keys, true, func(v *weirv1.CheckResponse) bool { return v.GetRemaining() != 999 })
			if wrong > denied {
				t.Errorf("after the fault, %d keys do not have their one hit", wrong)
			}
		})
	}
}

// countVerdicts sends a check or a peek for each key at an even pace, and returns how many verdicts match. A request that gets
// no verdict matches.
func countVerdicts(t *testing.T, at *machine, keys int, peek bool, matches func(*weirv1.CheckResponse) bool) int {
	policies := []string{"plain", "eventual", "metered", "permits"}
	var others atomic.Int64
	var calls sync.WaitGroup
	for first := 0; first < keys; first += manyKeysBatch {
		in := new(weirv1.CheckBatchRequest)
		for key := first; key < first+manyKeysBatch; key++ {
			r := apitest.Request("many", policies[key%len(policies)], strconv.Itoa(key))
			r.Peek = peek
			in.Requests = append(in.Requests, r)
		}
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			out, err := at.Limiter().CheckBatch(ctx, in)
			if err != nil {
				t.Logf("the batch from key %d: %v", first, err)
			}
			for _, v := range out.GetResponses() {
				if v.GetError() == nil && !matches(v) {
					others.Add(1)
				}
			}
		})
		time.Sleep(manyKeysTime * manyKeysBatch / time.Duration(keys))
	}
	calls.Wait()
	return keys - int(others.Load())
}
