package integration

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/weir-io/weir/internal/simulate/accesslog"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/reallog"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var fullSize = flag.Bool("full-size", false, "run the tests of accuracy at their full sizes")

const usageSite = `
domain: site
policies:
  - {name: users, key: [user], limits: [{algorithm: token_bucket, rate: 100/s}]}
  - {name: clients, key: [client_ip], limits: [{algorithm: token_bucket, rate: 100/s}]}
`

func startUsageSite(t *testing.T, rate int) *nodetest.Cluster {
	c := nodetest.Start(t, 3, func(cfg *node.Config) { cfg.WatchRate = rate })
	c.Apply(c.Nodes[0], usageSite)
	return c
}

// sendChecks has each node decide a third of n checks, as fast as it can.
func sendChecks(t *testing.T, c *nodetest.Cluster, n int, attributes func(i int) []*weirv1.Attribute) {
	const size = 500
	var wg sync.WaitGroup
	for first, at := range c.Nodes {
		wg.Go(func() {
			for from := first * size; from < n; from += size * len(c.Nodes) {
				in := &weirv1.CheckBatchRequest{}
				for i := from; i < min(from+size, n); i++ {
					in.Requests = append(in.Requests, &weirv1.CheckRequest{Domain: "site", Attributes: attributes(i)})
				}
				out, err := at.Limiter.CheckBatch(t.Context(), in)
				if err != nil {
					t.Error(err)
					return
				}
				for i, r := range out.GetResponses() {
					if r.GetError() != nil {
						t.Errorf("%.200v: %v", in.Requests[i], r.GetError())
						return
					}
				}
			}
		})
	}
	wg.Wait()
}

// askTop returns the top 20 of an attribute, once as keys of a policy and once as values.
func askTop(t *testing.T, c *nodetest.Cluster, policy, attribute string) (byKey map[string]uint64, byValue *weirv1.GetUsageResponse) {
	client := weirv1.NewWatchClient(c.Nodes[1].Conn)
	nodetest.Eventually(t, "all members answer", func() error {
		top, err := client.GetTopKeys(t.Context(), &weirv1.GetTopKeysRequest{Policy: policy})
		if err != nil {
			return err
		}
		byKey = map[string]uint64{}
		for _, k := range top.GetKeys() {
			byKey[k.GetKey()[attribute]] = k.GetChecks()
		}
		if byValue, err = client.GetUsage(t.Context(), &weirv1.GetUsageRequest{By: attribute}); err == nil && len(top.GetNodes())+len(byValue.GetNodes()) != 6 {
			err = fmt.Errorf("%v and %v are missing", top.GetMissing(), byValue.GetMissing())
		}
		return err
	})
	return byKey, byValue
}

func relativeError(got, want uint64) float64 { return math.Abs(float64(got)/float64(want) - 1) }

// wantTop wants some of the true top 20 with counts that are off by at most a share.
func wantTop(t *testing.T, what string, got, truth map[string]uint64, some int, share float64) {
	t.Helper()
	top := slices.SortedFunc(maps.Keys(truth), func(a, b string) int { return cmp.Or(cmp.Compare(truth[b], truth[a]), cmp.Compare(a, b)) })
	good, worst := 0, 0.0
	for _, key := range top[:20] {
		if n, ok := got[key]; ok {
			if worst = max(worst, relativeError(n, truth[key])); relativeError(n, truth[key]) <= share {
				good++
			}
		}
	}
	t.Logf("%s: %d of the top 20 within %v %%; the worst is off by %.2f %%", what, good, 100*share, 100*worst)
	if good < some {
		t.Errorf("%s: want %d of them, in %v", what, some, got)
	}
}

func wantValues(t *testing.T, what string, got *weirv1.GetUsageResponse, truth map[string]uint64, some int, share float64) {
	t.Helper()
	counts := map[string]uint64{}
	for _, r := range got.GetRows() {
		counts[r.GetValue()] = r.GetChecks()
	}
	wantTop(t, what, counts, truth, some, share)
	t.Logf("%s: %d distinct of %d; looked at %.2f", what, got.GetDistinct(), len(truth), got.GetLookedAt())
	if relativeError(got.GetDistinct(), uint64(len(truth))) > 0.05 {
		t.Errorf("%s: want the distinct count within 5 %%", what)
	}
}

func zipfUsers(n int) (users []string, truth map[string]uint64) {
	zipf, truth := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.1, 1, 100_000-1), map[string]uint64{}
	for range n {
		user := strconv.FormatUint(zipf.Uint64(), 10)
		users = append(users, user)
		truth[user]++
	}
	return users, truth
}

func wantZipf(t *testing.T, c *nodetest.Cluster, checks, some int, share float64) (lookedAt float64) {
	users, truth := zipfUsers(checks)
	sendChecks(t, c, checks, func(i int) []*weirv1.Attribute { return []*weirv1.Attribute{{Key: "user", Value: users[i]}} })
	byKey, byValue := askTop(t, c, "users", "user")
	wantTop(t, "keys", byKey, truth, some, share)
	wantValues(t, "values", byValue, truth, some, share)
	return byValue.GetLookedAt()
}

func TestAccuracyBelowTheRate(t *testing.T) {
	const rate = 1 << 30 // no test reaches it
	bubble.Subtest(t, "zipf", func(t *testing.T) {
		checks := 30_000
		if *fullSize {
			checks = 1_000_000
		}
		if got := wantZipf(t, startUsageSite(t, rate), checks, 20, 0.01); got != 1 {
			t.Errorf("looked at %v, want 1", got)
		}
	})
	bubble.Subtest(t, "access log", func(t *testing.T) { replayRealLog(t, startUsageSite(t, rate)) })
}

func TestAccuracyOfASample(t *testing.T) {
	if !*fullSize {
		t.Skip("a sample needs millions of checks: run make watch-accuracy")
	}
	// A fifth of the usual rate makes the nodes of a small machine sample as those of a large one do.
	if got := wantZipf(t, startUsageSite(t, 10_000), 3_000_000, 18, 0.1); got >= 1 {
		t.Error("no sample was taken")
	}
}

func replayRealLog(t *testing.T, c *nodetest.Cluster) {
	records, err := accesslog.All(accesslog.NewReader(reallog.Open(t), accesslog.Format{}))
	if err != nil {
		t.Fatal(err)
	}
	truth := map[string]map[string]uint64{"client_ip": {}, "path": {}}
	requests := make([][]*weirv1.Attribute, len(records))
	for i := range records {
		for name, value := range records[i].Attributes() {
			requests[i] = append(requests[i], &weirv1.Attribute{Key: name, Value: value})
			if truth[name] != nil {
				truth[name][value]++
			}
		}
	}
	sendChecks(t, c, len(requests), func(i int) []*weirv1.Attribute { return requests[i] })
	byKey, clients := askTop(t, c, "clients", "client_ip")
	_, paths := askTop(t, c, "clients", "path")
	wantTop(t, "keys", byKey, truth["client_ip"], 20, 0)
	wantValues(t, "clients", clients, truth["client_ip"], 20, 0)
	wantValues(t, "paths", paths, truth["path"], 20, 0)
}
