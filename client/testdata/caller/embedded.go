package main

import (
	"context"
	"flag"
	"log"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/node/embedded"
)

func init() {
	var cfg embedded.Config
	flag.StringVar(&cfg.GossipAddr, "gossip-addr", "", "of the embedded node; the arguments are then its seeds")
	flag.StringVar(&cfg.PeerAddr, "peer-addr", "", "of the embedded node")
	flag.StringVar(&cfg.HTTPAddr, "http-addr", "", "of the embedded node")
	flag.Func("embed", "run a node with these policies in this process", func(path string) error {
		connect = func() (*client.Client, error) {
			cfg.PoliciesPath, cfg.Join = path, flag.Args()
			if len(cfg.Join) > 0 {
				cfg.Secret = "the secret of a benchmark"
			}
			n, err := embedded.Start(context.Background(), cfg)
			if err != nil {
				log.Fatal(err)
			}
			return n.Client(), nil
		}
		return nil
	})
}
