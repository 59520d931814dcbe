package proxy

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/cors"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/file/jsonlog"
)

// Config is what a Proxy is made of.
type Config struct {
	Upstream   *url.URL       // the service, as http://127.0.0.1:8080; a path is put before that of requests
	Checker    client.Checker // the cluster
	Domain     string         // of the policies
	Attributes []Attribute    // beside client_ip, method, path and host
	// Proxies are believed when they name the client in X-Forwarded-For, and their other forwarding
	// fields reach the service. With none, the client is the peer of the connection.
	Proxies httpattr.Proxies
	// ProxyProtocol makes Proxies begin each connection with a header of the PROXY protocol, whose address replaces theirs.
	ProxyProtocol bool
	// DryRun forwards the requests that would be refused, and logs why. Only RequireToken still refuses.
	DryRun   bool
	NoAnswer client.FailMode // what happens while no node answers
	// Denied answers denied requests in place of a problem document; nil = that document, or a page for a browser.
	Denied http.Handler
	Logger *slog.Logger // nil discards
	// Metrics takes the proxy's metrics; nil = there are none.
	Metrics prometheus.Registerer
	// AccessLog is the file that gets a line of JSON for each request, or - for standard output; "" = none.
	// [Proxy.Close] closes it.
	AccessLog string
	// StallTimeout ends a request whose client sends no more of its body, or takes no more of the answer, for
	// this long; 0 = never. Too low, and streams whose clients pause break. Upgraded connections are exempt.
	// The bodies of ReadBody and API have a deadline of their own instead.
	StallTimeout time.Duration
	// Counts and CostFields make requests count by their response, as in [client.MiddlewareOptions].
	Counts     func(status int) bool
	CostFields map[string]string
	// JWT says which tokens give the claims of Attributes. [Proxy.Close] stops reading their keys.
	JWT client.JWTOptions
	// TokenHeader names a header that may have the token in place of Authorization, such as X-Api-Key.
	TokenHeader string
	// RequireToken has the routes that answer 401 without a valid token. ReadBody has those whose bodies give
	// attributes. A route is a glob for the path, after an optional method: "/v1/**", "POST /login". A whole segment
	// {name} or :name means *. Other notations of routers count as plain text, and Logger gets a warning for each such route.
	RequireToken, ReadBody []string
	// API says what the service speaks: "llm" (docs/models.md), "mcp" (docs/mcp.md), "grpc", or "" for any HTTP.
	// An Upstream with the scheme h2c gets HTTP/2 without TLS, and has the effects of "grpc" too.
	API string
	// ReserveOutput is the most tokens that a call of "llm" reserves for each output. With 0, it reserves its maximum.
	ReserveOutput int
	// LogUsage adds the attribute client, the model and the tokens of "llm" to the lines of AccessLog.
	LogUsage bool
	// ToolErrors makes "mcp" refuse a request that has an id with status 200, and a tool's call with an error result.
	ToolErrors bool
	// MaxBody is the size in bytes of the largest body that ReadBody or API reads. The default is 32 MiB for "llm" and
	// "mcp", and otherwise 64 KiB.
	MaxBody int
	// UpstreamHost sends the host of Upstream to the service, in place of the client's.
	UpstreamHost bool
	// RootCAs verify an https:// service; nil = those of the system.
	RootCAs *x509.CertPool
}

// flushAfter is the longest that a part of an answer of known length is held back to be sent with
// the next one. Answers of unknown length, as streams are, pass at once. Without this, every
// answer takes two writes.
const flushAfter = 5 * time.Millisecond

// An Attribute is one more thing that policies can tell requests apart by. One that is named
// client_ip, method, path or host replaces the usual value; its Header is believed only in requests
// of [Config.Proxies].
type Attribute struct {
	Name   string
	Header string // the field of the request that has its value; or
	Value  string // the value for all requests; or
	Query  string // the parameter of the query that has the value; or
	Cookie string // the cookie that has the value; or
	Claim  string // the claim of the user's token that has the value, with dots for a nested one; or
	Form   string // the field of a form in the body that has the value; or
	JSON   string // the JSON pointer to the value in the body
	// Bearer says that Header has a key, and that the value is that key without a scheme such as "Bearer".
	Bearer bool
	// Basic says that Header has the credentials of HTTP Basic, and that the value is their user.
	Basic bool
	// Pattern, unless it is nil, finds the value in Header. The value is its first group.
	Pattern *regexp.Regexp
}

