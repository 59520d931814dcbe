//go:build slow

package drill

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestLogReaderStallsOrExits(t *testing.T) {
	for _, fault := range []string{"stalls", "exits"} {
		t.Run(fault, func(t *testing.T) {
			reader, pipe, err := os.Pipe()
			must(t, err)
			defer func() { _, _ = reader.Close(), pipe.Close() }()
			n := newCluster(t, 1)[0]
			cmd := exec.Command(*binary, append(n.Args, "--node-id", n.ID)...)
			cmd.Stdout, cmd.Stderr, cmd.Env = pipe, pipe, os.Environ()
			for i := range 1000 { // their warnings fill the pipe and the queue
				cmd.Env = append(cmd.Env, fmt.Sprintf("WEIR_%s%d=1", strings.Repeat("X", 300), i))
			}
			if fault == "exits" {
				must(t, reader.Close())
			}
			n.Process = process.Launch(t, cmd)
			n.Await(t, "the node to be ready", n.ready)
			n.connect()
			n.applied("{domain: shop, policies: [{name: p, key: [], limits: [{algorithm: fixed_window, rate: 1/d}]}]}")
			_, err = n.Check(t.Context(), &weirv1.CheckRequest{Domain: "unknown"})
			must(t, err)
			if got := n.metric("weir_log_dropped_total"); got == 0 {
				t.Error("no line is counted as dropped")
			}
			if _, err := weir(t, "doctor", "--addr", n.GRPC); !errtest.Contains(err, "lines of the log are dropped") {
				t.Errorf("the doctor ends with %v, want it to name the log", err)
			}
			process.Stop(syscall.SIGTERM, n)
		})
	}
}
