// Package httpapi is the HTTP server of a node: POST /v1/check, /v1/check/batch, /v1/settle, /v1/release,
// /v1/renew, /v1/pause, /v1/keys/reset and /v1/report, health and metrics, and every path that is added to it.
//
// It translates JSON to a [limiter.Batch] and back; package limiter decides. Errors are
// problem documents, written by package problem. Plain requests for the routes of checks reach
// their handlers through package fastpath, and all others through net/http.
//
// # Concurrency
//
// A [Server] is safe for concurrent use. Serve blocks until Shutdown, which waits for the
// requests in flight. Every body, header and request is bounded in size and time.
package httpapi

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/fastpath"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/watch/tracing"
)

// Config is what a Server is made of.
type Config struct {
	Limiter *limiter.Limiter
	Gate    *admission.Gate   // refuses checks until the node can answer one; nil = open
	Budget  *admission.Budget // bounds the memory of large bodies; nil = no bound
	Guard   *access.Guard     // admits requests; nil = all
	Tracer  *tracing.Tracer   // traces the requests that were admitted; nil = none
	// Warning returns what an operator should know of a node that is ready, nil if there is
	// nothing: /readyz shows it. May be nil.
	Warning func() error
	// Ready returns nil while the node is ready, else what is missing: /readyz shows it.
	// nil = always ready.
	Ready func() error
	// InService takes the place of Ready for /readyz?settled. nil = Ready.
	InService func(context.Context) error
	// TakesClients takes the place of Ready for /readyz?rebalance. nil = Ready.
	TakesClients func() error
	Metrics      prometheus.Gatherer // what /metrics shows; nil = no /metrics
	// Insecure says that listeners beyond loopback are not encrypted; /healthz shows it.
	Insecure bool
	// Unguarded says that callers from beyond loopback need no credentials; /healthz shows it.
	Unguarded bool
	// Hosts are the names besides localhost under which private paths are served on a loopback address.
	Hosts  []string
	Logger *slog.Logger // nil discards
}

// Server is the HTTP server of a node.
type Server struct {
	cfg     Config
	mux     *http.ServeMux
	paths   []string        // those of mux, in the order they were added
	private map[string]bool // those of HandlePrivate
	pages   string          // the prefix of HandlePages
	server  *fastpath.Server
	fast    []fastRoute

	mu       sync.Mutex
	shut     bool           // guarded by mu: no request may begin
	inFlight sync.WaitGroup // requests; Add only while mu is held and shut is false
}

// Limits of a connection.
const (
	headerTimeout  = 5 * time.Second
	readTimeout    = 15 * time.Second
	writeTimeout   = 30 * time.Second
	idleTimeout    = 2 * time.Minute
	maxHeaderBytes = 64 << 10 // proxies pass on what their clients sent
)

// fastRoutes are the routes of checks. Their handlers keep the rules of package fastpath.
var fastRoutes = []string{
	"POST /v1/check", "GET " + decidePath, "POST /v1/check/batch", "POST /v1/settle", "POST /v1/release",
	"POST " + decidePath, "HEAD " + decidePath,
}

// A fastRoute is one of fastRoutes with its handler. Finding it among those few costs less than asking the mux.
type fastRoute struct {
	method, path string
	handler      http.HandlerFunc
}

