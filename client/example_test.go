package client_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/node"
)

// docs/go.md quotes the bodies of some of these examples; internal/test/repo keeps them equal.

// Example puts a handler behind the policies of domain shop-api.
func Example() {
	addrs, stop := runNode() // yours run already, and listen at --grpc-addr
	defer stop()
	weir, err := client.Dial(addrs...)
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = weir.Close() }()

	limit := client.Middleware(weir, func(r *http.Request) client.Request {
		return client.Request{
			Domain:     "shop-api",
			Attributes: append(client.HTTPAttributes(r, nil), client.Attr("client", r.Header.Get("X-Client"))),
		}
	}, client.MiddlewareOptions{})
	orders := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "your orders")
	})
	service := limit(orders)

	for range 4 {
		req, resp := httptest.NewRequest(http.MethodGet, "/v1/orders/7", nil), httptest.NewRecorder()
		req.Header.Set("X-Client", "acme")
		service.ServeHTTP(resp, req)
		fmt.Println(resp.Code, resp.Header()["Retry-After"])
	}
	// It prints:
	// 200 []
	// 200 []
	// 200 []
	// 429 [60]
}

// runNode runs a node of three requests a minute for each client until stop.
func runNode() (addrs []string, stop func()) {
	cfg := node.Default()
	cfg.NodeID, cfg.BucketMemory = "example", node.MinBucketMemory
	cfg.GRPCAddr, cfg.PeerAddr, cfg.HTTPAddr, cfg.GossipAddr = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.SeedDocument = `domain: shop-api
policies:
  - name: client-rate
    match: {path: /v1/orders/**}
    key: [client]
    limits:
      - {name: pace, algorithm: sliding_log, rate: 3/m}
`
	n, err := node.Start(context.Background(), cfg)
	if err != nil {
		log.Fatal(err)
	}
	for tick := time.Tick(10 * time.Millisecond); n.Ready() != nil || n.Seeded() != nil; <-tick {
	}
	return []string{n.Addresses().GRPC}, n.Kill
}

// ExampleClient_Check asks about one request and reads the verdict.
func ExampleClient_Check() {
	weir, err := client.Dial("127.0.0.1:7070")
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	v, err := weir.Check(ctx, client.Request{
		Domain:     "shop-api",
		Attributes: []client.Attribute{client.Attr("client", "acme"), client.Attr("path", "/v1/orders/7")},
		Hits:       5,
	})
	switch {
	case err != nil:
		log.Print("no verdict: ", err)
	case v.Allowed:
		time.Sleep(v.Wait) // a leaky bucket's; 0 for all others
		log.Printf("%d of %d left", v.Remaining, v.Limit)
	case v.RetryAfter == client.Never:
		log.Printf("5 hits are never allowed by %s/%s", v.Policy, v.LimitName)
	default:
		log.Printf("denied by %s/%s: again in %v", v.Policy, v.LimitName, v.RetryAfter)
	}
}

// ExampleWithTLS asks nodes that have TLS and credentials.
func ExampleWithTLS() {
	ca, err := os.ReadFile("ca.crt")
	if err != nil {
		log.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	weir, err := client.New([]string{"n1.example:7070", "n2.example:7070"},
		client.WithTLS(&tls.Config{RootCAs: roots}), client.WithKey(os.Getenv("WEIR_KEY")))
	if err != nil {
		log.Fatal(err)
	}
	log.Print(weir.Allow(context.Background(), "shop-api", client.Attr("client", "acme")))
}

// ExampleClient_Release holds a place in a concurrency limit while it works.
func ExampleClient_Release() {
	weir, err := client.Dial("127.0.0.1:7070")
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	v, err := weir.Check(ctx, client.Request{
		Domain:     "demo",
		Attributes: []client.Attribute{client.Attr("user", "alice"), client.Attr("path", "/v1/exports/9")},
	})
	if err != nil || !v.Allowed {
		return
	}
	// Work. If the process dies here, the place frees itself after the limit's ttl.
	if _, err := weir.Release(ctx, v.Permits()...); err != nil {
		log.Print("the ttl will free it: ", err)
	}
}

func ExampleFromJWT() {
	weir, err := client.Dial("127.0.0.1:7070")
	if err != nil {
		log.Fatal(err)
	}
	tokens, err := client.NewJWTVerifier(client.JWTOptions{Issuer: "https://id.example.com", Audience: "shop-api"})
	if err != nil {
		log.Fatal(err)
	}
	defer tokens.Close()
	user := client.FromJWT(tokens, map[string]string{"user": "sub", "client.tier": "account.plan"})
	limit := client.Middleware(weir, client.HTTPRequest("users", client.FromHTTP(nil), user), client.MiddlewareOptions{})
	mux := http.NewServeMux() // add your routes here
	log.Print(http.ListenAndServe("127.0.0.1:8080", tokens.Require(limit(mux))))
}

func ExampleClient_Transport() {
	weir, err := client.Dial("127.0.0.1:7070")
	if err != nil {
		log.Fatal(err)
	}
	web := &http.Client{Transport: weir.Transport(nil, "provider", func(r *http.Request) client.Request {
		tokens := uint32(max(r.ContentLength/4, 1))
		return client.Request{Domain: "outgoing", Attributes: []client.Attribute{client.Attr("api", "llm")}, Hits: tokens}
	})}
	resp, err := web.Get("https://llm.example/v1/models")
	if err != nil {
		log.Fatal(err)
	}
	log.Print(resp.Status, resp.Body.Close())
}

func ExampleWithAskOwner() {
	weir, err := client.New([]string{"dns:///weir.internal:7070"}, client.WithAskOwner())
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = weir.Close() }()
}
