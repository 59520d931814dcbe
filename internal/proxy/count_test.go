package proxy_test

import (
	"context"
	"errors"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/freeaddr"
)

// sdk/test/cases.json has more cases, for all middleware.
func TestCountsByTheResponse(t *testing.T) { bubble.Run(t, testCountsByTheResponse) }

func testCountsByTheResponse(t *testing.T) {
	leaving, leave := context.WithCancel(t.Context())
	defer leave()
	var weir client.Checker
	s := start(t, 1, func(w http.ResponseWriter, r *http.Request) {
		switch path.Base(r.URL.Path) {
		case "welcome":
			return
		case "breaks":
			panic(http.ErrAbortHandler)
		case "leaves":
			leave()
			<-r.Context().Done()
		case "interim":
			w.WriteHeader(http.StatusEarlyHints)
		case "header":
			w.Header().Set("X-Cost", "2")
		case "malformed":
			w.Header().Set("X-Cost", "-2")
		case "trailer":
			w.Header().Set("Trailer", "X-Cost")
			defer w.Header().Set("X-Cost", "3")
		}
		w.WriteHeader(http.StatusUnauthorized)
	}, func(cfg *proxy.Config) {
		weir = cfg.Checker
		async := client.NewAsync(weir.(*client.Client), client.AsyncOptions{})
		t.Cleanup(func() { _ = async.Close() })
		cfg.Checker, cfg.Metrics = async, prometheus.NewRegistry() // both wrap the client
		cfg.Counts = func(status int) bool { return status == http.StatusUnauthorized }
		cfg.CostFields = map[string]string{"": "x-cost"}
		cfg.Attributes[0] = proxy.Attribute{Name: "api_key", Query: "key"}
	})
	costs := map[string]uint64{
		"welcome": 0, "breaks": 0, "refused": 1, "leaves": 1, "interim": 1, "malformed": 1, "header": 2, "trailer": 3,
	}
	for name := range costs {
		target := "/few/" + name + "?key=" + name
		if name != "leaves" {
			s.get(t, target)
			continue
		}
		r, err := http.NewRequestWithContext(leaving, http.MethodGet, "http://"+s.addr+target, nil)
		if err != nil {
			t.Fatal(err)
		}
		if resp, err := s.client.Do(r); err == nil {
			_ = resp.Body.Close()
			t.Error("a cancelled request was answered")
		} else if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want the request cancelled", err)
		}
	}
	if err := s.stop(); err != nil { // it waits for the requests, and so for their settlements
		t.Fatal(err)
	}
	for name, cost := range costs {
		v, err := weir.Check(t.Context(), client.Request{Domain: "site", Peek: true, Attributes: []client.Attribute{
			client.Attr("client_ip", "127.0.0.1"), client.Attr("plan", "gold"),
			client.Attr("api_key", name), client.Attr("path", "/few/a"),
		}})
		if err != nil || v.Limit-v.Remaining != cost {
			t.Errorf("%s: %d of %d are left, %v; want a cost of %d", name, v.Remaining, v.Limit, err, cost)
		}
	}
}

func TestARequestThatReachesNoServiceIsFree(t *testing.T) {
	bubble.Run(t, testARequestThatReachesNoServiceIsFree)
}

func testARequestThatReachesNoServiceIsFree(t *testing.T) {
	s := start(t, 1, func(http.ResponseWriter, *http.Request) {}, func(cfg *proxy.Config) {
		cfg.Upstream.Host, cfg.CostFields = freeaddr.Free(t), map[string]string{"": "X-Cost"}
		cfg.Attributes[0] = proxy.Attribute{Name: "api_key", Query: "key"}
	})
	first, _ := s.get(t, "/few/a?key=k")
	for range 2 {
		got, _ := s.get(t, "/few/a?key=k")
		left, _, _ := strings.Cut(got.Header.Get("RateLimit"), ";a=")
		if got.StatusCode != http.StatusBadGateway || left == "" || !strings.HasPrefix(first.Header.Get("RateLimit"), left) {
			t.Errorf("got %+v after %+v, want 502 and as much left", got, first)
		}
	}
}
