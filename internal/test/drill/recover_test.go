//go:build slow

package drill

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const monthly = "domain: shop\npolicies: [{name: monthly, key: [user], limits: [{algorithm: fixed_window, rate: 1000/month}]}]\n"

// left charges each of 50 keys some hits, and returns what they have left together.
func (n *node) left(hits uint32) (sum uint64) {
	n.t.Helper()
	for user := range 50 {
		r, err := n.Check(n.t.Context(), &weirv1.CheckRequest{
			Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "user", Value: fmt.Sprint(user)}}, Hits: hits,
		})
		must(n.t, err)
		sum += r.GetRemaining()
	}
	return sum
}

// prints waits until the output of a command that asks this node has all the texts. The command may fail.
func (n *node) prints(command string, texts ...string) {
	n.t.Helper()
	poll.Eventually(n.t, "the output of "+command, func() error {
		out, err := weir(n.t, append(strings.Fields(command), "--addr", n.GRPC)...)
		out = strings.Join(strings.Fields(fmt.Sprint(out, err)), " ")
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return fmt.Errorf("%q is not in: %s", text, out)
			}
		}
		return nil
	})
}

// settles runs weir cluster wait.
func (n *node) settles(members int) {
	n.t.Helper()
	_, err := weir(n.t, "cluster", "wait", "--addr", n.GRPC, "--members", fmt.Sprint(members), "--timeout", "1m")
	must(n.t, err)
}

// exits waits until the process has ended by itself, with code 1 and a text in its log.
func (n *node) exits(text string) {
	n.t.Helper()
	n.AwaitFailure(text)
	must(n.t, os.Truncate(n.Log, 0))
}

// Two of three are killed. The survivor is recovered, and the two come back together with their old directories.
func TestRecoverLostQuorum(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3, "--bootstrap-expect", "3", "--snapshot", "file:"+volume.InMemory(t))
	survivor, former := nodes[0], nodes[1:]
	start(nodes...)
	survivor.applied(monthly)
	survivor.settles(3)
	survivor.left(100)
	copied(nodes...)
	process.Stop(syscall.SIGKILL, former...)
	survivor.prints("cluster members", "n2 unreachable", "n3 unreachable", "needs n2 or n3")
	survivor.prints("cluster wait --timeout 1ms", "exit status 3", "no leader")
	if _, err := weir(t, "cluster", "recover", "--data-dir", survivor.Dir, "--yes"); !strings.Contains(fmt.Sprint(err), "in use") {
		t.Fatalf("recover of a running node: %v", err)
	}
	process.Stop(syscall.SIGKILL, survivor)
	_, err := weir(t, "cluster", "recover", "--data-dir", survivor.Dir, "--yes")
	must(t, err)

	// Nothing can stop the former majority while it does not reach the survivor.
	start(former...)
	former[0].applied(onePolicy("former", "unwanted"))
	start(survivor)
	for _, n := range former {
		n.exits("recovered without it")
	}
	survivor.settles(1)
	process.Stop(syscall.SIGTERM, survivor)
	launch(former...)
	for _, n := range former {
		n.exits("recovered without it")
		must(t, os.RemoveAll(n.Dir))
	}
	start(nodes...)
	survivor.settles(3)
	for _, n := range nodes {
		if page, err := n.get("/v1/policies"); err != nil || strings.Contains(page, "unwanted") || !strings.Contains(page, "monthly") {
			t.Errorf("policies of %s: %s, %v", n.ID, page, err)
		}
	}
	if got := nodes[2].left(1); got != 50*899 {
		t.Errorf("the keys have %d left, want %d", got, 50*899)
	}
	process.Stop(syscall.SIGKILL, survivor)
	nodes[1].applied(onePolicy("later", "wanted"))
}

// Two of three come back with empty directories, and run throughout the recovery.
func TestRecoverBesideEmptiedVoters(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3, "--bootstrap-expect", "3")
	survivor, emptied := nodes[0], nodes[1:]
	start(nodes...)
	survivor.applied(monthly)
	process.Stop(syscall.SIGKILL, emptied...)
	must(t, errors.Join(os.RemoveAll(emptied[0].Dir), os.RemoveAll(emptied[1].Dir)))
	survivor.prints("cluster members", "no leader") // a leader that has not stepped down yet would fill their logs
	launch(emptied...)
	survivor.prints("cluster members", "n2 and n3 have lost their data", "waiting will not help")
	survivor.prints("cluster remove n2", "waiting will not help")
	emptied[0].says("waiting will not help")
	process.Stop(syscall.SIGTERM, survivor)
	// The command is killed ever later, until it gets through.
	for wait := time.Millisecond; ; wait += wait / 16 {
		cmd := exec.Command(*binary, "cluster", "recover", "--data-dir", survivor.Dir, "--yes")
		err := process.Launch(t, cmd).KillAfter(wait)
		if cmd.ProcessState.Exited() {
			must(t, err)
			break
		}
	}
	start(survivor)
	survivor.settles(3)
	emptied[0].prints("policy get", "monthly")
}

// Nodes that are stopped one after the other leave the last one as the only voter. The others name it.
func TestLastVoterIsNamed(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3, "--bootstrap-expect", "3")
	start(nodes...)
	nodes[0].settles(3)
	for _, n := range nodes {
		process.Stop(syscall.SIGTERM, n)
	}
	launch(nodes[:2]...)
	for _, n := range nodes[:2] {
		n.says("needs n3 with")
		n.prints("cluster members", n.ID+" joining", "n3 unreachable", "needs n3 with")
	}
	start(nodes[2])
	nodes[0].settles(3)
}

// The procedure of docs/snapshots.md.
func TestReplaceANode(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 4, "--bootstrap-expect", "3")
	start(nodes[:3]...)
	nodes[0].applied(monthly)
	nodes[0].settles(3)
	nodes[0].left(100)
	nodes[0].settles(3) // and the replicas have the hits
	process.Stop(syscall.SIGKILL, nodes[2])
	start(nodes[3])
	nodes[0].prints("cluster members", "one more failure would lose the quorum: voter n3 is unreachable")
	nodes[0].prints("cluster remove n3", "n3 is removed")
	nodes[3].settles(3)
	if out, err := weir(t, "cluster", "members", "--addr", nodes[0].GRPC); err != nil || strings.Contains(out, "quorum") {
		t.Errorf("members after the replacement: %s, %v", out, err)
	}
	process.Stop(syscall.SIGKILL, nodes[1]) // wait has promised that every partition has its replica
	nodes[0].settles(2)
	if got := nodes[3].left(1); got != 50*899 {
		t.Errorf("the keys have %d left, want %d", got, 50*899)
	}
}
