package node

import (
	"strings"
	"testing"
)

func TestDefaultsBeyondLoopback(t *testing.T) {
	secure := func(c *Config) { c.TLSCA, c.TLSCert, c.TLSKey, c.GossipKeys = "ca", "crt", "key", "keys" }
	for _, c := range []struct {
		name, http     string
		change         func(*Config)
		refusal        string
		auth, insecure bool
	}{
		{name: "loopback", http: "127.0.0.1:1", change: func(*Config) {}},
		{name: "a socket", http: "unix:/run/weir", change: func(*Config) {}},
		{name: "auth on loopback", http: "localhost:1", change: func(c *Config) { c.Auth = "on" }, auth: true},
		{name: "secure", http: ":1", change: secure, auth: true},
		{name: "insecure", http: ":1", change: func(c *Config) { c.Insecure = true }, insecure: true},
		{name: "TLS without auth", http: ":1", change: func(c *Config) { secure(c); c.Insecure, c.Auth = true, "off" }, insecure: true},
		{name: "a needless flag", http: ":1", change: func(c *Config) { secure(c); c.Insecure = true }, auth: true},
		{name: "nothing", http: ":1", change: func(*Config) {}, refusal: "needs --tls-ca, --tls-cert, --tls-key, --gossip-keys:"},
		{name: "no gossip keys", http: ":1", change: func(c *Config) { secure(c); c.GossipKeys = "" }, refusal: "needs --gossip-keys:"},
		{name: "auth off", http: ":1", change: func(c *Config) { secure(c); c.Auth = "off" }, refusal: "needs --auth on:"},
		{name: "a wrong word", http: "[::1]:1", change: func(c *Config) { c.Auth = "yes" }, refusal: `--auth: "yes" is not on or off`},
	} {
		cfg := Default()
		cfg.HTTPAddr = c.http
		c.change(&cfg)
		err := cfg.Validate()
		if c.refusal != "" {
			if err == nil || !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("%s: Validate = %v, want %q", c.name, err, c.refusal)
			}
		} else if insecure := cfg.plaintext() || cfg.unguarded(); err != nil || cfg.authOn() != c.auth || insecure != c.insecure {
			t.Errorf("%s: error %v, auth %v, insecure %v; want none, %v, %v", c.name, err, cfg.authOn(), insecure, c.auth, c.insecure)
		}
	}
}
