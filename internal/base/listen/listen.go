// Package listen binds the addresses at which clients come in: host:port, or unix:PATH for a
// socket that only processes of this machine reach.
package listen

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/weir-io/weir/internal/base/netstack"
)

// unixScheme begins the address of a socket.
const unixScheme = "unix:"

// Socket returns the path of an address unix:PATH; ok is false for any other.
func Socket(addr string) (path string, ok bool) { return strings.CutPrefix(addr, unixScheme) }

// Listen binds an address. A socket that a process left behind when it was killed is replaced.
// The permissions of the file, which the umask sets, say who may connect to a socket.
func Listen(addr string) (net.Listener, error) {
	path, ok := Socket(addr)
	if !ok {
		return netstack.Listen("tcp", addr)
	}
	if info, err := os.Stat(path); err == nil && info.Mode()&os.ModeSocket != 0 {
		if conn, err := netstack.Dial(context.Background(), "unix", path); err == nil {
			return nil, errors.Join(fmt.Errorf("listen at %s: another process listens there", addr), conn.Close())
		}
		if err := os.Remove(path); err != nil {
			return nil, fmt.Errorf("replace an old socket: %w", err)
		}
	}
	return netstack.Listen("unix", path)
}

// Addr returns the address at which l is bound, as Listen takes it.
func Addr(l net.Listener) string {
	if l.Addr().Network() == "unix" {
		return unixScheme + l.Addr().String()
	}
	return l.Addr().String()
}
