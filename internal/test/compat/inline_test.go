//go:build slow

package compat

import (
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Inline counts outlast the first policy and the restarts around it, whichever release founded the cluster.
func TestFirstPolicyKeepsInlineCounts(t *testing.T) {
	t.Parallel()
	forReleases(t, "copies", func(t *testing.T, r release) {
		old, present := r.binary(t), thisTree.binary(t)
		for _, founder := range []string{old, present} {
			p, left := newCluster(t, volume.InMemory(t), 1)[0], uint64(1000)
			take := func(when string) {
				got, err := weirv1.NewLimiterClient(p.conn).Check(t.Context(), &weirv1.CheckRequest{Domain: "app", Limit: &weirv1.InlineLimit{
					Name: "quota", Key: []byte("ann"), Algorithm: weirv1.Algorithm_ALGORITHM_TOKEN_BUCKET, Count: 1000, Period: 366 * 86400,
				}})
				left--
				if err != nil || got.GetRemaining() != left || got.GetDegraded() {
					t.Fatalf("founded by %s, %s: %v, %v; want %d left", founder, when, got, err, left)
				}
			}
			restart := func(binary string) {
				process.Stop(syscall.SIGTERM, p)
				start(binary, p)
			}
			start(founder, p)
			take("at first")
			restart(present)
			take("after a restart")
			p.apply(change{Domain: "shop", Text: slowQuota})
			take("after the first policy")
			restart(present)
			take("after a restart with that policy")
		}
	})
}
