package node

import (
	"net"
	"strings"

	"github.com/weir-io/weir/internal/base/loopback"
	"github.com/weir-io/weir/listen"
)

// The values of Config.Auth.
const (
	authOn  = "on"
	authOff = "off"
)

// exposed returns the first listener that other machines can reach, with its flag. Both are empty if there is none.
func (c *Config) exposed() (flag, addr string) {
	for _, l := range c.listeners() {
		if _, ok := listen.Socket(l.addr); ok {
			continue
		}
		if host, _, err := net.SplitHostPort(l.addr); err == nil && !loopback.Host(host) {
			return l.flag, l.addr
		}
	}
	return "", ""
}

// authOn reports whether callers need credentials. Insecure alone does not turn them off for a node with
// a certificate: the image sets it.
func (c *Config) authOn() bool {
	flag, _ := c.exposed()
	return c.Auth == authOn || c.Auth == "" && flag != "" && (!c.Insecure || c.TLSCert != "")
}

// plaintext reports whether other machines can reach a node that does not encrypt everything.
func (c *Config) plaintext() bool {
	flag, _ := c.exposed()
	return flag != "" && (c.TLSCert == "" || c.GossipKeys == "")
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
		{"--gossip-keys", c.GossipKeys != ""}, {"--auth on", c.authOn()},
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
	if flag, addr := c.exposed(); !c.Insecure && (c.plaintext() || c.unguarded()) {
		bad(flag, "%q is beyond loopback, where a node needs %s: give what is missing (`weir cert` makes the files), "+
			"bind a loopback address, or give --insecure on a network you trust", addr, strings.Join(c.lacks(), ", "))
	}
}
