package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/base/listen"
)

// Bounds of the listener of --status-listen.
const (
	statusConnections = 256
	statusTimeout     = 10 * time.Second // to read a request, and to write its answer
	statusIdle        = 2 * time.Minute
	statusHeaderBytes = 16 << 10
)

// A proxyStatus is what weir proxy tells of itself. It has a listener of its own, because every path of the
// proxy's listener belongs to the service.
type proxyStatus struct {
	metrics  *prometheus.Registry
	refused  prometheus.Counter // connections beyond --max-connections
	reach    nodeReach
	noAnswer string // the value of --no-answer
	// tokenKeys is Proxy.TokenKeys; nil = no tokens are verified. With needsKeys, some routes fail without keys.
	tokenKeys func() (usable bool, err error)
	needsKeys bool
	// joined returns why the proxy's own node has never been ready. It returns nil for a proxy without one.
	joined func() error
	// starting says why the proxy does not listen yet. It is nil once it does.
	starting atomic.Pointer[error]
}

func newProxyStatus(domain, noAnswer string) *proxyStatus {
	s := &proxyStatus{metrics: prometheus.NewRegistry(), refused: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "weir_proxy_connections_refused_total", Help: "Connections that were closed because of --max-connections.",
	})}
	s.joined = func() error { return nil }
	s.starting.Store(new(errors.New("the proxy is starting")))
	s.reach.domain, s.noAnswer = domain, noAnswer
	s.metrics.MustRegister(s.refused, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return s
}

// watch names the nodes whose state the status shows. It must be called before serve.
func (s *proxyStatus) watch(nodes grpc.ClientConnInterface) {
	s.reach.conn = nodes
	s.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "weir_proxy_cluster_up", Help: "1 while a node can be reached and verified, and accepts the proxy's credential.",
	}, func() float64 {
		if s.reach.err() != nil {
			return 0
		}
		return 1
	}))
}

// notInService returns why the proxy has not begun to limit, or nil.
func (s *proxyStatus) notInService() error {
	if why := s.starting.Load(); why != nil {
		return *why
	}
	if err := s.joined(); err != nil {
		return fmt.Errorf("the proxy's node has not joined its cluster: %w", err)
	}
	return nil
}

// keysState returns what /readyz says of the keys of users' tokens. The text is empty while they can be read.
func (s *proxyStatus) keysState() (status int, text string) {
	if s.tokenKeys == nil {
		return http.StatusOK, ""
	}
	usable, err := s.tokenKeys()
	switch {
	case err == nil:
		return http.StatusOK, ""
	case usable:
		return http.StatusOK, "ok, but the keys of tokens cannot be read, and the last ones stay in use: " + err.Error()
	case s.needsKeys:
		return http.StatusServiceUnavailable, "the keys of tokens cannot be read: " + err.Error()
	}
	return http.StatusOK, "ok, but tokens give no attributes, because their keys cannot be read: " + err.Error()
}

// serve answers at l until stop is called. /readyz fails once ctx has ended.
func (s *proxyStatus) serve(ctx context.Context, l net.Listener, log *slog.Logger) (stop func()) {
	ok := func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "ok\n") // an error means that the client has disconnected
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(s.metrics, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", ok)
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		keysStatus, keysText := s.keysState()
		notInService := s.notInService()
		switch err := s.reach.err(); {
		case ctx.Err() != nil:
			http.Error(w, "the proxy is stopping", http.StatusServiceUnavailable)
		case notInService != nil:
			http.Error(w, notInService.Error(), http.StatusServiceUnavailable)
		case keysStatus == http.StatusServiceUnavailable, keysText != "" && err == nil:
			http.Error(w, keysText, keysStatus)
		case err == nil:
			ok(w, r)
		case s.noAnswer == "closed" || r.URL.Query().Has("nodes"):
			http.Error(w, "no node responds: "+err.Error(), http.StatusServiceUnavailable)
		case s.noAnswer == "local":
			http.Error(w, "ok, but the proxy limits by its rules and last counts, because no node responds: "+err.Error(), http.StatusOK)
		default: // failing here would take all proxies, and so the service, out of the load balancer
			http.Error(w, "ok, but requests pass unlimited, because no node responds: "+err.Error(), http.StatusOK)
		}
	})
	server := &http.Server{
		Handler: mux, ReadTimeout: statusTimeout, WriteTimeout: statusTimeout, IdleTimeout: statusIdle,
		MaxHeaderBytes: statusHeaderBytes, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	var wg sync.WaitGroup
	probing, cancel := context.WithCancel(ctx)
	wg.Go(func() { s.reach.run(probing) })
	wg.Go(func() {
		if err := server.Serve(listen.Limit(l, statusConnections)); !errors.Is(err, http.ErrServerClosed) {
			log.Error("the listener of --status-listen has failed", "error", err)
		}
	})
	return func() {
		_ = server.Close() // the proxy ends anyway
		cancel()
		wg.Wait()
	}
}
