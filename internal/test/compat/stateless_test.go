//go:build slow

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Three stateless nodes of a release are replaced one by one under load, and one of them goes back meanwhile. No check
// fails, and every count is exact. So both releases derive the same certificates from the gossip key.
func TestStatelessRollingUpgrade(t *testing.T) {
	t.Parallel()
	forLastRelease(t, func(t *testing.T, r release) {
		keys := filepath.Join(t.TempDir(), "gossip.keys")
		must(t, os.WriteFile(keys, keyring.Text(keyring.New()), 0o600))
		rollStateless(t, r.binary(t), thisTree.binary(t),
			"--stateless", "--gossip-keys", keys, "--bucket-memory", "64MiB", "--forward-timeout", "5s", "--check-timeout", "10s")
	})
}

// The same holds for embedded nodes, which derive the gossip key from their secret.
func TestEmbeddedRollingUpgrade(t *testing.T) {
	t.Parallel()
	forLastRelease(t, func(t *testing.T, r release) {
		rollStateless(t, r.program(t, "embeddednode"), thisTree.program(t, "embeddednode"))
	})
}

// rollStateless upgrades nodes, and then replaces all of them at once by the release again. The upgrade also brings a
// further domain.
func rollStateless(t *testing.T, old, present string, args ...string) {
	policies := map[string]string{old: slowQuota, present: slowQuota + "---\n" + document("search", "10/1s")}
	var nodes []*server
	c := new(caller)
	for _, n := range process.Cluster(t, t.TempDir(), 3, args...) {
		at := slices.Index(n.Args, "--data-dir")
		n.Args[at], n.Args[at+1] = "--policies", n.Dir+".yaml"
		must(t, os.WriteFile(n.Dir+".yaml", []byte(policies[old]), 0o600))
		nodes = append(nodes, &server{Node: n, t: t, caller: c})
	}
	start(old, nodes...)
	settle(t, nodes)
	l := startLoad(t, nodes)
	replace := func(binary string, some ...*server) {
		process.Stop(syscall.SIGTERM, some...)
		for _, p := range some {
			p.ID += "-next" // each process has another id
			must(t, os.WriteFile(p.Dir+".yaml", []byte(policies[binary]), 0o600))
		}
		start(binary, some...)
		settle(t, nodes)
	}
	// A stateless node that has stopped is gone for good, so an old one keeps running until the last step.
	for _, step := range []upgradeStep{{0, true}, {1, true}, {0, false}, {2, true}, {0, true}} {
		replace(step.binary(old, present), nodes[step.node])
		l.await(200)
	}
	awaitUpgraded(t, nodes)
	poll.Eventually(t, "the new domain", func() error { return nodes[0].hasDomains(2) })
	l.stop()
	for _, p := range nodes {
		poll.Eventually(t, "exact counts at "+p.ID, func() error { return l.countedBy(p) })
	}
	t.Logf("%d checks, %d of them degraded", l.checks.Load(), l.degraded.Load())

	replace(old, nodes...)
	poll.Eventually(t, "the earlier policies", func() error { return nodes[0].hasDomains(1) })
}

func (p *server) hasDomains(want int) error {
	got, err := p.admin().GetPolicies(p.t.Context(), &weirv1.GetPoliciesRequest{})
	if err == nil && len(got.GetDocuments()) != want {
		err = fmt.Errorf("the documents are %v, want %d", got.GetDocuments(), want)
	}
	return err
}