// A Proxy is a reverse proxy with limits.
type Proxy struct {
	cfg     Config
	log     *slog.Logger
	handler http.Handler // checks a request, then forwards it
	forward http.Handler
	// The sources of attributes for requests of trusted proxies, and for those of other peers.
	proxied, direct []httpsource.Source
	tokens          *tokens // nil = none are verified
	bodyRoutes      routes
	// missingFields counts, for each of bodyRoutes, the bodies since the last one that gave an attribute.
	missingFields []atomic.Int64
	bodies        bodyBudget
	// missingCosts counts the successful responses since the last one with a field of CostFields.
	missingCosts atomic.Int64
	// peeked counts the bytes of the bodies that a dry run holds.
	peeked atomic.Int64
	notice atomic.Pointer[Notice]

	metrics   *metrics     // nil if requests are neither counted nor logged
	accessLog *jsonlog.Log // nil = none
}

// New returns a Proxy. It serves nothing yet: call [Proxy.Serve].
func New(cfg Config) (*Proxy, error) {
	if cfg.Upstream == nil || cfg.Upstream.Host == "" || !slices.Contains([]string{"http", "https", "h2c"}, cfg.Upstream.Scheme) {
		return nil, fmt.Errorf("the service is at %s: give a URL, as http://127.0.0.1:8080", printable.URL(fmt.Sprint(cfg.Upstream)))
	}
	p := &Proxy{cfg: cfg, log: slog.New(slog.DiscardHandler)}
	if cfg.Logger != nil { // while a node or the service is away, every request would make a line
		p.log = slog.New(collapse.New(cfg.Logger.Handler(), "attribute", "route", "cause"))
	}
	if err := p.setSources(); err != nil {
		return nil, err
	}
	if err := p.openParsers(); err != nil {
		return nil, err
	}
	p.forward = &httputil.ReverseProxy{
		Rewrite: p.rewrite, Transport: p.newTransport(), FlushInterval: flushAfter, BufferPool: buffers{}, ErrorHandler: p.failed,
		ModifyResponse: recordAnswer, ErrorLog: slog.NewLogLogger(p.log.Handler(), slog.LevelWarn),
	}
	var checker client.Checker = requiringReadings{cfg.Checker}
	if cfg.Metrics != nil || cfg.AccessLog != "" {
		if err := p.observe(); err != nil {
			return nil, err
		}
		checker = noting{checker}
	}
	options := client.MiddlewareOptions{
		NoAnswer: cfg.NoAnswer, Denied: p.denied(), Counts: cfg.Counts, CostFields: cfg.CostFields,
		OnError: p.logError, OnSettleError: p.logUnsettled, OnDenied: recordDenial,
	}
	if cfg.API == apiLLM {
		options.Costs = p.usedTokens
	}
	if cfg.DryRun {
		checker, options.Denied = dryRunning{checker, p}, nil
		if cfg.NoAnswer == client.FailClosed { // requests are served, so they must be counted later
			options.NoAnswer = client.FailLocal
		}
	}
	limit := client.Middleware(checker, p.request, options)
	p.handler = limit(p.forward) // with nothing between, so that the RateLimit fields outlast interim answers
	p.tokens.start()
	return p, nil
}

// recordDenial records whether the policy has a body of its own, which no page replaces.
func recordDenial(r *http.Request, v client.Verdict) {
	exchangeOf(r).policyBody = v.Response != nil && v.Response.Body != ""
}

// logError logs an error of the middleware.
func (p *Proxy) logError(r *http.Request, err error) {
	if cause := urlpath.CauseOf(err); cause != "" {
		if !p.cfg.DryRun {
			p.logRefusal(cause)
		}
		return
	}
	if errors.Is(err, client.ErrPermitLost) {
		p.log.Warn("a request goes on without its permit", "error", err)
		return
	}
	if _, decided := client.FromContext(r.Context()); decided || exchangeOf(r).fromService {
		p.logUnsettled(err)
		return
	}
	p.log.Warn("a request was not decided", "error", err)
}

func (p *Proxy) logUnsettled(err error) {
	p.log.Warn("the cost of a request was not settled", "error", err)
}

