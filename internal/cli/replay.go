package cli

import (
	"context"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/logfiles"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/cli/replay"
)

type replayCmd struct {
	logfiles.Flags
	Addr     []string      `env:"WEIR_ADDR" default:"127.0.0.1:7070" placeholder:"HOST:PORT" help:"gRPC addresses of nodes; one is enough, it names the others (default ${default}, ${env})."`
	Domain   string        `placeholder:"NAME" help:"Domain of the checks; default: the only one the cluster has."`
	Speed    float64       `default:"0" placeholder:"FACTOR" help:"Speed: 1 is the log's own pace, 60 is sixty times as fast, 0 is as fast as the cluster responds."`
	InFlight int           `default:"64" placeholder:"N" help:"How many checks may wait for a response at a time (default ${default})."`
	Timeout  time.Duration `default:"5s" placeholder:"TIME" help:"How long to wait for one response."`

	nodes.Security `group:"TLS and key"`
}

// Help is shown by --help.
func (replayCmd) Help() string {
	return `Sends every request of the log as a check, in timestamp order and round-robin across all nodes. The cluster uses its own clock, not the log's timestamps. Without --speed, a day of traffic may arrive in a second, so many requests are denied. weir simulate uses the log's timestamps instead. Malformed lines are counted and left out.

Exits 1 when a check got no response.

Examples:

  weir replay access.log.gz
  weir replay access.log --addr 10.0.0.1:7070,10.0.0.2:7070 --domain shop-api --speed 60
  weir replay --generate 100000 --seed 7 -o json`
}

// Run replays.
func (c *replayCmd) Run(ctx context.Context, s *console.Streams) error {
	cfg := replay.Config{Logs: c.Flags, Addr: c.Addr, Domain: c.Domain, Speed: c.Speed, InFlight: c.InFlight, Timeout: c.Timeout, Security: c.Security}
	return cfg.Run(ctx, s)
}
