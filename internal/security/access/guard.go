package access

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/security/auth"
)

// An Authenticator knows the callers of a cluster.
type Authenticator interface {
	Authenticate(ctx context.Context, c auth.Credentials) (auth.Caller, *auth.Failure)
	// Bootstrapped reports whether the cluster has had its first admin.
	Bootstrapped() bool
}

// Config is what a Guard is made of.
type Config struct {
	Authenticator Authenticator    // nil = auth is off
	MetricsOpen   bool             // /metrics needs no credential
	Record        func(auth.Event) // takes the entries of the access log; it must not block
	// Principals and Now serve to tell which credentials in use end soon. Both may be nil.
	Principals func() (t *auth.Table, known bool)
	Now        func() int64
}

// A Guard admits the calls of all front ends of a node. The nil Guard admits every call.
type Guard struct {
	cfg      Config
	throttle throttle
	failures *prometheus.CounterVec
	callers  *callers
	unknown  []string // methods that were looked up and have no rule
}

// New returns a Guard.
func New(cfg Config) *Guard {
	g := &Guard{cfg: cfg, throttle: newThrottle(), failures: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_auth_failures_total", Help: "Calls that were refused for their credentials, role or domain.",
	}, []string{"reason"})}
	g.callers = newCallers(&g.cfg)
	for _, reason := range []auth.Reason{auth.Missing, auth.Malformed, auth.Unknown, auth.Expired, auth.Revoked, forbidden} {
		g.failures.WithLabelValues(string(reason)) // a rate needs the zero before the first failure
	}
	return g
}

// forbidden is the reason of a refusal for the caller's roles or scope.
const forbidden auth.Reason = "forbidden"

// Metrics returns the guard's metrics.
func (g *Guard) Metrics() prometheus.Collector { return g.failures }

// On reports whether callers need credentials.
func (g *Guard) On() bool { return g != nil && g.cfg.Authenticator != nil }

// Call returns the call of a method, which is named as in [Rule]. It returns nil if requests may skip the guard:
// those of open methods, and checks while auth is off. A method without a rule is noted for [Guard.Complete].
func (g *Guard) Call(method string) *Call {
	if g == nil {
		return nil
	}
	at := slices.IndexFunc(table, func(r Rule) bool { return r.Method == method })
	if at < 0 {
		g.unknown = append(g.unknown, method)
		return g.newCall(Rule{Method: method, Scope: Cluster}) // no role may make it
	}
	r := table[at]
	if r.Scope == Open || r.Method == metrics && g.cfg.MetricsOpen || r.Roles == checking && !g.On() {
		return nil
	}
	return g.newCall(r)
}

// Complete returns an error if a method was looked up that has no rule. No server may start then.
func (g *Guard) Complete() error {
	if len(g.unknown) > 0 {
		return fmt.Errorf("no rule says who may call %s: add one to the table of package access", strings.Join(g.unknown, ", "))
	}
	return nil
}