// setSources checks the attributes of the configuration, and notes where each comes from.
func (p *Proxy) setSources() error {
	for _, a := range p.cfg.Attributes {
		s := httpsource.Source(a)
		if s.Replaces() && len(p.cfg.Proxies) == 0 {
			return fmt.Errorf("attribute %s: any client can write the field %s: name the trusted proxies that set it",
				s.Name, s.Header)
		}
		if err := p.checkField(a); err != nil {
			return fmt.Errorf("attribute %.80s: %w", a.Name, err)
		}
		if s.Ignored() {
			return fmt.Errorf("attribute %s: nodes derive it themselves, and would ignore this value: give it another name", s.Name)
		}
		p.proxied = append(p.proxied, s)
	}
	if p.cfg.DryRun {
		p.proxied = slices.Insert(p.proxied, 0, httpsource.Source{Name: reserved.DryRun, Value: "true"})
	}
	if at, err := httpsource.Check(p.proxied); err != nil {
		return fmt.Errorf("attribute %.80s: %w", p.proxied[at].Name, err)
	}
	if err := p.addAPISources(); err != nil {
		return &httpsource.SettingError{Flags: "--api", Err: err}
	}
	p.direct = slices.DeleteFunc(slices.Clone(p.proxied), httpsource.Source.Replaces)
	return nil
}

// commonFields are the fields that clients and proxies send unasked.
var commonFields = []string{
	"Accept", "Accept-Encoding", "Accept-Language", "Host", "User-Agent",
	"X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip",
}

// checkField refuses a field that never has a value, or that would make ordinary requests ambiguous.
func (p *Proxy) checkField(a Attribute) error {
	field := http.CanonicalHeaderKey(a.Header)
	alternative := slices.ContainsFunc(p.cfg.Attributes, func(b Attribute) bool {
		exclusive := (a.Form != "" && b.JSON != "") || (a.JSON != "" && b.Form != "") // a body is only one of the two
		return b.Name == a.Name && b != a && !exclusive
	})
	switch {
	case field == "Transfer-Encoding" || field == "Trailer":
		return fmt.Errorf("the server consumes the field %s: name another", field)
	case alternative && slices.Contains(commonFields, field):
		return fmt.Errorf("it has two sources, and nearly every request has %s: give each source its own name", field)
	case alternative:
		p.log.Warn("an attribute has several sources: a request with different values in them gets 400", "attribute", a.Name)
	}
	return nil
}

// ServeHTTP answers one request.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Trailer == nil && r.ContentLength < 0 {
		r.Trailer = http.Header{} // for trailers that are not announced: copies of r share only a map that exists
	}
	body := r.Body
	if p.cfg.StallTimeout > 0 {
		var guard *stallGuard
		guard, r = guardStalls(w, r, p.cfg.StallTimeout)
		defer guard.end()
		w = guard
		if r.ProtoMajor == 2 && p.isGRPC(r) { // the client of a stream may have nothing to send
			r.Body = withoutStallGuard(r.Body)
		}
	}
	x := &exchange{ResponseWriter: w, body: body, knowsInterim: r.ProtoAtLeast(1, 1), api: p.classify(r)}
	defer x.endUpload()
	p.answer(x, r)
	if !x.fromService && x.upload == nil {
		linger(w, r, body)
	}
}

// answer refuses a request, or checks and forwards it.
func (p *Proxy) answer(x *exchange, r *http.Request) {
	r, parsed, refused := p.parse(x, r)
	defer releaseBody(r)
	attributes, cause := p.describe(r, parsed)
	if p.cfg.DryRun && cause != "" && refused == nil {
		p.wouldRefuse(x, malformed, string(cause))
		attributes, cause = p.describeUnambiguous(r, parsed), ""
	}
	for _, a := range x.api.attributes(p.cfg.API) {
		if a.Value != "" {
			attributes = append(attributes, client.Attr(a.Key, a.Value))
		}
	}
	x.request, x.attributes = r, attributes
	if p.metrics != nil {
		x.visit = p.begin(x.ResponseWriter, r, attributes)
		x.visit.excused = &x.excused
		defer p.end(x.visit)
		x.ResponseWriter = x.visit
	}
	switch {
	case refused != nil:
		refused.send(x, x.visit)
	case cause != "":
		p.logRefusal(cause)
		writeMalformed(x, cause)
	default:
		checked := r.WithContext(context.WithValue(r.Context(), exchangeKey{}, x))
		if r.ContentLength != 0 {
			checked.Body = &borrowedBody{reader: r.Body}
		}
		p.handler.ServeHTTP(x, checked)
		if p.cfg.DryRun {
			p.serveRefused(x, checked)
		}
		p.recordCostFields(x)
	}
	p.sendOwn(x)
	if x.visit != nil {
		x.visit.complete = true
	}
}

