// Package process builds weir, and runs it and other programs for tests and chaos runs.
//
// [Start] is for programs, [Launch] for tests, and [Cluster] for tests that start and stop `weir serve` again and
// again. A [Process] is safe for concurrent use, and a [Node] is not. Each process has one goroutine, which ends
// with it. A test waits at most [poll.Patience] for a process. On Linux a process is killed when its parent ends.
package process

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
)

// A Process is a program that was started.
type Process struct {
	cmd   *exec.Cmd
	log   string
	ended chan struct{} // is closed after err is set
	err   error
}

// Start starts a command. Output for which the command has no writer is appended to the file log. The caller must
// see to it that the process ends.
func Start(cmd *exec.Cmd, log string) (*Process, error) {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = out.Close() }() // the process writes through a descriptor of its own
	if cmd.Stdout == nil {
		cmd.Stdout = out
	}
	if cmd.Stderr == nil {
		cmd.Stderr = out
	}
	endWithParent(cmd)
	p, started := &Process{cmd: cmd, log: log, ended: make(chan struct{})}, make(chan error)
	go func() {
		defer close(p.ended)
		runtime.LockOSThread() // for Linux the parent is this thread, so no other goroutine may end it
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			p.err = cmd.Wait()
		}
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return p, nil
}

// Launch starts a command, and kills it when the test ends. A test that fails shows the output.
// Unless the command names a state directory, it gets an empty one, so a node meets no data of another test.
func Launch(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	cmd.Env = append([]string{"XDG_STATE_HOME=" + t.TempDir()}, cmd.Environ()...) // a later value wins
	return launch(t, cmd, newLog(t, filepath.Base(cmd.Path)))
}

func launch(t testing.TB, cmd *exec.Cmd, log string) *Process {
	t.Helper()
	p, err := Start(cmd, log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return p
}

// newLog returns the path for a log that is shown if the test fails.
func newLog(t testing.TB, name string) string {
	path := filepath.Join(t.TempDir(), "log")
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("log of %s:\n%s", name, readLog(path))
		}
	})
	return path
}

func readLog(path string) string {
	text, _ := os.ReadFile(path) // there is none before the first start
	return string(text)
}

// Logged returns what the log holds so far.
func (p *Process) Logged() string { return readLog(p.log) }

// Signal sends a signal. It returns an error if the process has ended.
func (p *Process) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

// Done returns a channel that is closed when the process has ended.
func (p *Process) Done() <-chan struct{} { return p.ended }

// Ended reports whether the process has ended.
func (p *Process) Ended() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// Wait waits until the process has ended, and returns an [exec.ExitError] unless its exit code is 0. A process that
// takes longer than [poll.Patience] is killed.
func (p *Process) Wait() error { return p.KillAfter(poll.Patience) }

// KillAfter is Wait with a time limit of its own.
func (p *Process) KillAfter(limit time.Duration) error {
	select {
	case <-p.ended:
	case <-time.After(limit):
		p.Kill()
	}
	return p.err
}

// Kill ends the process at once, if it still runs, and waits for that.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // it may have ended
	<-p.ended
}

// Await calls check until it returns nil. It ends the test as soon as the process has ended without that.
func (p *Process) Await(t poll.TB, what string, check func() error) {
	t.Helper()
	poll.Eventually(t, what, func() error {
		ended := p.Ended() // it is read first, so that check sees all that the process did
		err := check()
		if err != nil && ended {
			t.Fatalf("the process ended (%v) during the wait for %s: %v", p.cmd.ProcessState, what, err)
		}
		return err
	})
}

// AwaitListener waits until a TCP address accepts connections.
func (p *Process) AwaitListener(t poll.TB, addr string) {
	t.Helper()
	p.Await(t, filepath.Base(p.cmd.Path)+" to listen at "+addr, func() error {
		conn, err := net.DialTimeout("tcp", addr, time.Second)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// Output runs a command to its end and returns its standard output. An error has the command and all its output.
func Output(cmd *exec.Cmd) (string, error) {
	var out, diagnostics strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &diagnostics
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%v: %w: %s%s", cmd, err, &diagnostics, &out)
	}
	return out.String(), nil
}
