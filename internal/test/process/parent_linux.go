package process

import (
	"os/exec"
	"syscall"
)

// endWithParent has the kernel kill the process, since a test that panics or times out runs no cleanups.
func endWithParent(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
}
