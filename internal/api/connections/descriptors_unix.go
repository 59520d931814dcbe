//go:build unix

package connections

import (
	"math"
	"syscall"
)

// Descriptors returns the process's limit of open files, or 0 if it is not known.
func Descriptors() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return int(min(limit.Cur, math.MaxInt32))
}
