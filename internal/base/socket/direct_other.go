//go:build !linux || 386

package socket

import "net"

// Direct returns c.
func Direct(c net.Conn) net.Conn { return c }
