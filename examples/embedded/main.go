// Command embedded is an HTTP service whose copies share one limit, without any other service.
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/node/embedded"
)

const policies = `{domain: shop, policies: [{name: per-user, key: [user], limits: [{algorithm: fixed_window, rate: 100/d}]}]}`

func main() {
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	weir, err := embedded.Start(ctx, embedded.Config{Policies: policies, Join: []string{"shop:7946"}, Secret: os.Getenv("SECRET")})
	if err != nil {
		log.Fatal(err)
	}
	limit := client.Middleware(weir.Client(), client.HTTPRequest("shop", client.FromHeader("user", "X-User")), client.MiddlewareOptions{})
	server := &http.Server{Addr: ":8080", Handler: limit(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))}
	go func() { log.Print(server.ListenAndServe()) }()
	<-ctx.Done()
	log.Print(server.Shutdown(context.Background()), weir.Close(context.Background()))
}
