package node

import (
	"strings"

	"github.com/weir-io/weir/internal/frontend/watchapi"
)

// maxHTTPHosts bounds Config.HTTPHosts.
const maxHTTPHosts = 64

// serveWatch answers clients' questions about usage and violations.
func (n *Node) serveWatch() {
	n.watchAPI = watchapi.New(watchapi.Config{
		Config: n.watchConfig(0), Stats: n.watch.stats, Usage: n.watch.usage, Violations: n.watch.violations,
		Cost: n.watch.cost, Accuracy: n.watch.accuracy, Alerts: n.alerts, Recorder: n.recorder(),
		Incidents: n.watch.incidents,
	})
	n.watchAPI.Register(n.grpc)
	n.watchAPI.Mount(n.http)
}

// validateHosts reports the names of Config.HTTPHosts that no request could have.
func (c *Config) validateHosts(bad func(flag, format string, args ...any)) {
	if len(c.HTTPHosts) > maxHTTPHosts {
		bad("http-hosts", "%d names are too many: give at most %d", len(c.HTTPHosts), maxHTTPHosts)
	}
	for _, name := range c.HTTPHosts {
		if name == "" || strings.ContainsAny(name, "/*@ ") {
			bad("http-hosts", "%.80q is not a host name: give one like weir.example.com, without scheme or wildcard", name)
		}
	}
}
