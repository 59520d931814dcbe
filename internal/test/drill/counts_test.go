//go:build slow

package drill

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// quotas are 1000 hits in a window that outlasts a drill, in the default mode and in strict.
const quotas = `domain: quota
policies:
  - {name: default, match: {mode: default}, key: [client], limits: [{algorithm: fixed_window, rate: 1000/366d}]}
  - {name: strict, match: {mode: strict}, key: [client], partition_mode: strict, limits: [{algorithm: fixed_window, rate: 1000/366d}]}
`

// customers is enough keys for most partitions to have one of each kind.
const customers = 6000

// usedBy returns how much of its quota a customer has used.
func usedBy(customer int) uint32 { return []uint32{0, 100, 1000}[customer%3] }

// askCustomers charges all customers with what they use, or looks at their quotas.
func askCustomers(n *node, peek bool) ([]*weirv1.CheckResponse, error) {
	batch := &weirv1.CheckBatchRequest{}
	for k := range customers {
		r := &weirv1.CheckRequest{Domain: "quota", Peek: peek || usedBy(k) == 0, Attributes: []*weirv1.Attribute{
			{Key: "mode", Value: []string{"default", "strict"}[k%2]}, {Key: "client", Value: fmt.Sprint(k)},
		}}
		if !r.Peek {
			r.Hits = usedBy(k)
		}
		batch.Requests = append(batch.Requests, r)
	}
	r, err := n.CheckBatch(n.t.Context(), batch)
	return r.GetResponses(), err
}

// exact returns an error unless every customer has what it should, by an answer that is not degraded.
func exact(n *node) error {
	answers, err := askCustomers(n, true)
	for k, r := range answers {
		if r.GetRemaining() != uint64(1000-usedBy(k)) || r.GetDegraded() {
			return fmt.Errorf("customer %d has used %d: %v", k, usedBy(k), r)
		}
	}
	return err
}

// chargeCustomers lets the customers use their quotas, once every partition is in its place.
func chargeCustomers(n *node) {
	n.applied(quotas)
	_, err := weir(n.t, "cluster", "wait", "--addr", n.GRPC)
	must(n.t, err)
	_, err = askCustomers(n, false)
	must(n.t, err)
	must(n.t, exact(n))
}

// replicated waits until the replicas have all that the nodes have admitted so far.
func replicated(nodes ...*node) {
	began := time.Now()
	for _, n := range nodes {
		poll.Eventually(n.t, "the replicas of "+n.ID, poll.True(func() bool {
			since := time.Since(began).Seconds() // is read first, so that a slow answer cannot pass for a small lag
			return n.metric("weir_replica_lag_seconds") < since
		}))
	}
}

// copiedLocally waits until the data directories have all that the nodes have admitted or replicated so far.
func copiedLocally(nodes ...*node) {
	began := time.Now().Add(time.Second)
	for _, n := range nodes {
		poll.Eventually(n.t, "the local copy of "+n.ID, poll.True(func() bool {
			return time.Since(began).Seconds() > n.metric("weir_local_copy_lag_seconds")
		}))
	}
}

// The first answers of nodes that say they are ready are exact.
func TestTotalStopKeepsCounts(t *testing.T) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			nodes := newCluster(t, size, "--bootstrap-expect", fmt.Sprint(size))
			start(nodes...)
			sharing(nodes...)
			chargeCustomers(nodes[0])
			process.Stop(syscall.SIGTERM, nodes...)
			start(nodes...)
			must(t, exact(nodes[0]))

			copiedLocally(nodes...)
			process.Stop(syscall.SIGKILL, nodes...)
			start(nodes...)
			must(t, exact(nodes[0]))
		})
	}
}

func TestTotalStopWithOneNodeLost(t *testing.T) {
	nodes := newCluster(t, 3, "--bootstrap-expect", "3")
	start(nodes...)
	sharing(nodes...)
	chargeCustomers(nodes[0])
	copiedLocally(nodes...)
	process.Stop(syscall.SIGKILL, nodes...)
	start(nodes[1:]...)
	poll.Eventually(t, "the counts to come back", func() error { return exact(nodes[1]) })
}

func TestTotalStopWithOneOfTwoLost(t *testing.T) {
	nodes := newCluster(t, 2)
	nodes[0].Args = append(nodes[0].Args, "--bootstrap-expect", "1")
	start(nodes...)
	sharing(nodes...)
	chargeCustomers(nodes[0])
	copiedLocally(nodes...)
	process.Stop(syscall.SIGKILL, nodes...)
	start(nodes[0])
	must(t, exact(nodes[0]))
}

