package proxy_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
)

// The transport puts a connection into its pool before it hands over a response without a body. Under load, much can
// happen to that connection in between.
func TestAServedRequestGetsItsResponse(t *testing.T) {
	for name, meanwhile := range map[string]func(s *stage, finishOthers func()){
		"the pool fills": func(_ *stage, finishOthers func()) { finishOthers() },
		"the client of the next request disconnects": func(s *stage, _ func()) {
			ctx, disconnect := context.WithCancel(context.Background())
			go func() {
				defer func() { _ = recover() }() // the proxy aborts its handler
				s.proxy.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "/slow", nil))
			}()
			time.Sleep(100 * time.Millisecond)
			disconnect()
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) { testAServedRequestGetsItsResponse(t, meanwhile) })
		})
	}
}

func testAServedRequestGetsItsResponse(t *testing.T, meanwhile func(s *stage, finishOthers func())) {
	slow, finishOthers := context.WithCancel(t.Context())
	s := start(t, 0, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			<-slow.Done()
		}
		w.WriteHeader(http.StatusNoContent)
	}, nil)
	var wg sync.WaitGroup
	for range 150 {
		wg.Go(func() {
			s.proxy.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/slow", nil))
		})
	}
	time.Sleep(100 * time.Millisecond)

	handOver, got := make(chan struct{}), httptest.NewRecorder()
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{PutIdleConn: func(error) { <-handOver }})
	wg.Go(func() { s.proxy.ServeHTTP(got, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)) })
	time.Sleep(100 * time.Millisecond)
	meanwhile(s, finishOthers)
	time.Sleep(100 * time.Millisecond)
	close(handOver)
	finishOthers()
	wg.Wait()
	if got.Code != http.StatusNoContent {
		t.Errorf("got status %d, want 204", got.Code)
	}
}
