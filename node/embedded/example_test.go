package embedded_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/node/embedded"
)

const policies = `domain: shop
policies:
  - name: per-address
    key: [client_ip]
    limits: [{algorithm: token_bucket, rate: 2/h}]
`

// This service allows each client address two requests per hour. To share that limit among its copies, add Join and Secret.
func Example() {
	weir, err := embedded.Start(ctx, embedded.Config{Policies: policies})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = weir.Close(ctx) }()

	limit := client.Middleware(weir.Client(), client.HTTPRequest("shop", client.FromHTTP(nil)), client.MiddlewareOptions{})
	service := limit(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for range 3 {
		response := httptest.NewRecorder()
		service.ServeHTTP(response, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil))
		fmt.Println(response.Code)
	}
	// Output:
	// 200
	// 200
	// 429
}

var (
	ctx     = context.Background()
	service = http.NotFoundHandler()
)

// The copies of this service find each other by the name shop, and share their limits. On SIGTERM, a copy finishes its
// requests, and then hands its counts to the others.
func ExampleStart() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	weir, err := embedded.Start(ctx, embedded.Config{
		Policies: policies, Join: []string{"shop:7946"}, Secret: os.Getenv("SECRET"),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = weir.Close(ctx) }()

	request := client.HTTPRequest("shop", client.FromHTTP(nil))
	limit := client.Middleware(weir.Client(), request, client.MiddlewareOptions{})
	server := &http.Server{Addr: ":8080", Handler: limit(service)}
	go func() { log.Print(server.ListenAndServe()); stop() }()
	<-ctx.Done()
	grace, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_ = server.Shutdown(grace)
}
