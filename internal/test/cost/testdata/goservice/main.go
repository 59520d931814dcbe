// Command goservice is the Go service of BenchmarkDefaults. It is also built with the packages of the last release.
//
// Its argument is its address. It asks the nodes in NODES, or the Redis in REDIS with the script SCRIPT, or else an embedded node.
package main

import (
	"context"
	"flag"
	"io"
	"log"
	"net/http"
	"net/netip"
	"os"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/node/embedded"
)

func main() {
	var cfg embedded.Config
	flag.StringVar(&cfg.PoliciesPath, "policies", "", "of the embedded node")
	flag.StringVar(&cfg.GRPCAddr, "grpc-addr", "", "of the embedded node")
	flag.StringVar(&cfg.HTTPAddr, "http-addr", "", "of the embedded node")
	flag.StringVar(&cfg.PeerAddr, "peer-addr", "", "of the embedded node")
	flag.StringVar(&cfg.GossipAddr, "gossip-addr", "", "of the embedded node")
	flag.Func("join", "the seeds of the embedded node", func(seeds string) error {
		cfg.Join, cfg.Secret = strings.Split(seeds, ","), "the secret of a benchmark"
		return nil
	})
	flag.Parse()

	handler := http.HandlerFunc(byScript)
	if os.Getenv("REDIS") == "" {
		limit := client.Middleware(connect(cfg), client.HTTPRequest("bench",
			client.FromHTTP([]netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}),
			client.FromHeader("client", "X-Client"), client.FromHeader("tier", "X-Tier")), client.MiddlewareOptions{})
		handler = limit(http.HandlerFunc(page)).ServeHTTP
	}
	log.Fatal(http.ListenAndServe(flag.Arg(0), handler))
}

func page(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") }

func connect(cfg embedded.Config) *client.Client {
	if nodes := os.Getenv("NODES"); nodes != "" {
		weir, err := client.New(strings.Split(nodes, ","))
		if err != nil {
			log.Fatal(err)
		}
		return weir
	}
	node, err := embedded.Start(context.Background(), cfg)
	if err != nil {
		log.Fatal(err)
	}
	return node.Client()
}

var (
	store  = redis.NewClient(&redis.Options{Addr: os.Getenv("REDIS"), PoolSize: 64})
	script = os.Getenv("SCRIPT")
)

func byScript(w http.ResponseWriter, r *http.Request) {
	result, err := store.EvalSha(r.Context(), script, []string{r.Header.Get("X-Forwarded-For")}, 600000, 100).Int64Slice()
	switch {
	case err != nil:
		w.WriteHeader(http.StatusInternalServerError)
	case result[0] != 1:
		w.WriteHeader(http.StatusTooManyRequests)
	default:
		page(w, r)
	}
}
