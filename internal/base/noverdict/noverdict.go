// Package noverdict finds the callers that steadily get no verdict. Each layer that refuses a check, or the connection
// for one, tells a [Tally]. The Tally logs the callers for which that goes on, as lasting troubles.
//
// A Tally is safe for concurrent use. It starts no goroutine, and reads the monotonic clock.
package noverdict

import (
	"bytes"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
)

const (
	// Refusals are steady once steadyCount of them have come over steadyAfter or more, without a long pause. A port scan
	// or a mistake at a terminal is over before that.
	steadyCount = 6
	steadyAfter = 45 * time.Second
	// A series is a note from pendingCount refusals over pendingAfter on, until it is steady.
	pendingCount = 3
	pendingAfter = 2 * time.Second
	// callPause and connectionPause end a series of refusals. A gRPC client may wait 144 s before it connects again.
	callPause       = 30 * time.Second
	connectionPause = 150 * time.Second

	// A series is logged again after logAgain, or after logChanged if its reason has changed.
	logAgain   = 10 * time.Minute
	logChanged = time.Minute

	// maxSeries bounds the series that are followed at a time.
	maxSeries = 256
)

// A Tally follows the refusals of one node. The nil Tally does nothing.
type Tally struct {
	log *slog.Logger

	mu     sync.Mutex // guards the rest, and the fields of each series
	series map[source]*series
	swept  time.Time
}

// A source is who is refused. domains has those of a credential that is limited to some, separated by spaces.
type source struct{ host, call, domains string }

// A series is refusals of one source that follow each other closely.
type series struct {
	first, ends time.Time // it ends unless another refusal comes before
	count       int
	noted       bool
	logged      time.Time
	reason      string // the one that was logged
}

// New returns a Tally that logs to log.
func New(log *slog.Logger) *Tally { return &Tally{log: log, series: map[source]*series{}} }

// Call records that a call from a host got no verdict. call names the method or route, and must not be the caller's text.
func (t *Tally) Call(host, call, reason string) { t.CallIn(nil, host, call, reason) }

// CallIn is Call for a caller whose credential is limited to some domains.
func (t *Tally) CallIn(domains []string, host, call, reason string) {
	t.record(source{host, call, strings.Join(domains, " ")}, reason, callPause)
}

// Connection records that a connection failed before its first call.
func (t *Tally) Connection(c net.Conn, reason string) {
	t.record(source{host: Host(c), call: "connect to " + c.LocalAddr().String()}, reason, connectionPause)
}

// Plaintext records a connection that begins with a TLS handshake, at a listener that has no TLS. head is its first bytes.
func (t *Tally) Plaintext(c net.Conn, head []byte) {
	if bytes.HasPrefix(head, []byte{0x16, 0x03}) {
		t.Connection(c, "the caller uses TLS, and this listener does not")
	}
}

// Report tells the writer of an HTTP route that its request gets no verdict, if that route is one of checks.
func Report(w http.ResponseWriter, reason string) {
	switch w := w.(type) {
	case interface{ NoVerdict(reason string) }:
		w.NoVerdict(reason)
	case interface{ Unwrap() http.ResponseWriter }:
		Report(w.Unwrap(), reason)
	}
}

// Host returns the address of a connection's client, without its port.
func Host(c net.Conn) string {
	if from, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		return from.IP.String()
	}
	return "localhost" // a Unix socket has no address
}

func (t *Tally) record(from source, reason string, pause time.Duration) {
	if t == nil {
		return
	}
	s, shown, steady := t.count(from, reason, pause)
	if s == nil {
		return
	}
	lasts := func() bool {
		t.mu.Lock()
		defer t.mu.Unlock()
		return time.Now().Before(s.ends) && (steady || s.logged.IsZero())
	}
	log, domains := t.log.With("caller", from.host, "call", from.call, "reason", shown), condition.Domains(strings.Fields(from.domains))
	if steady {
		log.Warn("a caller steadily gets no verdict", domains, condition.While(lasts))
		return
	}
	// A port scan gets this far too, so the log has no line for it.
	r := slog.NewRecord(time.Now(), slog.LevelWarn, "a caller has begun to get no verdict, which is a problem if it goes on for 45 s", 0)
	r.AddAttrs(domains, condition.While(lasts), condition.Note)
	condition.Withheld(log.Handler(), r)
}

// count adds a refusal to its series. If that is to be noted or logged now, it returns the series and a bounded copy of the reason.
func (t *Tally) count(from source, reason string, pause time.Duration) (due *series, shown string, steady bool) {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.swept) >= time.Second {
		t.swept = now
		maps.DeleteFunc(t.series, func(_ source, s *series) bool { return now.After(s.ends) })
	}
	s := t.series[from]
	if s == nil {
		if len(t.series) >= maxSeries {
			return nil, "", false
		}
		s = &series{first: now}
		t.series[from] = s
	}
	s.count, s.ends = s.count+1, now.Add(pause)
	steady, quiet := s.count >= steadyCount && now.Sub(s.first) >= steadyAfter, now.Sub(s.logged)
	pending := !steady && s.count >= pendingCount && now.Sub(s.first) >= pendingAfter
	if pending && !s.noted {
		s.noted = true
		return s, fmt.Sprintf("%.400s", reason), false
	}
	if !steady || quiet < logChanged {
		return nil, "", false
	}
	shown = fmt.Sprintf("%.400s", reason)
	if shown == s.reason && quiet < logAgain {
		return nil, "", false
	}
	s.logged, s.reason = now, shown
	return s, shown, true
}
