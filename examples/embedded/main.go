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

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	weir, err := embedded.Start(ctx, embedded.Config{
		Join: []string{"shop:7946"}, Secret: os.Getenv("SECRET"),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = weir.Close(ctx) }() // hands the counts to the other instances

	limit := client.LimitMiddleware(weir.Client(), "shop", "100/d", user, client.LimitOptions{Name: "all"})
	server := &http.Server{Addr: ":8080", Handler: limit(http.HandlerFunc(hello))}
	go func() { log.Print(server.ListenAndServe()); stop() }()
	<-ctx.Done()
	grace, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_ = server.Shutdown(grace)
}

func user(r *http.Request) string { return r.Header.Get("X-User") }

func hello(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "hello\n") }