// New returns a server that listens nowhere yet: add further paths with Handle, then call Serve.
func New(cfg Config) *Server {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Server{cfg: cfg, mux: http.NewServeMux(), private: map[string]bool{}}
	s.server = fastpath.New(&http.Server{
		Handler:           http.HandlerFunc(s.serve),
		ReadHeaderTimeout: headerTimeout, ReadTimeout: readTimeout, WriteTimeout: writeTimeout, IdleTimeout: idleTimeout,
		MaxHeaderBytes: maxHeaderBytes, ConnContext: admission.ConnContext,
		ErrorLog: log.New(newErrorLog(cfg.Logger, cfg.Metrics), "", 0),
	}, fastRoutes...)
	s.server.OnHandover = countHandovers(cfg.Metrics)
	s.route("/v1/check", map[string]http.HandlerFunc{http.MethodPost: s.check}, bounds.MaxMessage)
	s.route("/v1/check/batch", map[string]http.HandlerFunc{http.MethodPost: s.checkBatch}, bounds.MaxMessage)
	s.route("/v1/settle", map[string]http.HandlerFunc{http.MethodPost: s.settle}, maxSettle)
	s.route("/v1/report", map[string]http.HandlerFunc{http.MethodPost: s.report}, maxReport)
	s.routeKeys()
	s.HandleBodiless("/healthz", map[string]http.HandlerFunc{http.MethodGet: s.healthz})
	s.HandleBodiless("/readyz", map[string]http.HandlerFunc{http.MethodGet: s.readyz})
	s.HandleBodiless("/healthcheck", map[string]http.HandlerFunc{http.MethodGet: s.healthcheck})
	if cfg.Metrics != nil {
		metrics := promhttp.HandlerFor(cfg.Metrics, promhttp.HandlerOpts{ErrorLog: metricsLog{cfg.Logger}})
		s.HandleBodiless("/metrics", map[string]http.HandlerFunc{http.MethodGet: metrics.ServeHTTP})
	}
	s.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if s.pages != "" && r.URL.Path == "/" && r.Method == http.MethodGet && strings.Contains(r.Header.Get("Accept"), "text/html") {
			http.Redirect(w, r, httpsource.Prefix(r)+s.pages, http.StatusSeeOther)
			return
		}
		recordUnrouted(r, "there is nothing at "+r.URL.Path)
		problem.WriteStatus(w, http.StatusNotFound, "there is nothing at "+r.URL.Path+": the paths are "+strings.Join(s.paths, ", "), "")
	})
	return s
}

// Handle adds a path, in the syntax of [http.ServeMux], with a handler for each method, before
// Serve. Other methods are answered with 405. Large bodies take memory of the budget, or are answered with 503.
func (s *Server) Handle(path string, methods map[string]http.HandlerFunc) {
	s.route(path, methods, bounds.MaxDocument)
}

// HandleBodiless is Handle for handlers that read no body, and so take no memory.
func (s *Server) HandleBodiless(path string, methods map[string]http.HandlerFunc) {
	s.route(path, methods, 0)
}

// HandlePrivate is Handle for paths whose answers show who uses the cluster. Browsers do not keep those, and a
// loopback address refuses them under a foreign host name.
func (s *Server) HandlePrivate(path string, methods map[string]http.HandlerFunc) {
	s.private[path] = true
	s.Handle(path, methods)
}

// HandlePages gives all paths below a prefix to a handler, as private ones. The handler has its requests admitted
// itself, and then takes memory for their bodies. A browser that asks for / is sent to the prefix.
func (s *Server) HandlePages(prefix string, h http.Handler) {
	if bare := strings.TrimSuffix(prefix, "/"); bare != "" && bare != prefix {
		s.mux.HandleFunc(bare, s.addSlash)
	}
	s.pages = prefix
	s.mux.HandleFunc(prefix, s.privately(h.ServeHTTP))
}

// addSlash redirects to the first page. The redirect of [http.ServeMux] would leave a reverse proxy's path.
func (s *Server) addSlash(w http.ResponseWriter, r *http.Request) {
	to := url.URL{Path: httpsource.Prefix(r) + s.pages, RawQuery: r.URL.RawQuery}
	http.Redirect(w, r, to.String(), http.StatusTemporaryRedirect)
}

// untraced are the paths of probes, and those that may need no credentials.
var untraced = []string{"/healthz", "/readyz", "/healthcheck", "/v1/HealthCheck", "/v1/LiveCheck", "/metrics", "/v1/openapi.json"}

