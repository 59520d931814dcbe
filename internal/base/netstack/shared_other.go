//go:build !unix || solaris

package netstack

import (
	"errors"
	"syscall"
)

func reusePort(_, _ string, _ syscall.RawConn) error {
	return errors.New("processes cannot share a port on this system")
}

func hasQueued(syscall.Conn) bool { return false }
