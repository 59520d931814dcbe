//go:build !386 && !race

package socket

import (
	"syscall"
	"unsafe"
)

// systemCall calls recvfrom or sendto, which unlike read and write skip the kernel's layer of files. No signal interrupts
// them, since they never sleep.
func systemCall(trap, fd uintptr, p []byte) (int, syscall.Errno) {
	n, _, errno := syscall.RawSyscall6(trap, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)), syscall.MSG_NOSIGNAL, 0, 0)
	return int(n), errno
}
