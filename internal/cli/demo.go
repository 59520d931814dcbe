package cli

import (
	"context"
	"log/slog"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/demo"
)

type demoCmd struct {
	Duration time.Duration `default:"8s" placeholder:"TIME" help:"How long to drive traffic."`
	Clients  int           `name:"concurrency" default:"24" help:"How many clients ask at the same time, spread over the nodes."`
	Rate     int           `default:"2400" help:"Checks per second, for all clients together."`
	Seed     uint64        `default:"1" help:"Seed of the traffic."`
	Serve    bool          `help:"Afterwards keep the nodes and a light traffic running, to look at the dashboard, until Ctrl-C."`
	Verbose  bool          `short:"v" help:"Show the logs of the nodes."`
}

// Help is shown by --help.
func (demoCmd) Help() string {
	return `Starts three nodes in this process, on free ports of loopback and with real sockets between them, applies policies of every algorithm through raft, and asks all three nodes at once for hot and cold keys. Then it compares what was admitted with what an exact limiter would have admitted, as computed by a reference model that shares no code with the limiter. The demo leaves no files or processes behind.

Exits 0 when every response was exact, 1 when not.

Examples:

  weir demo --duration 20s --concurrency 64
  weir demo --serve`
}

// Run runs the demo.
func (c *demoCmd) Run(ctx context.Context, s *console.Streams, manual manualFiles) error {
	log := slog.New(slog.DiscardHandler)
	if c.Verbose {
		log = slog.New(slog.NewTextHandler(s.Err, nil))
	}
	cfg := demo.Config{Duration: c.Duration, Clients: c.Clients, Rate: c.Rate, Seed: c.Seed, Serve: c.Serve, Manual: manual.FS}
	return cfg.Run(ctx, s, log)
}
