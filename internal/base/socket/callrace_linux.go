//go:build !386 && race

package socket

import (
	"errors"
	"syscall"
)

// systemCall goes through package syscall, which tells the race detector that a write happens before its read.
func systemCall(trap, fd uintptr, p []byte) (int, syscall.Errno) {
	call := syscall.Write
	if trap == syscall.SYS_RECVFROM {
		call = syscall.Read
	}
	n, err := call(int(fd), p)
	errno, _ := errors.AsType[syscall.Errno](err)
	return n, errno
}
