// Command embedded is an HTTP service whose copies share one limit, without any other service.
package main

import (
	"context"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/node/embedded"
)

const policies = `
domain: shop
policies:
  - name: per-user
    key: [user]
    limits: [{algorithm: fixed_window, rate: 100/d}]
`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	weir, err := embedded.Start(ctx, embedded.Config{
		Policies: policies, Join: []string{"shop:7946"}, Secret: os.Getenv("SECRET"),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = weir.Close(ctx) }() // hands the counts to the other instances

	request := client.HTTPRequest("shop", client.FromHeader("user", "X-User"))
	limit := client.Middleware(weir.Client(), request, client.MiddlewareOptions{})
	server := &http.Server{Addr: ":8080", Handler: limit(http.HandlerFunc(hello))}
	go func() { log.Print(server.ListenAndServe()); stop() }()
	<-ctx.Done()
	grace, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_ = server.Shutdown(grace)
}

func hello(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "hello\n") }