// route is Handle for bodies of at most so many bytes.
func (s *Server) route(path string, methods map[string]http.HandlerFunc, most int64) {
	var allowed []string
	for method, handler := range methods {
		if handler = budgeted(handler, most); !slices.Contains(untraced, path) {
			handler = s.cfg.Tracer.Route(method, path, handler)
		}
		handler = protected(s.cfg.Guard.Call(method+" "+path), handler)
		if access.IsCheck(method + " " + path) {
			handler = recordingErrors(method+" "+path, handler)
		}
		if s.private[path] {
			handler = s.privately(handler)
		}
		s.mux.HandleFunc(method+" "+path, handler)
		if slices.Contains(fastRoutes, method+" "+path) {
			s.fast = append(s.fast, fastRoute{method, path, handler})
		}
		allowed = append(allowed, method)
	}
	// The mux refuses a fixed path for all methods beside a wildcard for one. The wildcard's 405 then serves both.
	covered := slices.Contains(s.paths, path[:strings.LastIndex(path, "/")+1]+"{id}")
	if s.paths = append(s.paths, path); covered {
		return
	}
	slices.Sort(allowed)
	allow := strings.Join(allowed, ", ")
	s.mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Allow", allow)
		recordUnrouted(r, path+" does not accept "+r.Method)
		problem.WriteStatus(w, http.StatusMethodNotAllowed, fmt.Sprintf("%s does not accept %s: use %s", path, r.Method, allow), "")
	})
}

// serve answers one request, unless the server is shut down or a foreign page sent it.
func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	if !s.begin() {
		problem.Write(w, &limiter.Error{Code: limiter.Shed, Message: "the node is stopping: ask another"})
		return
	}
	defer s.inFlight.Done()
	if why := s.foreignPage(r); why != "" {
		recordUnrouted(r, why)
		problem.WriteStatus(w, http.StatusForbidden, why, "")
		return
	}
	for _, route := range s.fast {
		if r.URL.Path == route.path && r.Method == route.method && r.URL.RawPath == "" {
			route.handler(w, r)
			return
		}
	}
	s.mux.ServeHTTP(w, r)
}

// begin reports whether a request may begin, and counts it.
func (s *Server) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.shut {
		s.inFlight.Add(1)
	}
	return !s.shut
}

// Serve answers the requests that arrive at l until Shutdown, and closes l.
func (s *Server) Serve(l net.Listener) error {
	if err := s.server.Serve(s.cfg.Budget.Listen(l)); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve HTTP at %s: %w", l.Addr(), err)
	}
	return nil
}

// Shutdown accepts no more requests and returns once those in flight are answered. The
// connections of requests still in flight when ctx ends are closed.
func (s *Server) Shutdown(ctx context.Context) error {
	err := s.server.Shutdown(ctx)
	if err != nil {
		err = errors.Join(fmt.Errorf("requests in flight were cancelled: %w", err), s.server.Close())
	}
	s.mu.Lock()
	s.shut = true
	s.mu.Unlock()
	s.inFlight.Wait()
	return err
}

func (s *Server) healthz(w http.ResponseWriter, _ *http.Request) {
	text := "ok\n"
	if s.cfg.Insecure {
		text = "ok, but insecure: listeners beyond loopback are not encrypted\n"
	} else if s.cfg.Unguarded {
		text = "ok, but insecure: callers from beyond loopback need no credentials\n"
	}
	writeText(w, http.StatusOK, text)
}

// refuseUnready answers with what is missing if the node is not ready, and reports whether it did.
func (s *Server) refuseUnready(w http.ResponseWriter, r *http.Request) bool {
	var err error
	if s.cfg.InService != nil && r.URL.Query().Has("settled") {
		err = s.cfg.InService(r.Context())
	} else if s.cfg.TakesClients != nil && r.URL.Query().Has("rebalance") {
		err = s.cfg.TakesClients()
	} else if s.cfg.Ready != nil {
		err = s.cfg.Ready()
	}
	if err != nil {
		w.Header().Set("Retry-After", problem.RetryAfter)
		writeText(w, http.StatusServiceUnavailable, err.Error()+"\n")
	}
	return err != nil
}

// healthcheck is /readyz with the path and the text of envoyproxy/ratelimit.
func (s *Server) healthcheck(w http.ResponseWriter, r *http.Request) {
	if !s.refuseUnready(w, r) {
		writeText(w, http.StatusOK, "OK")
	}
}

func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	if s.refuseUnready(w, r) {
		return
	}
	text := "ready\n"
	if s.cfg.Warning != nil {
		if err := s.cfg.Warning(); err != nil {
			text = "ready, but " + err.Error() + "\n"
		}
	}
	writeText(w, http.StatusOK, text)
}

func writeText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(text)) // an error means that the client has disconnected
}
