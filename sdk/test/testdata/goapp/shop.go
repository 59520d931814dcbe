package main

import (
	"cmp"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/client"
)

// spend serves the routes below /api of shops.py. It reports the cost in a header, or in a trailer after a stream.
func spend(w http.ResponseWriter, r *http.Request) {
	usd, err := strconv.ParseFloat(r.FormValue("usd"), 64)
	if err != nil {
		http.Error(w, "usd is missing", http.StatusBadRequest)
		return
	}
	books, err := os.OpenFile(os.Getenv("BOOKS"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		log.Fatal(err)
	}
	defer books.Close()
	work := r.PathValue("work")
	for part := range cmp.Or(map[string]int{"stream": 5, "later": 2}[work], 1) {
		field := "X-Usd"
		if part > 0 {
			field = http.TrailerPrefix + field
			time.Sleep(30 * time.Millisecond)
		}
		if work != "never" {
			w.Header().Set(field, fmt.Sprint(float64(part+1)*usd))
		}
		fmt.Fprintln(books, r.Header.Get("X-Customer"), r.FormValue("usd"))
		if work == "fail" {
			w.WriteHeader(http.StatusBadGateway)
		}
		_, _ = io.WriteString(w, "served")
		_ = http.NewResponseController(w).Flush() // the work goes on if the client has left
	}
}

// shop returns the part of shops.py that has costs. Without nodes it has no middleware.
func shop(nodes string) http.Handler {
	api, root := http.NewServeMux(), http.NewServeMux()
	api.HandleFunc("GET /{work}", spend)
	root.Handle("/api/", http.StripPrefix("/api", api))
	if nodes == "" {
		return root
	}
	options := []client.Option{client.WithTimeout(2 * time.Second)}
	if os.Getenv("UNARY") != "" {
		options = append(options, client.WithNoAnswer(client.FailOpen), client.WithGRPC(grpc.WithUserAgent("shop")))
	}
	weir, err := client.New(strings.Split(nodes, ","), options...)
	if err != nil {
		log.Fatal(err)
	}
	rare := client.Middleware(weir, func(r *http.Request) client.Request {
		limit := client.Limit{Name: "rare", Key: []byte(r.Header.Get("X-Customer")),
			Algorithm: "sliding_window", Count: 1, Period: time.Hour}
		return client.Request{Domain: "shop", Limit: &limit}
	}, client.MiddlewareOptions{})
	api.Handle("GET /rare", rare(http.HandlerFunc(spend)))
	estimate := func(*http.Request) []client.Attribute { return []client.Attribute{client.Attr("usd", "0.05")} }
	request := client.HTTPRequest("shop", client.FromHTTP(nil), client.FromHeader("customer", "X-Customer"), estimate)
	return client.Middleware(weir, request, client.MiddlewareOptions{CostFields: map[string]string{"usd": "X-Usd"}})(root)
}
