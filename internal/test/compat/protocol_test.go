//go:build slow

package compat

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
)

// Each node in turn is the last one of the last release, stops, and returns with that release. The upgrade ends only when
// all run this tree. From then on that release neither opens a data directory, nor gets into the cluster with an earlier one.
func TestUpgradeEndsWithItsLastNode(t *testing.T) {
	t.Parallel()
	forLastRelease(t, func(t *testing.T, r release) {
		old, present := r.binary(t), thisTree.binary(t)
		nodes := newCluster(t, volume.InMemory(t), 3)
		restart := func(binary string, p *server) {
			process.Stop(syscall.SIGTERM, p)
			start(binary, p)
			settle(t, nodes)
		}
		startExhausted(t, old, nodes)
		restart(present, nodes[1])
		restart(present, nodes[2])
		for i, last := range nodes {
			process.Stop(syscall.SIGTERM, last)
			poll.Eventually(t, "the leader to log the node that it waits for", poll.True(func() bool {
				return slices.ContainsFunc(nodes, func(p *server) bool {
					return strings.Contains(p.Logged(), fmt.Sprintf("or are removed\" nodes=n%d\n", i+1))
				})
			}))
			time.Sleep(2 * time.Second) // the leader looks four times in a second
			start(old, last)
			settle(t, nodes)
			last.checkExhausted()
			checkProtocol(t, format.OldestProtocol, nodes...)
			if i+1 < len(nodes) {
				restart(old, nodes[i+1])
				restart(present, last)
			}
		}

		n3, earlier := nodes[2], volume.InMemory(t)
		process.Stop(syscall.SIGTERM, n3)
		must(t, os.CopyFS(earlier, os.DirFS(n3.Dir)))
		start(present, n3)
		awaitUpgraded(t, nodes)
		for _, p := range nodes {
			process.Stop(syscall.SIGTERM, p)
			p.Launch(old)
			p.AwaitFailure(fmt.Sprint("a newer release of weir wrote it, in format ", format.DataDir))
			start(present, p)
			settle(t, nodes)
			checkProtocol(t, format.NewestProtocol, p)
		}

		process.Stop(syscall.SIGTERM, n3)
		must(t, os.RemoveAll(n3.Dir))
		must(t, os.CopyFS(n3.Dir, os.DirFS(earlier)))
		n3.Launch(old)
		n3.checkGivesNoVerdict("n1, n2 run a much newer release")
		poll.Eventually(t, "the upgraded nodes to log the way out", poll.True(func() bool {
			return strings.Contains(nodes[0].Logged(), "n3 runs "+format.OldestRelease+", which this cluster refuses")
		}))
		restart(present, n3)
		for _, p := range nodes {
			p.checkExhausted()
		}
	})
}

// hasProtocol returns an error unless the metrics of a node show a version of the peer protocol.
func (p *server) hasProtocol(want int) error {
	_, page, err := p.request(http.MethodGet, "/metrics")
	_, rest, _ := strings.Cut(page, "\nweir_peer_protocol ")
	if got, _, _ := strings.Cut(rest, "\n"); err == nil && got != fmt.Sprint(want) {
		return fmt.Errorf("%s has the peer protocol %q, want %d", p.ID, got, want)
	}
	return err
}

func checkProtocol(t *testing.T, want int, nodes ...*server) {
	t.Helper()
	for _, p := range nodes {
		must(t, p.hasProtocol(want))
	}
}

// awaitUpgraded waits until all nodes know that the upgrade has ended.
func awaitUpgraded(t *testing.T, nodes []*server) {
	t.Helper()
	for _, p := range nodes {
		poll.Eventually(t, "the end of the upgrade", func() error { return p.hasProtocol(format.NewestProtocol) })
	}
}
