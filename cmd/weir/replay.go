package main

import (
	"context"
	"time"

	"github.com/weir-io/weir/cmd/weir/internal/console"
	"github.com/weir-io/weir/cmd/weir/internal/logfiles"
	"github.com/weir-io/weir/cmd/weir/internal/nodes"
	"github.com/weir-io/weir/cmd/weir/internal/replay"
)

type replayCmd struct {
	logfiles.Flags
	Addr     []string      `env:"WEIR_ADDR" default:"127.0.0.1:7070" placeholder:"HOST:PORT" help:"gRPC addresses of nodes; one is enough, it names the others (default ${default}, ${env})."`
	Domain   string        `placeholder:"NAME" help:"Domain to ask in; default: the only one the cluster has."`
	Speed    float64       `default:"0" placeholder:"FACTOR" help:"Pace: 1 as the log, 60 sixty times as fast, 0 as fast as the cluster answers."`
	InFlight int           `default:"64" placeholder:"N" help:"How many checks may wait for an answer at a time (default ${default})."`
	Timeout  time.Duration `default:"5s" placeholder:"TIME" help:"How long to wait for one answer."`

	nodes.Security `group:"TLS and key"`
}

// Help is shown by --help.
func (replayCmd) Help() string {
	return `Sends every request of the log as a check, in the order of its timestamps and in turn through all nodes. Time is the cluster's, not the log's: without --speed a day passes in a second, and much is denied; weir simulate keeps to the log's own time. Malformed lines are counted and left out.

Exits 1 when a check got no answer.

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
