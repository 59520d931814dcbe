//go:build slow && unix

package envoy

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/process"
)

const spentKeys = 12

// callTimeout is the filter's timeout in the example. After it Envoy lets a request pass, as on a machine that stalls.
const callTimeout = time.Second

// maxLate bounds the requests that may pass by that timeout during one fault. They are sent one by one, so a stall
// lets one pass. A frozen node that Envoy did not avoid would let one pass in each second.
const maxLate = 1

// wantDenied sends requests of spent keys while a fault runs, and checks that none passes.
func (s *site) wantDenied(what string, fault func()) {
	s.t.Helper()
	var sent, late int
	var sender sync.WaitGroup
	done := make(chan struct{})
	sender.Go(func() {
		for ; ; sent++ {
			select {
			case <-done:
				return
			case <-time.After(20 * time.Millisecond):
			}
			began := time.Now()
			resp := s.get("/", "X-Api-Key", fmt.Sprint("spent", sent%spentKeys))
			if resp.StatusCode == http.StatusOK && time.Since(began) >= callTimeout {
				late++
			}
		}
	})
	func() {
		defer sender.Wait()
		defer close(done)
		fault()
	}()
	served := len(s.takeServed())
	s.t.Logf("%s: the service got %d of %d requests", what, served, sent)
	if served > late {
		s.t.Errorf("%s: %d requests passed before the call's timeout", what, served-late)
	}
	if late > maxLate {
		s.t.Errorf("%s: %d requests passed by the call's timeout, want at most %d", what, late, maxLate)
	}
}

func (s *site) signal(n *process.Node, signal syscall.Signal) {
	s.t.Helper()
	if err := n.Signal(signal); err != nil {
		s.t.Fatal(err)
	}
}

// The policy is strict, so nodes deny a spent key whatever they have lost. A request passes only if Envoy gets no verdict.
func TestSpentKeysStayDeniedWhileNodesFail(t *testing.T) {
	s := newSite(t, 3)
	s.apply(strings.Replace(threeADay(), "key: [api_key]", "key: [api_key]\n    partition_mode: strict", 1))
	s.start(s.withAddresses(read(examples + "envoy.yaml")))
	for i := range spentKeys {
		s.wantServed(3, "X-Api-Key", fmt.Sprint("spent", i))
	}
	// This comes first, because a crash loses the hits that replicas do not have yet.
	s.wantDenied("each node is drained and restarted", func() {
		for _, n := range s.nodes {
			process.Stop(syscall.SIGTERM, n)
			n.Launch(s.weir)
			s.settle()
		}
	})
	s.wantDenied("a node is killed", func() {
		process.Stop(syscall.SIGKILL, s.nodes[0])
		time.Sleep(3 * time.Second)
		s.nodes[0].Launch(s.weir)
		s.settle()
	})
	s.wantDenied("a node is killed and restarted at once", func() {
		process.Stop(syscall.SIGKILL, s.nodes[2])
		s.nodes[2].Launch(s.weir)
		s.settle()
	})
	s.wantDenied("a node is frozen", func() {
		s.signal(s.nodes[1], syscall.SIGSTOP)
		time.Sleep(3 * time.Second)
		s.signal(s.nodes[1], syscall.SIGCONT)
		s.settle()
	})
	s.wantDenied("two nodes are killed", func() {
		process.Stop(syscall.SIGKILL, s.nodes[0], s.nodes[1])
		time.Sleep(3 * time.Second)
	})

	last := s.nodes[2]
	process.Stop(syscall.SIGKILL, last)
	time.Sleep(3 * time.Second) // Envoy finds that no node is healthy
	last.Launch(s.weir)
	last.Await(t, "the node answers", func() error {
		if status := s.get("/", "X-Api-Key", "spent0").StatusCode; status != http.StatusTooManyRequests {
			return fmt.Errorf("status %d", status)
		}
		return nil
	})
	s.takeServed()
	s.wantDenied("no node is ready", func() { time.Sleep(4 * time.Second) })
	ready := must(client.Get("http://" + last.HTTP + "/readyz"))
	_ = ready.Body.Close()
	if ready.StatusCode == http.StatusOK {
		t.Error("the last node is ready, so the test has shown nothing")
	}
}
