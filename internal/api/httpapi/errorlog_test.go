package httpapi_test

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/api/httpapi"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestAPanicIsLoggedAsAnErrorAndCounted(t *testing.T) {
	bubble.Run(t, testAPanicIsLoggedAsAnErrorAndCounted)
}

func testAPanicIsLoggedAsAnErrorAndCounted(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	registry := prometheus.NewRegistry()
	s := httpapi.New(httpapi.Config{Metrics: registry, Logger: slog.New(slog.NewTextHandler(log, nil))})
	paths := []string{"/v1/decide", "/other"} // on the fast path, and in net/http
	for _, path := range paths {
		s.HandleBodiless(path, map[string]http.HandlerFunc{http.MethodGet: func(http.ResponseWriter, *http.Request) { panic("broken") }})
	}
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	for _, path := range paths {
		if resp, err := http.Get("http://" + l.Addr().String() + path); err == nil {
			t.Errorf("%s was answered with %s", path, resp.Status)
			_ = resp.Body.Close()
		} else if !errors.Is(err, io.EOF) {
			t.Errorf("%s: got %v, want the connection closed", path, err)
		}
	}
	if err := s.Shutdown(t.Context()); err != nil || <-served != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(log.Name())
	families, _ := registry.Gather()
	panics := families[len(families)-1] // they are sorted by name
	if logged, counted := strings.Count(string(text), "level=ERROR"), panics.GetMetric()[0].GetCounter().GetValue(); logged != 2 || counted != 2 {
		t.Errorf("%d panics were logged and %v counted, want 2: %s", logged, counted, text)
	}
}
