// Package profiling serves the profiles of the Go runtime below /debug/pprof/, for `go tool pprof`.
//
// It does not import net/http/pprof. That package adds its routes to http.DefaultServeMux, and so would publish
// the profiles of every program that embeds a node.
package profiling

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/base/loopback"
)

const (
	prefix     = "/debug/pprof/"
	maxSeconds = 300 // of a CPU profile or an execution trace
	grace      = time.Second
)

// Serve answers the requests that arrive at l until ctx ends, and closes l. Recordings end with ctx.
func Serve(ctx context.Context, l net.Listener) error {
	mux := http.NewServeMux()
	mux.Handle("GET /{$}", http.RedirectHandler(prefix, http.StatusSeeOther))
	mux.HandleFunc("GET "+prefix+"{$}", index)
	mux.HandleFunc("GET "+prefix+"{name}", snapshot)
	mux.HandleFunc("GET "+prefix+"profile", recording(30, pprof.StartCPUProfile, pprof.StopCPUProfile))
	mux.HandleFunc("GET "+prefix+"trace", recording(1, trace.Start, trace.Stop))
	server := &http.Server{
		Handler: local(mux), BaseContext: func(net.Listener) context.Context { return ctx }, MaxHeaderBytes: 16 << 10,
		ReadHeaderTimeout: 5 * time.Second, WriteTimeout: (maxSeconds + 30) * time.Second, IdleTimeout: time.Minute,
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(l) }()
	select {
	case err := <-ended:
		return errors.Join(fmt.Errorf("serve profiles at %s: %w", l.Addr(), err), server.Close())
	case <-ctx.Done():
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
	defer cancel()
	if server.Shutdown(last) != nil {
		_ = server.Close() // a client does not read
	}
	if err := <-ended; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve profiles at %s: %w", l.Addr(), err)
	}
	return nil
}

// local refuses requests that reach a loopback address under a foreign name, as those of a web page do.
func local(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		reached, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
		host := (&url.URL{Host: r.Host}).Hostname()
		_, err := netip.ParseAddr(host)
		if reached != nil && reached.IP.IsLoopback() && err != nil && !loopback.Host(strings.ToLower(host)) {
			http.Error(w, "profiles are not served under this host name: use localhost or an address", http.StatusForbidden)
			return
		}
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Content-Type", "application/octet-stream")
		next.ServeHTTP(w, r)
	}
}

func index(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	paths := []string{prefix + "profile?seconds=30", prefix + "trace?seconds=1"}
	for _, p := range pprof.Profiles() {
		paths = append(paths, prefix+p.Name())
	}
	_, _ = io.WriteString(w, strings.Join(paths, "\n")+"\n") // an error means that the client has disconnected
}

// snapshot answers with a profile that the runtime keeps at all times; with debug=1 or 2, as text.
func snapshot(w http.ResponseWriter, r *http.Request) {
	profile := pprof.Lookup(r.PathValue("name"))
	if profile == nil {
		http.Error(w, "there is no such profile: "+prefix+" lists them", http.StatusNotFound)
		return
	}
	if r.URL.Query().Has("seconds") {
		http.Error(w, "this profile takes no seconds: fetch it twice, and give the first to pprof as -base", http.StatusBadRequest)
		return
	}
	debug, _ := strconv.Atoi(r.URL.Query().Get("debug"))
	if debug != 0 {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	}
	_ = profile.WriteTo(w, debug) // an error means that the client has disconnected
}

// recording returns the handler of a profile that is recorded for some seconds, one at a time.
func recording(usual int, start func(io.Writer) error, stop func()) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		seconds := usual
		if query := r.URL.Query(); query.Has("seconds") {
			seconds, _ = strconv.Atoi(query.Get("seconds"))
		}
		if seconds < 1 || seconds > maxSeconds {
			http.Error(w, fmt.Sprintf("seconds is out of range: give 1 to %d", maxSeconds), http.StatusBadRequest)
			return
		}
		if err := start(w); err != nil {
			http.Error(w, err.Error()+": wait until that recording has ended", http.StatusConflict)
			return
		}
		defer stop()
		ctx, cancel := context.WithTimeout(r.Context(), time.Duration(seconds)*time.Second)
		defer cancel()
		<-ctx.Done()
	}
}