// Of five nodes, the two without a vote stand still until the others own their partitions.
func TestCountsComeBackAfterAPause(t *testing.T) {
	nodes := newCluster(t, 5, "--no-local-copy")
	for _, n := range nodes[:3] {
		n.Args = append(n.Args, "--bootstrap-expect", "3")
	}
	start(nodes[:3]...)
	start(nodes[3:]...)
	sharing(nodes...)
	chargeCustomers(nodes[0])
	replicated(nodes...)
	for _, n := range nodes[3:] {
		must(t, n.Signal(syscall.SIGSTOP))
	}
	sharing(nodes[:3]...)
	if err := exact(nodes[0]); !errtest.Contains(err, "has used") {
		t.Fatalf("got %v, want a wrong or degraded count of a partition that has started cold", err)
	}
	for _, n := range nodes[3:] {
		must(t, n.Signal(syscall.SIGCONT))
	}
	began := time.Now()
	poll.Eventually(t, "the counts to come back", func() error { return exact(nodes[0]) })
	t.Logf("the counts are back %v after the pause", time.Since(began))
}

// A file that is damaged, or a disk that is full or hangs, costs no check. A full disk keeps the last copy.
func TestDiskOfTheLocalCopy(t *testing.T) {
	n := newCluster(t, 1)[0]
	disk := volume.Mount(t, n.Dir)
	start(n)
	chargeCustomers(n)
	warned := func(of string) {
		t.Helper()
		poll.Eventually(t, "a warning of "+of, poll.True(func() bool {
			log := n.Logged()
			return strings.Contains(log, of)
		}))
	}
	rounds := 0
	churn := func() { // new keys each time: a key that is spent does not change
		t.Helper()
		rounds++
		_, err := n.CheckBatch(t.Context(), group{"replay", fmt.Sprint(rounds, "-")}.batch(false))
		must(t, err)
		must(t, exact(n))
	}
	n.applied(shop())

	thaw := disk.Freeze()
	poll.Eventually(t, "the copy to fall behind", poll.True(func() bool {
		churn()
		return n.metric("weir_local_copy_lag_seconds") > 3
	}))
	thaw()

	free := disk.Fill()
	churn()
	warned("the disk is full")
	churn()
	must(t, n.Signal(syscall.SIGTERM))
	n.exits("are not saved")
	free()
	start(n)
	must(t, exact(n))

	process.Stop(syscall.SIGTERM, n)
	must(t, os.WriteFile(filepath.Join(n.Dir, "counts"), []byte("noise"), 0o600))
	start(n)
	warned("it is damaged")
	_, err := askCustomers(n, true)
	must(t, err)
}

// A cluster without --snapshot is backed up through one of its nodes, and begins again on another machine.
func TestBackupOfARunningCluster(t *testing.T) {
	nodes := newCluster(t, 3, "--bootstrap-expect", "3")
	start(nodes...)
	sharing(nodes...)
	chargeCustomers(nodes[0])
	backup := "file:" + volume.InMemory(t)
	_, err := weir(t, "snapshot", "save", "--addr", nodes[1].GRPC, "--to", backup)
	must(t, err)
	process.Stop(syscall.SIGKILL, nodes...)

	n := newCluster(t, 1)[0]
	_, err = weir(t, "snapshot", "restore", "--from", backup, "--data-dir", n.Dir, "--node-id", n.ID)
	must(t, err)
	start(n)
	must(t, exact(n))
}

// Three of five nodes restart while the other two are down. They have handed partitions to those two just before.
func TestCountsOutlastASecondLoss(t *testing.T) {
	nodes := newCluster(t, 5, "--counts-wait", "0s")
	for _, n := range nodes[:3] {
		n.Args = append(n.Args, "--bootstrap-expect", "3")
	}
	start(nodes[:3]...)
	start(nodes[3:]...)
	sharing(nodes...)
	chargeCustomers(nodes[0])
	copiedLocally(nodes...)
	process.Stop(syscall.SIGKILL, nodes[3:]...)
	sharing(nodes[:3]...)
	copiedLocally(nodes[:3]...)
	process.Stop(syscall.SIGKILL, nodes[:3]...)
	start(nodes[:3]...)
	start(nodes[3:]...)
	poll.Eventually(t, "the counts to come back", func() error { return exact(nodes[0]) })
}
