package proxy_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
)

// An observed is a stage whose proxy has metrics and an access log.
type observed struct {
	*stage
	metrics *prometheus.Registry
	path    string
}

func startObserved(t *testing.T, nodes int, service http.HandlerFunc, change func(*proxy.Config)) *observed {
	t.Helper()
	o := &observed{metrics: prometheus.NewRegistry(), path: filepath.Join(t.TempDir(), "access.jsonl")}
	o.stage = start(t, nodes, service, func(cfg *proxy.Config) {
		cfg.Metrics, cfg.AccessLog = o.metrics, o.path
		change(cfg)
	})
	return o
}

// lines stops the proxy, and returns its access log and each line's main fields, sorted.
func (o *observed) lines(t *testing.T) (text string, all []string) {
	t.Helper()
	if err := o.stop(); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(o.path)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(b)) {
		var l struct {
			Method, Path, Outcome, Policy string
			ClientIP                      string `json:"client_ip"`
			Status, Bytes                 int
			Aborted                       bool
		}
		if err := json.Unmarshal([]byte(line), &l); err != nil || l.ClientIP != "127.0.0.1" {
			t.Errorf("%q: %v, want JSON with the client's address", line, err)
		}
		all = append(all, fmt.Sprintf("%s %s %d %s %s aborted=%t body=%t", l.Method, l.Path, l.Status, l.Outcome, l.Policy, l.Aborted, l.Bytes > 0))
	}
	slices.Sort(all)
	return string(b), all
}

// counted returns the metrics that are not 0, and of histograms their counts.
func (o *observed) counted(t *testing.T) (all []string) {
	t.Helper()
	families, err := o.metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			name := strings.TrimPrefix(f.GetName(), "weir_proxy_")
			for _, l := range m.GetLabel() {
				name += " " + l.GetValue()
			}
			if v := m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount()); v != 0 {
				all = append(all, fmt.Sprint(name, " ", v))
			}
		}
	}
	return all
}

// send sends the head of a request on a connection of its own, and returns all that comes back.
func (s *stage) send(t *testing.T, target, fields string) string {
	t.Helper()
	conn, err := netstack.Dial(t.Context(), "tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: x\r\n%s\r\n\r\n", target, fields); err != nil {
		t.Fatal(err)
	}
	status, _ := bufio.NewReader(conn).ReadString('\n') // empty if the answer is broken off
	return status
}

func wantAll(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s:\n%s\nwant:\n%s", what, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestRequestsAreCountedAndLogged(t *testing.T) {
	bubble.Run(t, testRequestsAreCountedAndLogged)
}

func testRequestsAreCountedAndLogged(t *testing.T) {
	o := startObserved(t, 1, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/away":
			panic(http.ErrAbortHandler)
		case "/torn":
			w.Header().Set("Content-Length", "10")
			_, _ = io.WriteString(w, "half")
		case "/hints":
			w.WriteHeader(http.StatusEarlyHints)
			w.WriteHeader(799)
		case "/ws":
			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
			_ = conn.Close()
		default:
			_, _ = io.WriteString(w, "served")
		}
	}, func(cfg *proxy.Config) {
		cfg.Denied = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "busy", http.StatusTeapot) })
	})
	o.get(t, "/few/a?token=SECRET", "X-Api-Key", "SECRET", "Authorization", "Bearer SECRET", "Cookie", "id=SECRET")
	o.get(t, "/few/b;jsessionid=SECRET", "X-Api-Key", "k")
	o.get(t, "/few/c", "X-Api-Key", "SECRET", "X-Api-Key", "SECRET2")
	for _, path := range []string{"/none", "/away", "/hints", "/metrics", "/\u009b\"\u202e"} {
		o.get(t, path)
	}
	o.send(t, "/torn", "Connection: close")
	if got := o.send(t, "/ws", "Connection: Upgrade\r\nUpgrade: echo"); !strings.Contains(got, " 101 ") {
		t.Errorf("an upgrade is answered %q", got)
	}
	text, lines := o.lines(t)
	if strings.Contains(text, "SECRET") || strings.ContainsAny(text, "\u009b\u202e") {
		t.Errorf("the log has a secret, or a character that a terminal obeys:\n%s", text)
	}
	wantAll(t, "the access log", lines,
		"  400 malformed  aborted=false body=true",
		"GET /away 502 allowed  aborted=false body=true",
		"GET /few/a 200 allowed few aborted=false body=true",
		"GET /few/b 200 allowed few aborted=false body=true",
		"GET /hints 799 allowed  aborted=false body=false",
		"GET /metrics 200 allowed  aborted=false body=true",
		"GET /none 418 denied none aborted=false body=true",
		"GET /torn 200 allowed  aborted=true body=true",
		"GET /ws 101 allowed  aborted=false body=false",
		"GET /\u009b\"\u202e 200 allowed  aborted=false body=true",
	)
	wantAll(t, "the metrics", o.counted(t),
		"check_duration_seconds 9", "request_duration_seconds 10",
		"requests_total allowed 1xx 1", "requests_total allowed 2xx 5", "requests_total allowed 5xx 2",
		"requests_total denied 4xx 1", "requests_total malformed 4xx 1", "upstream_errors_total 1",
	)
}

func TestRequestsWithoutAVerdictAreUndecided(t *testing.T) {
	bubble.Run(t, testRequestsWithoutAVerdictAreUndecided)
}

func testRequestsWithoutAVerdictAreUndecided(t *testing.T) {
	for mode, status := range map[client.FailMode]int{client.FailOpen: 200, client.FailClosed: 503} {
		o := startObserved(t, 1, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "served") },
			func(cfg *proxy.Config) {
				cfg.NoAnswer = mode
				_ = cfg.Checker.(*client.Client).Close() // every check fails
			})
		o.get(t, "/none")
		_, lines := o.lines(t)
		wantAll(t, "the access log", lines, fmt.Sprintf("GET /none %d undecided  aborted=false body=true", status))
	}
}
