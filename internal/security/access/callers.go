package access

import (
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/security/auth"
)

const (
	// maxNamed bounds the principals whose refusals are counted apart. The others share otherCallers.
	maxNamed = 64
	// maxEnding bounds the credentials near their end whose use is remembered.
	maxEnding = 1024

	// A credential is in use for inUse after a call, or for inUseBesideNewer if its principal has a key that lasts longer.
	inUse            = 25 * time.Hour
	inUseBesideNewer = 2 * time.Minute
	// longLived is the lifetime from which a key that makes no checks is taken for a service's, and not for a person's.
	longLived = 30 * 24 * time.Hour
)

// The labels that stand for no single principal.
const (
	unknownCaller = "_unknown"
	otherCallers  = "_other"
)

// badCertificate is the reason of a TLS handshake that failed for the client's certificate.
const badCertificate auth.Reason = "certificate"

// checkMethods are the methods by which services ask for verdicts.
var checkMethods = func() map[string]bool {
	methods := map[string]bool{"RESP AUTH": true, "RESP HELLO": true}
	for _, r := range table {
		if r.Roles == checking {
			methods[r.Method] = true
		}
	}
	return methods
}()

var keyEndDesc = prometheus.NewDesc("weir_key_not_after_seconds",
	"When a principal's credential that is in use expires, in Unix time; only within its last 7 days.", []string{"principal"}, nil)

// callers collects which callers are being refused, and which soon will be.
type callers struct {
	cfg      *Config
	refusals *prometheus.CounterVec
	// recorded has the use of each credential that was put into ending since the last call of ends. Calls read it without mu.
	recorded sync.Map

	mu     sync.Mutex // guards the rest
	named  map[string]bool
	ending map[string]use // by auth.Caller.Credential
}

// A use is the latest call with a credential that ends soon, to within a second.
type use struct {
	principal string
	at        int64
	checks    bool // the credential has been used for checks
}

func newCallers(cfg *Config) *callers {
	return &callers{
		cfg: cfg, named: map[string]bool{}, ending: map[string]use{},
		refusals: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "weir_caller_refusals_total", Help: "Calls that were refused to a principal, and checks of callers that are none.",
		}, []string{"principal", "reason"}),
	}
}

// failed counts a failed login, unless it looks like a scanner's. A scanner has no real credential, and either tries other
// routes than those of checks, or sends text that does not resemble a key or a token.
func (c *callers) failed(method, bearer string, f *auth.Failure) {
	guess := f.Reason == auth.Malformed && !strings.HasPrefix(bearer, auth.KeyPrefix)
	if f.Principal != "" {
		c.refused(f.Principal, f.Reason)
	} else if checkMethods[method] && !guess {
		c.refusals.WithLabelValues(unknownCaller, string(f.Reason)).Inc()
	}
}

// refused counts a refusal of a caller that has proved who it is.
func (c *callers) refused(principal string, why auth.Reason) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.named[principal] && len(c.named) >= maxNamed {
		principal = otherCallers
	}
	c.named[principal] = true
	if counter, err := c.refusals.GetMetricWithLabelValues(principal, string(why)); err == nil { // a name may be no UTF-8
		counter.Inc()
	}
}

// used records a call with a credential that ends soon.
func (c *callers) used(method string, caller *auth.Caller) {
	if c.cfg.Principals == nil {
		return
	}
	now := c.cfg.Now()
	found, _ := c.recorded.Load(caller.Credential)
	if last, ok := found.(use); ok && now-last.at < int64(time.Second) && (last.checks || !checkMethods[method]) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if last, known := c.ending[caller.Credential]; known || len(c.ending) < maxEnding {
		c.ending[caller.Credential] = use{caller.Name, now, last.checks || checkMethods[method]}
		c.recorded.Store(caller.Credential, c.ending[caller.Credential])
	}
}

// ends returns, by principal, the earliest end of a credential in use. It forgets the credentials that are no longer in use,
// were renewed, or have ended.
func (c *callers) ends() map[string]int64 {
	if c.cfg.Principals == nil {
		return nil
	}
	principals, _ := c.cfg.Principals()
	now, ends := c.cfg.Now(), map[string]int64{}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recorded.Clear()
	maps.DeleteFunc(c.ending, func(credential string, u use) bool {
		end := u.end(principals.Principal(u.principal), credential, now)
		if !auth.EndsSoon(end, now) {
			return true
		}
		if first, known := ends[u.principal]; !known || end < first {
			ends[u.principal] = end
		}
		return false
	})
	return ends
}

// end returns when the credential of a use ends, or 0 if nobody needs to know. p is nil if the principal was deleted.
func (u use) end(p *auth.Principal, credential string, now int64) int64 {
	unused := time.Duration(now - u.at)
	if p == nil || unused > inUse {
		return 0
	}
	id, isKey := strings.CutPrefix(credential, "key:")
	if !isKey && u.checks {
		return p.Expires
	}
	key := p.Key(id)
	if key == nil {
		return 0
	}
	end := p.End(key)
	if !u.checks && time.Duration(end-key.Created) < longLived {
		return 0
	}
	for _, other := range p.Keys {
		lastsLonger := p.End(&other) == 0 || p.End(&other) > end
		if lastsLonger && unused > inUseBesideNewer {
			return 0
		}
	}
	return end
}

// Describe implements [prometheus.Collector].
func (c *callers) Describe(ch chan<- *prometheus.Desc) {
	c.refusals.Describe(ch)
	ch <- keyEndDesc
}

// Collect implements [prometheus.Collector].
func (c *callers) Collect(ch chan<- prometheus.Metric) {
	c.refusals.Collect(ch)
	for principal, end := range c.ends() {
		ch <- prometheus.MustNewConstMetric(keyEndDesc, prometheus.GaugeValue, time.Duration(end).Seconds(), principal)
	}
}

// CallerMetrics returns the metrics that name the callers which are refused, or whose credentials end soon.
func (g *Guard) CallerMetrics() prometheus.Collector { return g.callers }

// CertificateRefused counts a TLS handshake that failed because the client's certificate is not valid.
func (g *Guard) CertificateRefused() {
	g.callers.refusals.WithLabelValues(unknownCaller, string(badCertificate)).Inc()
}

// IsCheck reports whether services ask for verdicts by a method, which is named as in [Rule].
func IsCheck(method string) bool { return checkMethods[method] }
