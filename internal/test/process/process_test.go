//go:build unix

package process

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestLogAndExitCode(t *testing.T) {
	needShell(t)
	p := Launch(t, exec.Command("sh", "-c", "echo out; echo err >&2; exit 3"))
	if got, want := fmt.Sprint(p.Wait(), ": ", p.Logged()), "exit status 3: out\nerr\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMissingProgram(t *testing.T) {
	dir := t.TempDir()
	if _, err := Start(exec.Command(filepath.Join(dir, "none")), filepath.Join(dir, "log")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Start: %v, want %v", err, fs.ErrNotExist)
	}
}

func TestLateProcessIsKilled(t *testing.T) {
	needShell(t)
	p := Launch(t, exec.Command("sleep", "600"))
	if err := p.KillAfter(0); !errtest.Contains(err, "signal: killed") || !p.Ended() {
		t.Errorf("KillAfter: %v, and ended = %t; want an error and true", err, p.Ended())
	}
}

func TestChildrenOfAShellEndWithTheTest(t *testing.T) {
	needShell(t)
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Run("shell", func(t *testing.T) {
		cmd := exec.Command("sh", "-c", "sleep 600 &")
		cmd.Stdout = in
		if err := errors.Join(LaunchShell(t, cmd).Wait(), in.Close()); err != nil {
			t.Fatal(err)
		}
	})
	unbounded := out.SetDeadline(time.Now().Add(poll.Patience))
	_, err = io.ReadAll(out)
	if err := errors.Join(unbounded, err, out.Close()); err != nil {
		t.Errorf("the child still holds its output open: %v", err)
	}
}

// panicking turns the end of a test into a panic with its message.
type panicking struct{ *testing.T }

func (panicking) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestAwaitNoticesTheEnd(t *testing.T) {
	needShell(t)
	defer func() {
		if got, want := fmt.Sprint(recover()), "ended (exit status 3)"; !strings.Contains(got, want) {
			t.Errorf("Await failed with %q, want %q in it", got, want)
		}
	}()
	Launch(t, exec.Command("sh", "-c", "exit 3")).Await(panicking{t}, "nothing", func() error { return io.EOF })
}

// needShell skips a test if the programs that it starts are not installed.
func needShell(t *testing.T) {
	t.Helper()
	for _, program := range []string{"sh", "sleep"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
}
