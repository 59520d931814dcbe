package netstack

import "net"

// A Layered is a listener whose TLS is not applied yet, so that the server can wrap the connections below TLS. It cannot
// wrap those above, because net/http speaks HTTP/2 only on a *tls.Conn. The server must call Secure, and accept from
// the result.
type Layered struct {
	net.Listener
	// Secure puts TLS on a listener.
	Secure func(net.Listener) net.Listener
	// Leave is [Shared.Leave] if the port is shared, and otherwise nil. The server must call it before it stops.
	Leave func()
}
