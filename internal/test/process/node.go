package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/test/freeaddr"
)

// A Node has the settings of `weir serve`, and its process while one runs. A test may change ID, Args and Env
// between two starts.
type Node struct {
	*Process // is nil before Launch, and after Stop

	ID, Dir            string
	GRPC, HTTP, Gossip string   // are addresses on loopback
	Args, Env          []string // lack the id, and the environment of the test
	Log                string   // is the file that all processes of the node append to

	t testing.TB
}

// Cluster returns the nodes n1, n2 and so on, which know each other's addresses and do not run yet. Their data
// directories lie in dir, and args are further flags for all of them.
func Cluster(t testing.TB, dir string, size int, args ...string) []*Node {
	nodes, seeds := make([]*Node, size), make([]string, size)
	for i := range seeds {
		seeds[i] = Addr(t)
	}
	for i := range nodes {
		id := fmt.Sprint("n", i+1)
		n := &Node{
			ID: id, Dir: filepath.Join(dir, id), Log: newLog(t, id), GRPC: Addr(t), HTTP: Addr(t), Gossip: seeds[i], t: t,
		}
		n.Args = append([]string{
			"serve", "--data-dir", n.Dir,
			"--grpc-addr", n.GRPC, "--http-addr", n.HTTP, "--peer-addr", Addr(t), "--gossip-addr", n.Gossip,
		}, args...)
		if size > 1 {
			n.Args = append(n.Args, "--join", strings.Join(seeds, ","))
		}
		nodes[i] = n
	}
	return nodes
}

// reserved has the addresses that Addr has given to tests that still run.
var reserved sync.Map

// Addr returns a free loopback address. It does not return it again until the test has ended, so a stopped node
// keeps its addresses.
func Addr(t testing.TB) string {
	for {
		addr := freeaddr.Free(t)
		if _, taken := reserved.LoadOrStore(addr, nil); !taken {
			t.Cleanup(func() { reserved.Delete(addr) })
			return addr
		}
	}
}

// Launch starts a binary as the node, and does not wait until it is ready. It is killed when the test ends.
func (n *Node) Launch(binary string) {
	n.t.Helper()
	cmd := exec.Command(binary, slices.Concat(n.Args, []string{"--node-id", n.ID})...)
	cmd.Env = append(os.Environ(), n.Env...)
	n.Process = launch(n.t, cmd, n.Log)
}

// Logged returns what all processes of the node have written so far.
func (n *Node) Logged() string { return readLog(n.Log) }

// AwaitFailure waits until the process has ended by itself, with exit code 1 and a text in the log.
func (n *Node) AwaitFailure(text string) {
	n.t.Helper()
	err := n.Wait()
	if n.cmd.ProcessState.ExitCode() != 1 || !strings.Contains(n.Logged(), text) {
		n.t.Fatalf("%s ended with %v, want code 1 and %q in its log", n.ID, err, text)
	}
	n.Process = nil
}

func (n *Node) node() *Node { return n }

// Stop signals the nodes that were launched, all at once, and waits for them. The test fails if one had ended by
// itself, or does not exit with 0 after SIGTERM. N is *Node or a type that embeds it.
func Stop[N interface{ node() *Node }](signal syscall.Signal, nodes ...N) {
	var running []*Node
	for _, outer := range nodes {
		if n := outer.node(); n.Process != nil {
			running = append(running, n)
			if err := n.Signal(signal); err != nil {
				n.t.Errorf("signal %q to %s: %v", signal, n.ID, err)
			}
		}
	}
	for _, n := range running {
		if err := n.Wait(); err != nil && signal == syscall.SIGTERM {
			n.t.Errorf("%s after SIGTERM: %v", n.ID, err)
		}
		n.Process = nil
	}
}
