// Command embeddednode is a service with an embedded node, which takes some flags of `weir serve`. It is compiled in the
// module of each release, so it may only use names that all releases with node/embedded export. SIGTERM stops it in order.
package main

import (
	"context"
	"flag"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/embedded"
)

func main() {
	cfg := embedded.Config{Secret: "the secret of all copies", Logger: slog.Default()}
	flag.StringVar(&cfg.PoliciesPath, "policies", "", "as in weir serve")
	flag.StringVar(&cfg.GRPCAddr, "grpc-addr", "", "as in weir serve")
	flag.StringVar(&cfg.HTTPAddr, "http-addr", "", "as in weir serve")
	flag.StringVar(&cfg.PeerAddr, "peer-addr", "", "as in weir serve")
	flag.StringVar(&cfg.GossipAddr, "gossip-addr", "", "as in weir serve")
	join := flag.String("join", "", "as in weir serve")
	id := flag.String("node-id", "", "as in weir serve")
	_ = flag.CommandLine.Parse(os.Args[2:]) // the flags follow the word serve, and an error ends the program
	cfg.Join = strings.Split(*join, ",")
	cfg.Configure = func(c *node.Config) { // owners get little processor time on a busy machine
		c.NodeID, c.ForwardTimeout, c.CheckTimeout = *id, 5*time.Second, 10*time.Second
	}

	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	n, err := embedded.Start(context.Background(), cfg)
	if err != nil {
		log.Fatal(err)
	}
	<-stop
	if err := n.Close(context.Background()); err != nil {
		log.Fatal(err)
	}
}
