package integration

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const jobsPolicy = `{domain: jobs, policies: [{name: one, key: [job], limits: [{algorithm: concurrency, permits: 1, ttl: 1h}]}]}`

// runJob holds the one permit of a job for a while, and returns how long its release took.
func runJob(t *testing.T, at *nodetest.Node, job int, lasts time.Duration) time.Duration {
	t.Helper()
	v, err := at.Limiter.Check(t.Context(), apitest.Request("jobs", "job", fmt.Sprint(job)))
	if !v.GetAllowed() {
		t.Errorf("job %d: got %v, %v; want a permit", job, v, err)
		return 0
	}
	time.Sleep(lasts)
	began := time.Now()
	if _, err := at.Limiter.Release(t.Context(), &weirv1.ReleaseRequest{Permits: [][]byte{v.GetPermit()}}); err != nil {
		t.Errorf("job %d: %v", job, err)
	}
	return time.Since(began)
}

func TestReleasedPermitsAreFreeAfterACrash(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const jobs = 150
		c, _ := startSales(t)
		c.Apply(c.Nodes[0], jobsPolicy)
		median := func(lasts time.Duration) time.Duration {
			var took []time.Duration
			for job := range 9 {
				took = append(took, runJob(t, c.Nodes[0], job, lasts))
			}
			slices.Sort(took)
			return took[len(took)/2]
		}
		if short, long := median(0), median(500*time.Millisecond); long != short+2*memnet.Latency {
			t.Errorf("a release takes %v for a short job and %v for a long one, want a round trip more for the long one", short, long)
		}

		// All jobs end just before the crash. Replicas have the permits of some of them.
		random, end := rand.New(rand.NewPCG(1, 0)), time.Now().Add(200*time.Millisecond)
		var wg sync.WaitGroup
		for job := range jobs {
			lasts := time.Duration(random.Int64N(int64(100 * time.Millisecond)))
			wg.Go(func() {
				time.Sleep(time.Until(end) - lasts)
				runJob(t, c.Nodes[job%3], job, lasts)
			})
		}
		wg.Wait()
		host := hostOf(c.Nodes[2])
		bubble.Network().Add(memnet.Fault{From: host, Drop: true}, memnet.Fault{To: host, Drop: true})
		c.Kill(c.Nodes[2])
		time.Sleep(takeoverTime)
		for job := range jobs {
			runJob(t, c.Nodes[0], job, 0)
		}
	})
}
