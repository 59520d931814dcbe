package rig

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/test/chaos/trace"
	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Node is one node of a cluster, whose processes come and go.
type Node struct {
	*Spec
	Admin   weirv1.AdminClient
	Limiter weirv1.LimiterClient

	cluster  *Cluster
	conn     *grpc.ClientConn
	cmd      *exec.Cmd        // nil while no process runs
	process  *process.Process // runs cmd
	starts   int
	unstarve func() // ends Starve and waits for it; nil if the node is not starved
}

// Addr returns where clients reach the node by gRPC.
func (n *Node) Addr() string { return at(n.Clients, grpcPort) }

// path returns the name of the node's data directory with a suffix.
func (n *Node) path(suffix string) string { return filepath.Join(n.cluster.cfg.Dir, n.ID+suffix) }

// RaftLog returns the file that raft keeps its log in.
func (n *Node) RaftLog() string { return n.path("/raft/raft.db") }

// Running reports whether a process of the node runs, as far as the cluster started and ended it.
func (n *Node) Running() bool { return n.cmd != nil }

// Start starts a process of the node. It does not wait until that is ready.
func (n *Node) Start() error {
	if n.Running() {
		return fmt.Errorf("start %s: it runs", n.ID)
	}
	cmd := n.cluster.Driver.Command(n.Spec)
	p, err := process.Start(cmd, n.path(".log")) // Close ends it at the latest
	if err != nil {
		return fmt.Errorf("start %s: %w", n.ID, err)
	}
	n.cmd, n.process = cmd, p
	n.starts++
	return nil
}

// alive returns an error if the node has no process, or if that has ended by itself.
func (n *Node) alive() error {
	if !n.Running() {
		return fmt.Errorf("%s does not run", n.ID)
	}
	if n.process.Ended() {
		return fmt.Errorf("%s has ended by itself: see %s", n.ID, n.path(".log"))
	}
	return nil
}

// signal sends a signal to the node's process.
func (n *Node) signal(s syscall.Signal) error {
	if n.unstarve != nil {
		n.unstarve()
		n.unstarve = nil
	}
	if err := n.alive(); err != nil {
		return err
	}
	if err := n.cluster.Driver.Signal(n.Spec, n.cmd.Process, s); err != nil {
		return fmt.Errorf("signal %q to %s: %w", s, n.ID, err)
	}
	return nil
}

// Pause stops the process without telling it.
func (n *Node) Pause() error { return n.signal(syscall.SIGSTOP) }

// Starve lets the process run for a twentieth of every period only, until Continue.
func (n *Node) Starve(period time.Duration) error {
	if err := n.Pause(); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	n.unstarve = func() {
		stop()
		<-done
	}
	after := func(d time.Duration, s syscall.Signal) bool {
		time.Sleep(d)
		return n.cluster.Driver.Signal(n.Spec, n.cmd.Process, s) == nil // the next signal reports an ended process
	}
	go func() {
		defer close(done)
		for runs := true; runs && ctx.Err() == nil; {
			runs = after(period-period/20, syscall.SIGCONT) && after(period/20, syscall.SIGSTOP)
		}
	}()
	return nil
}

// Continue lets a paused or starved process go on.
func (n *Node) Continue() error { return n.signal(syscall.SIGCONT) }

// SetClock makes the wall clock of the node wrong by a duration. Its process notices within 500 ms.
func (n *Node) SetClock(ahead time.Duration) error {
	return os.WriteFile(n.path(".clock"), []byte(ahead.String()), 0o600)
}

// Kill ends the process at once, as a crash would.
func (n *Node) Kill() error {
	if err := n.signal(syscall.SIGKILL); err != nil {
		return err
	}
	if err := n.process.Wait(); err == nil {
		return errors.Join(fmt.Errorf("%s ended by itself as it was killed", n.ID), n.gone())
	}
	return n.gone()
}

// Stop tells the process to end and waits for it. It is an error if its exit code is not 0.
func (n *Node) Stop(ctx context.Context) error {
	if err := n.signal(syscall.SIGTERM); err != nil {
		return err
	}
	return n.Wait(ctx)
}

// Abort tells the process to end, and once more while it drains. It is an error if it finishes the drain.
func (n *Node) Abort(ctx context.Context) error {
	draining, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if err := n.Stop(draining); !errors.Is(err, context.DeadlineExceeded) {
		return errors.Join(fmt.Errorf("%s ended before the second signal", n.ID), err)
	}
	if err := n.Stop(ctx); !errors.As(err, new(*exec.ExitError)) {
		return errors.Join(fmt.Errorf("the second signal did not end %s", n.ID), err)
	}
	return nil
}

// Wait waits for the process to end. The error wraps an [exec.ExitError] if its exit code is not 0.
func (n *Node) Wait(ctx context.Context) error {
	select {
	case <-n.process.Done():
		return errors.Join(n.process.Wait(), n.gone())
	case <-ctx.Done():
		return fmt.Errorf("wait for %s to end: %w", n.ID, ctx.Err())
	}
}

// gone forgets a process that has ended, and reads its trace.
func (n *Node) gone() error {
	n.cmd, n.process = nil, nil
	now, err := Clock()
	if err != nil {
		return err
	}
	text, err := os.ReadFile(n.path(".trace"))
	if errors.Is(err, os.ErrNotExist) {
		return nil // it ended before it had a control plane, or is built without the tag
	} else if err != nil {
		return err
	}
	records, err := trace.Read(bytes.NewReader(text))
	if err != nil {
		return fmt.Errorf("%s: %w", n.path(".trace"), err)
	}
	number := fmt.Sprintf("#%d", n.starts)
	n.cluster.traces[n.ID+number] = append(records, trace.End(now))
	return os.Rename(n.path(".trace"), n.path(number+".trace"))
}

// WaitReady waits until the node says that it is ready.
func (n *Node) WaitReady(ctx context.Context) error {
	defer n.conn.ResetConnectBackoff()
	err := Until(ctx, n.ID+" to be ready", func() (err error) {
		if n.Running() && !n.process.Ended() {
			_, err = n.get(ctx, "/readyz")
		}
		return err
	})
	return errors.Join(err, n.alive())
}

// Metrics returns the node's metrics by their names with labels, as `weir_rows{state="owner"}`. It is safe
// for concurrent use.
func (n *Node) Metrics(ctx context.Context) (map[string]float64, error) {
	text, err := n.get(ctx, "/metrics")
	if err != nil {
		return nil, err
	}
	values := map[string]float64{}
	for line := range strings.SplitSeq(text, "\n") {
		name, value, _ := strings.Cut(line, " ")
		if v, err := strconv.ParseFloat(value, 64); err == nil {
			values[name] = v
		}
	}
	return values, nil
}

// direct uses no proxy of the environment, and spares nodes the work of compressing.
var direct = &http.Client{Transport: &http.Transport{DisableCompression: true}, Timeout: 5 * time.Second}

func (n *Node) get(ctx context.Context, path string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+at(n.Clients, httpPort)+path, nil)
	if err != nil {
		return "", err
	}
	r, err := direct.Do(req)
	if err != nil {
		return "", err
	}
	body, err := io.ReadAll(r.Body)
	if r.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s of %s: %s: %s", path, n.ID, r.Status, body)
	}
	return string(body), errors.Join(err, r.Body.Close())
}
