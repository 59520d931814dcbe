// Command goapp is the application of apps.py in Go. Without NODES it has no middleware, and serves weir proxy.
// With POLICIES it has an embedded node. With BOOKS it is the shop of shops.py.
package main

import (
	"cmp"
	"context"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/node/embedded"
)

func serve(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if query.Has("raise") {
		panic("the handler fails")
	}
	w.Header()["X-Cost"], w.Header()["X-Tokens"] = query["cost"], query["tokens"]
	status, _ := strconv.Atoi(query.Get("status"))
	w.WriteHeader(cmp.Or(status, http.StatusOK))
	for {
		_, _ = io.WriteString(w, "served")
		if http.NewResponseController(w).Flush() != nil || !query.Has("endless") {
			break
		}
		time.Sleep(20 * time.Millisecond)
	}
	w.Header()[http.TrailerPrefix+"X-Cost"] = query["late"]
}

// connect returns a client of some nodes, or without any that of an embedded node.
func connect(nodes string) (*client.Client, error) {
	if nodes != "" {
		return client.New(strings.Split(nodes, ","), client.WithTimeout(10*time.Second))
	}
	n, err := embedded.Start(context.Background(), embedded.Config{Policies: os.Getenv("POLICIES"), HTTPAddr: os.Getenv("NODE_HTTP")})
	if err != nil {
		return nil, err
	}
	return n.Client(), nil
}

func main() {
	var handler http.Handler = http.HandlerFunc(serve)
	nodes := os.Getenv("NODES")
	if os.Getenv("BOOKS") != "" {
		handler = shop(nodes)
	} else if nodes != "" || os.Getenv("POLICIES") != "" {
		weir, err := connect(nodes)
		if err != nil {
			log.Fatal(err)
		}
		request := client.HTTPRequest("site", client.FromHTTP(client.Loopback),
			client.FromHeader("user", "X-User"), client.FromHeader("tokens", "X-Estimate"))
		handler = client.Middleware(weir, request, client.MiddlewareOptions{
			NoAnswer:   client.FailClosed,
			Counts:     func(status int) bool { return status == http.StatusOK || status/100 == 4 },
			CostFields: map[string]string{"": "X-Cost", "tokens": "X-Tokens"},
		})(handler)
	}
	log.Fatal(http.ListenAndServe(os.Args[1], http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if recover() != nil {
				w.WriteHeader(http.StatusInternalServerError)
			}
		}()
		handler.ServeHTTP(w, r)
	})))
}
