package cli

import (
	"net"
	"time"

	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/cli/console"
)

// proxyRestart has the flags with which a new proxy takes over from an old one.
type proxyRestart struct {
	ReusePort bool          `help:"Share the ports of --listen and --status-listen with other proxies that have this flag, so that a new one can start before the old one stops."`
	Grace     time.Duration `default:"20s" placeholder:"TIME" help:"How long requests in flight may take after SIGTERM (default ${default})."`
}

func (r *proxyRestart) check(addrs ...string) error {
	if r.Grace < 0 {
		return console.Usage("--grace: %v is negative: give a time, such as 10m", r.Grace)
	}
	for _, addr := range addrs {
		if _, isSocket := listen.Socket(addr); isSocket && r.ReusePort {
			return console.Usage("--reuse-port: %s has no port to share: listen at HOST:PORT", addr)
		}
	}
	return nil
}

// listen binds an address. leave leaves its port to the other proxies, and is nil unless the port is shared.
func (r *proxyRestart) listen(addr string) (l net.Listener, leave func(), err error) {
	if !r.ReusePort {
		l, err = listen.Listen(addr)
		return l, nil, err
	}
	shared, err := netstack.ListenShared(addr)
	if err != nil {
		return nil, nil, err
	}
	return shared, shared.Leave, nil
}
