//go:build unix

package process

import (
	"os/exec"
	"syscall"
	"testing"
)

// LaunchShell is [Launch] for a command that leaves other programs running. They are killed with it.
func LaunchShell(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p := Launch(t, cmd)
	t.Cleanup(func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }) // all may have ended
	return p
}
