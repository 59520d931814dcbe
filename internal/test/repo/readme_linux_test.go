package repo

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
)

// The embedded example enforces the README's policy, and hands its counts over on SIGTERM. One of two instances is no
// quorum, so the second instance would lose the counts without that handover.
func TestReadmeProgramKeepsItsCountsAfterSIGTERM(t *testing.T) {
	t.Parallel()
	// The policy is a token bucket of this size, which gets one token back in each refill.
	const burst, refill = 5, 12 * time.Second
	hosts := newNetwork(t, ipv4, "a", "b")
	program := filepath.Join(t.TempDir(), "site")
	if _, err := process.Output(exec.Command("go", "build", "-o", program, "./"+readmeProgram)); err != nil {
		t.Fatal(err)
	}
	listAll(hosts, "site")
	launch := func(h *host) *process.Process {
		h.write("limits.yaml", readmeBlock(t, "yaml"))
		instance := h.launch("echo $$ > pid; SECRET=the-secret-of-this-test exec " + program)
		h.await(instance, "curl -sS 127.0.0.1:8080")
		return instance
	}
	first := launch(hosts[0])
	allowed, began := 0, time.Now()
	exhaust := func(h *host) {
		poll.Eventually(t, "a 429 from "+h.name, func() error {
			status := h.run("curl -sS -o /dev/null -w '%{http_code}' --interface 127.0.0.2 127.0.0.1:8080")
			if status == "200" {
				allowed++
			}
			if status != "429" {
				return fmt.Errorf("got %s", status)
			}
			return nil
		})
	}
	exhaust(hosts[0])
	second := launch(hosts[1])
	hosts[0].stopNode(first)
	// A replica keeps denying for a while even without a handover. A new instance is ready only once there is a quorum.
	launch(hosts[0])
	exhaust(hosts[0])
	if most := burst + int(time.Since(began)/refill); allowed < burst || allowed > most {
		t.Errorf("%d requests were allowed, want %d to %d", allowed, burst, most)
	}
	hosts[1].stopNode(second)
}
