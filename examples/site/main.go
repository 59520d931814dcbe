// Command site is an HTTP service with an embedded node. Its instances share the limits of the file limits.yaml, which the
// README has.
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
		PoliciesPath: "limits.yaml", Join: []string{"site:7946"}, Secret: os.Getenv("SECRET"),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = weir.Close(ctx) }() // hands the counts to the other instances

	request := client.HTTPRequest("site", client.FromHTTP(nil))
	limit := client.Middleware(weir.Client(), request, client.MiddlewareOptions{})
	server := &http.Server{Addr: ":8080", Handler: limit(http.HandlerFunc(hello))}
	go func() { log.Print(server.ListenAndServe()); stop() }()
	<-ctx.Done()
	grace, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_ = server.Shutdown(grace)
}

func hello(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "hello\n") }
