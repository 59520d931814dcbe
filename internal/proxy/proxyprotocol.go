package proxy

import (
	"bytes"
	"errors"
	"net"
	"net/netip"

	"github.com/pires/go-proxyproto"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// A peerListener reads the PROXY protocol from trusted peers if Config.ProxyProtocol is set. It reports the peers that
// disagree with that setting. Its connections read the header at their first use, so a slow peer delays no other.
type peerListener struct {
	net.Listener
	proxy *Proxy
}

func (l peerListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	p, peer := l.proxy, httpattr.Peer(c.RemoteAddr().String())
	seen := &peerConn{Conn: c, proxy: p, peer: peer, wantsHeader: p.cfg.ProxyProtocol && p.cfg.Proxies.Contains(peer)}
	if !seen.wantsHeader {
		return seen, nil
	}
	proxied := proxyproto.NewConn(seen, proxyproto.WithPolicy(proxyproto.REQUIRE), proxyproto.SetReadHeaderTimeout(headerTimeout))
	return proxiedConn{Conn: proxied, raw: c}, nil
}

// A peerConn looks at the first bytes of a connection. Only one goroutine at a time may read it.
type peerConn struct {
	net.Conn
	proxy       *Proxy
	peer        netip.Addr
	wantsHeader bool
	hasBegun    bool
}

func (c *peerConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && !c.hasBegun {
		c.hasBegun = true
		c.noticeStart(b[:n])
	}
	return n, err
}

// noticeStart only reports, so it need not wait for a signature that arrives in parts.
func (c *peerConn) noticeStart(first []byte) {
	const telling = 5 // bytes, which is the whole signature of version 1
	if len(first) < telling {
		return
	}
	switch hasHeader := bytes.HasPrefix(first, proxyproto.SIGV1) || bytes.HasPrefix(first, proxyproto.SIGV2[:telling]); {
	case hasHeader == c.wantsHeader:
	case c.wantsHeader:
		c.proxy.notify(c.peer, "", "a trusted peer sends no PROXY protocol header, so its connections are closed: "+
			"make it send one, as send-proxy-v2 does in HAProxy, or remove --proxy-protocol")
	case c.proxy.cfg.Proxies.Contains(c.peer):
		c.proxy.notify(c.peer, "", "a trusted peer sends the PROXY protocol, so its requests fail: add --proxy-protocol")
	default:
		c.proxy.log.Warn("a peer that is not trusted sends the PROXY protocol, so its requests fail: "+
			"if it is your load balancer, add it to --trusted-proxies, and give --proxy-protocol", "peer", c.peer.String())
	}
}

func (c *peerConn) CloseWrite() error { return closeWrite(c.Conn) }

// A proxiedConn has the client's address of its PROXY protocol header as its RemoteAddr.
type proxiedConn struct {
	net.Conn
	raw net.Conn
}

func (c proxiedConn) CloseWrite() error { return closeWrite(c.raw) }

// closeWrite lets the server send a last response before it closes a connection with unread data.
func closeWrite(c net.Conn) error {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
