// Command clockednode is `weir serve` with a clock that a test sets. It is compiled in the module of each release, so it
// may only use names that all of them export. SIGTERM stops it in order.
package main

import (
	"context"
	"flag"
	"log"
	"net/http"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/weir-io/weir/node"
)

// A clock runs on from the time to which it was last set.
type clock struct{ ahead atomic.Int64 }

func (c *clock) Now() int64 { return time.Now().UnixNano() + c.ahead.Load() }

// set takes a time in RFC 3339.
func (c *clock) set(text string) error {
	at, err := time.Parse(time.RFC3339, text)
	if err == nil {
		c.ahead.Store(int64(time.Until(at)))
	}
	return err
}

// ServeHTTP sets the clock to the time in the parameter now.
func (c *clock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := c.set(r.FormValue("now")); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

func main() {
	cfg, c := node.Default(), new(clock)
	cfg.Clock, cfg.BucketMemory = c, 64<<20
	flag.StringVar(&cfg.NodeID, "node-id", "", "as in weir serve")
	flag.StringVar(&cfg.DataDir, "data-dir", "", "as in weir serve")
	flag.StringVar(&cfg.GRPCAddr, "grpc-addr", "", "as in weir serve")
	flag.StringVar(&cfg.HTTPAddr, "http-addr", "", "as in weir serve")
	flag.StringVar(&cfg.PeerAddr, "peer-addr", "", "as in weir serve")
	flag.StringVar(&cfg.GossipAddr, "gossip-addr", "", "as in weir serve")
	flag.Func("now", "the time at which the clock begins", c.set)
	clockAddr := flag.String("clock-addr", "", "the address of the HTTP server that sets the clock")
	_ = flag.CommandLine.Parse(os.Args[2:]) // the flags follow the word serve, and an error ends the program

	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	n, err := node.Start(context.Background(), cfg)
	if err != nil {
		log.Fatal(err)
	}
	server := http.Server{Addr: *clockAddr, Handler: c, ReadTimeout: time.Minute}
	go func() { log.Fatal(server.ListenAndServe()) }()
	<-stop
	if err := n.Close(context.Background()); err != nil {
		log.Fatal(err)
	}
}
