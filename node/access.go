package node

import (
	"net"
	"strings"

	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/base/loopback"
)

// The values of Config.Auth.
const (
	authOn  = "on"
	authOff = "off"
)

// exposed returns the first listener that other machines can reach, with its flag. Both are empty if there is none.
// For a stateless node it considers only the listeners for clients, since the gossip keys protect the others.
func (c *Config) exposed() (flag, addr string) {
	for _, l := range c.listeners() {
		if l.isExposed() && (!c.Stateless || !l.isForNodes()) {
			return l.flag, l.addr
		}
	}
	return "", ""
}

func (l listener) isExposed() bool {
	_, isSocket := listen.Socket(l.addr)
	host, _, err := net.SplitHostPort(l.addr)
	return !isSocket && err == nil && !loopback.Host(host)
}

// exposedWithoutKeys returns a listener of a stateless node that other machines can reach, and that no keys protect.
func (c *Config) exposedWithoutKeys() (l listener, found bool) {
	for _, l := range c.listeners() {
		if c.Stateless && !c.hasGossipKeys() && l.isForNodes() && l.isExposed() {
			return l, true
		}
	}
	return listener{}, false
}

// authOn reports whether callers need credentials. Insecure alone does not turn them off for a node with
// a certificate.
func (c *Config) authOn() bool {
	flag, _ := c.exposed()
	if c.Stateless && c.Auth == "" { // it has no principals, so only OpenID can authenticate a caller
		return flag != "" && c.OIDCIssuer != ""
	}
	return c.Auth == authOn || c.Auth == "" && flag != "" && (!c.Insecure || c.TLSCert != "")
}

// plaintext reports whether other machines can reach a node that does not encrypt everything.
func (c *Config) plaintext() bool {
	flag, _ := c.exposed()
	if c.Stateless {
		_, lacksKeys := c.exposedWithoutKeys()
		return lacksKeys || (flag != "" && c.TLSCert == "" && c.PublicCert == "")
	}
	return flag != "" && (c.TLSCert == "" || !c.setsGossipKeys())
}

// unguarded reports whether other machines can call the node without credentials.
func (c *Config) unguarded() bool {
	flag, _ := c.exposed()
	return flag != "" && !c.authOn()
}

// lacks returns the flags that the node needs beyond loopback and does not have.
func (c *Config) lacks() (flags []string) {
	for _, s := range []struct {
		flag string
		set  bool
	}{
		{"--tls-ca", c.TLSCA != ""}, {"--tls-cert", c.TLSCert != ""}, {"--tls-key", c.TLSKey != ""},
		{"--gossip-keys", c.setsGossipKeys()}, {"--auth on", c.authOn()},
	} {
		if !s.set {
			flags = append(flags, s.flag)
		}
	}
	return flags
}

// validateAccess reports the settings that would leave the node open to others.
func (c *Config) validateAccess(bad func(flag, format string, args ...any)) {
	if c.Auth != "" && c.Auth != authOn && c.Auth != authOff {
		bad("auth", "%.32q is not on or off", c.Auth)
	}
	if c.GossipKeys != "" && c.GossipKeysText != "" {
		bad("gossip-keys", "WEIR_GOSSIP_KEYS_TEXT gives the keys too: remove one of them")
	} else if _, err := c.parseGossipKeys(); err != nil {
		bad("gossip-keys", "in WEIR_GOSSIP_KEYS_TEXT, %v", err)
	}
	if c.Insecure || (!c.plaintext() && !c.unguarded()) {
		return
	}
	const otherwise = "bind a loopback address, or give --insecure on a network you trust"
	flag, addr := c.exposed()
	switch l, lacksKeys := c.exposedWithoutKeys(); {
	case lacksKeys:
		bad(l.flag, "%q is beyond loopback, where a stateless node needs --gossip-keys: give that "+
			"(`weir cert key` makes the file) or WEIR_GOSSIP_KEYS_TEXT, "+otherwise, l.addr)
	case c.Stateless:
		bad(flag, "%q is beyond loopback, where a stateless node needs --public-cert, --public-key and --oidc-issuer "+
			"with auth on: give what is missing, "+otherwise, addr)
	default:
		bad(flag, "%q is beyond loopback, where a node needs %s: give what is missing (`weir cert` makes the files), "+
			otherwise, addr, strings.Join(c.lacks(), ", "))
	}
}
