// Command goapp is the application of apps.py in Go. Without NODES it has no middleware, and serves weir proxy.
// With BOOKS it is the shop of shops.py.
package main

import (
	"cmp"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/httpattr"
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

func main() {
	var handler http.Handler = http.HandlerFunc(serve)
	nodes := os.Getenv("NODES")
	if os.Getenv("BOOKS") != "" {
		handler = shop(nodes)
	} else if nodes != "" {
		weir, err := client.New(strings.Split(nodes, ","), client.WithTimeout(10*time.Second))
		if err != nil {
			log.Fatal(err)
		}
		request := client.HTTPRequest("site", client.FromHTTP(httpattr.Loopback),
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
