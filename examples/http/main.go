// Command http is an HTTP service behind a limit of weir: three requests a minute for each
// client, told by the header X-Client. It needs a node with the policies of policies.yaml:
//
//	weir serve --data-dir= --policies examples/http/policies.yaml
//	go run ./examples/http
//	curl -i -H 'X-Client: acme' http://127.0.0.1:8080/v1/orders/7
package main

import (
	"flag"
	"fmt"
	"log"
	"net/http"

	"github.com/weir-io/weir/client"
)

func main() {
	listen := flag.String("listen", "127.0.0.1:8080", "where to serve")
	node := flag.String("node", "127.0.0.1:7070", "gRPC address of a node")
	flag.Parse()

	weir, err := client.Dial(*node)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe(*listen, limited(weir)))
}

// limited returns the service behind its limit.
func limited(weir *client.Client) http.Handler {
	limit := client.Middleware(weir, client.HTTPRequest("shop-api",
		client.FromHTTP(nil),                     // client_ip, method, path and host
		client.FromHeader("client", "X-Client")), // who asks
		client.MiddlewareOptions{})
	return limit(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintln(w, "your orders")
	}))
}