// describe returns the attributes of a request, or why it is refused. The service may read an ambiguous part in another
// way, and so get around a limit.
func (p *Proxy) describe(r *http.Request, parsed httpsource.Parsed) (attributes []client.Attribute, cause urlpath.Cause) {
	cause = cmp.Or(refusalInHTTP2(r), pathRefusal(r))
	if cause != "" {
		return nil, cause
	}
	sources := p.direct
	peer, field := httpattr.Peer(r.RemoteAddr), httpsource.ClientField(p.proxied)
	trusted := p.cfg.Proxies.Contains(peer)
	if trusted {
		sources = p.proxied
	}
	p.noticeProxies(r, peer, field, trusted)
	own := httpattr.Request{Method: r.Method, Target: targetOf(r), Host: r.Host}
	attributes = make([]client.Attribute, 0, 8)
	cause = parsed.Read(r, own, sources, p.cfg.Proxies, func(name, value string) {
		attributes = append(attributes, client.Attr(name, value))
	})
	return attributes, cause
}

// pathRefusal returns why the path that the service gets is ambiguous. That is the request's own path, also if a header
// replaces the attribute or a handler before the proxy has changed it.
func pathRefusal(r *http.Request) urlpath.Cause {
	return cmp.Or(urlpath.Refusal(targetOf(r)), urlpath.SegmentRefusal("/"+r.URL.EscapedPath()))
}

// targetOf returns the target of a request as its client sent it.
func targetOf(r *http.Request) string {
	if r.RequestURI == "" { // a request that no server read
		return r.URL.RequestURI()
	}
	return r.RequestURI
}

// request makes the check of a request that ServeHTTP has described.
func (p *Proxy) request(r *http.Request) client.Request {
	return client.Request{Domain: p.cfg.Domain, Attributes: exchangeOf(r).attributes}
}

// denied returns Config.Denied, which gets the writer beneath the exchange; nil if there is none.
func (p *Proxy) denied() http.Handler {
	if p.cfg.Denied == nil {
		return nil
	}
	return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		releaseBody(r) // a client that does not read a long page must not hold the budget
		w := exchangeOf(r).ResponseWriter
		cors.ExposeRefusal(w.Header(), r)
		p.cfg.Denied.ServeHTTP(w, r)
	})
}

// failed answers a request that the service did not.
func (p *Proxy) failed(w http.ResponseWriter, r *http.Request, err error) {
	if r.Context().Err() != nil || exchangeOf(r).request.Context().Err() != nil { // its client has disconnected, or the proxy stops
		panic(http.ErrAbortHandler) // breaks the connection off: an empty answer would be one
	}
	p.log.Warn("the service did not respond", "error", err)
	if p.metrics != nil {
		p.metrics.serviceErrors.Inc()
	}
	if dial, ok := errors.AsType[*net.OpError](err); ok && dial.Op == "dial" {
		for _, field := range p.cfg.CostFields {
			w.Header().Set(field, "0") // the service has not seen the request
		}
	}
	status := http.StatusBadGateway
	if timeout := interface{ Timeout() bool }(nil); errors.As(err, &timeout) && timeout.Timeout() {
		status = http.StatusGatewayTimeout
	}
	http.Error(w, http.StatusText(status), status)
}

// buffers lends the memory through which answers are copied. Without it, that takes more
// garbage collection than all else of a request.
type buffers struct{}

var spareBuffers = sync.Pool{New: func() any { return new([32 << 10]byte) }}

func (buffers) Get() []byte  { return spareBuffers.Get().(*[32 << 10]byte)[:] }
func (buffers) Put(b []byte) { spareBuffers.Put((*[32 << 10]byte)(b)) }
