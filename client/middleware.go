package client

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/httpverdict"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/base/bounds"
)

// releaseTimeout bounds giving permits back after the handler has returned.
const releaseTimeout = 2 * time.Second

// A Checker decides requests and takes permits back. [Client] is one.
type Checker interface {
	Check(ctx context.Context, r Request) (Verdict, error)
	Release(ctx context.Context, permits ...Permit) (int, error)
}

var _ Checker = (*Client)(nil)

// A FailMode says what becomes of a request on which no verdict could be had. In the options of a middleware or an
// interceptor, the zero FailMode is the client's own mode (see [WithNoAnswer]), or else [FailLocal].
type FailMode uint8

// The modes.
const (
	// FailClosed answers 503 with a Retry-After: nothing passes unlimited.
	FailClosed FailMode = iota + 1
	// FailLocal goes on limiting by what the client's last verdicts said, and reports later what it has admitted. Each
	// process may then admit the whole limit. docs/sdks.md has the rules. In the options of a middleware or an
	// interceptor it needs a Checker that passes its Request to a [Client]; with any other it is FailOpen.
	FailLocal
	// FailOpen serves it, uncounted.
	FailOpen
)

// MiddlewareOptions change how [Middleware] works. The zero value is ready. Its functions
// are called by the goroutines of requests and must not block.
type MiddlewareOptions struct {
	// NoAnswer says what happens while no node answers, and while nodes refuse the client's credential.
	// By default, limits go on as with [FailLocal].
	NoAnswer FailMode
	// Skip reports the requests that are served without a check, as those for health; nil
	// checks all.
	Skip func(*http.Request) bool
	// Denied answers denied requests in place of a problem document. The RateLimit fields
	// and Retry-After are set already, and [FromContext] has the verdict.
	Denied http.Handler
	// OnDenied is told of each denied request; nil ignores them.
	OnDenied func(*http.Request, Verdict)
	// OnError is told why a request got no verdict, or why its permits could not be
	// given back (they free themselves after their ttl); nil logs to [log/slog.Default], at
	// most once a minute.
	OnError func(*http.Request, error)
	// Legacy adds the fields X-RateLimit-Limit, -Remaining and -Reset (in seconds).
	Legacy bool
	// Counts reports whether a request that was answered with a status counts; nil counts all. Each request is
	// reserved first, and given back if it does not count. A panic is status 500, but stays counted if
	// no 2xx status counts. A request whose handler writes nothing stays counted, and that is logged.
	// A failure of gRPC, gRPC-Web or Connect has the HTTP status of its code, such as 401 for Unauthenticated.
	// Limits with a fixed cost always count. Other responses are given back as soon as they have their status.
	// An upgrade by an httputil.ReverseProxy has the status 200.
	Counts func(status int) bool
	// CostFields names the headers or trailers in which the handler reports what a request cost. Its keys are cost
	// attributes, or "" for the request's hits. Without the field, the cost stays as it was checked, except that
	// an answer with a status 4xx gives the estimate back, and a request that a further Middleware refuses is free.
	// If no node has answered the check, the reported cost is counted afterwards.
	// Up to 64 MiB of settlements are kept until a node responds or the client is closed, so OnError may be called after
	// the request has ended.
	CostFields map[string]string
	// OnSettleError is told, in place of OnError, why a settlement was given up. A kept settlement then takes a few hundred
	// bytes, and is repeated without the values of its request's context. If OnSettleError is nil, and the program has an
	// OnError, [WithGRPC] or [WithKeyFunc], each one keeps its request, and counts as 2 KiB more, plus its URL and header.
	// It is also told of requests that [FailLocal] has admitted, if nodes refuse their report or the client is closed before it.
	OnSettleError func(error)
	// Costs returns what a request has cost, with the keys and by the rules of CostFields, for costs that are in no field.
	// It is called when the handler has ended, also by a panic. A field of CostFields overrules it.
	Costs func(*http.Request) map[string]float64
}

// Middleware puts handlers behind c: request makes the check's Request of an HTTP
// request, and only what is allowed reaches the handler.
//
//   - Every answer has the fields RateLimit-Policy and RateLimit
//     (draft-ietf-httpapi-ratelimit-headers-11 and -12) if a limit applies. The handler finds the
//     verdict by [FromContext]. Stacked middlewares add to these fields. They outlast
//     an interim answer (1xx) of an httputil.ReverseProxy, if the middleware gets the
//     server's own ResponseWriter or wraps that proxy directly.
//   - A denied request is answered 429 with a problem+json body and a Retry-After that
//     is never earlier than the verdict's, except that a busy permit asks for 2 s. If no waiting would help there is no
//     Retry-After, and the body says so.
//   - A request that passes the same middleware again with the same check, as in nested muxes,
//     counts once. If a handler calls the middleware n times, the request counts at least n times.
//   - A leaky bucket's wait is slept before the handler runs.
//   - Permits of concurrency limits are renewed while the handler runs, and given back when it has
//     returned. OnError and [PermitLost] tell of one that is lost.
//   - If the verdict is that no node may decide (reason unavailable) the answer is 503,
//     since no quota was exceeded.
//   - If no verdict could be had, [MiddlewareOptions.NoAnswer] decides. A request
//     that the node refuses as malformed is answered 400 in either mode: it must not be
//     a way around the limit. Values of more than 2,048 bytes and those that are not
//     UTF-8 are replaced by their hash, and an attribute weir.ends:NAME is added for globs.
//   - If the check is invalid by a mistake of the program, such as a [Limit] without a name, the answer is 500 in
//     every mode, and OnError gets the cause. A Limit's long key counts by its hash.
//   - The answer is also 400 if the check has an attribute twice, or has a path and the
//     request's target is ambiguous, as with a dot segment or a malformed escape.
//   - If the check has the request's path and that has "%2F", it counts both with a slash in that place
//     and as one segment.
//   - If no policy applies to the first 20 requests, or an attribute is empty in all of them,
//     that is logged to [log/slog.Default].
func Middleware(c Checker, request func(*http.Request) Request, opts MiddlewareOptions) func(http.Handler) http.Handler {
	if opts.Skip == nil {
		opts.Skip = func(*http.Request) bool { return false }
	}
	if opts.OnDenied == nil {
		opts.OnDenied = func(*http.Request, Verdict) {}
	}
	m := &middleware{checker: c, request: request, opts: opts}
	if opts.OnError == nil {
		m.logError = logErrors()
		m.opts.OnError = func(_ *http.Request, err error) { m.logError(err) }
	}
	return func(next http.Handler) http.Handler {
		next = keepFields(next)
		var handlers []*http.Handler
		if !opts.hasCosts() { // a cost is billed once, also if the handler calls itself
			handlers = append(handlers, &next)
		}
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { m.serve(w, r, next, handlers) })
	}
}

// verdictKey is the key of a request's verdict in its context.
type verdictKey struct{}

// FromContext returns the verdict that [Middleware] had on a request, given the request's
// context. ok is false if there is none: the request was not checked, or has failed open.
func FromContext(ctx context.Context) (v Verdict, ok bool) {
	v, ok = ctx.Value(verdictKey{}).(Verdict)
	return v, ok
}

type middleware struct {
	checker Checker
	request func(*http.Request) Request
	opts    MiddlewareOptions
	// logError is nil if the program has its own OnError.
	logError func(error)

	paths    pathWatch
	start    startWatch
	noStatus warning
}

func (m *middleware) serve(w http.ResponseWriter, r *http.Request, next http.Handler, handlers []*http.Handler) {
	if m.opts.Skip(r) {
		next.ServeHTTP(w, r)
		return
	}
	request := m.request(r)
	request.Attributes = joinSecrets(request.Attributes)
	name, cause := ambiguous(r, request.Attributes)
	if cause == "" {
		name = httpattr.NamePath
		request.Attributes, cause = withRawPath(r, request.Attributes)
	}
	if cause != "" {
		m.opts.OnError(r, status.Errorf(codes.InvalidArgument, "attribute %s is ambiguous: %s", name, cause))
		refuse(r)
		write(w, httpverdict.StatusMalformed, httpverdict.Refusal(httpverdict.StatusMalformed, string(cause)))
		return
	}
	own := &passage{request: request, requestHeader: r.Header, responseHeader: w.Header(), handlers: handlers}
	defer own.close()
	outer := passageOf(r.Context(), m)
	if outer != nil && m.sameExchange(outer, own) && own.continues(outer) {
		next.ServeHTTP(w, r.WithContext(own.inherit(r.Context(), m, outer)))
		return
	}
	r = r.WithContext(context.WithValue(r.Context(), m, own))
	if m.opts.byResponse() && !request.Peek {
		request.intent = reserve
	}
	given := request // it has the attributes without a value too
	request = checkable(request)
	request.useMode(m.opts.NoAnswer)
	if m.opts.OnSettleError != nil {
		request.onUnreported = &m.opts.OnSettleError
	}
	otherPaths := m.paths.others(r, request.Attributes)
	request.followedUp = len(otherPaths) > 0
	v, err := m.checker.Check(r.Context(), request)
	if err != nil {
		m.undecided(w, r, next, request, err)
		return
	}
	if v.DegradedReason == reasonNoAnswer {
		m.opts.OnError(r, v.whyUnanswered())
	} else {
		m.start.see(&given, &v)
	}
	if v.DegradedReason != reasonNoAnswer && v.from != nil {
		for _, other := range otherPaths {
			v.from.comparePaths(request, other, v)
		}
	}
	own.verdict = &v
	m.decided(w, r, next, request, v)
}

// decided serves or refuses a request by its verdict.
func (m *middleware) decided(w http.ResponseWriter, r *http.Request, next http.Handler, request Request, v Verdict) {
	if held := v.Permits(); len(held) > 0 {
		defer m.release(r, held)
		checked := r
		ctx, kept := keepDuring(r.Context(), &v, func(err error) { m.opts.OnError(checked, err) })
		defer kept.stop()
		r = r.WithContext(ctx)
	}
	r = r.WithContext(context.WithValue(r.Context(), verdictKey{}, v))
	said := v.http()
	tell(w.Header(), said, m.opts.Legacy)
	if !v.Allowed {
		refuse(r)
	}
	reserved := request.intent == reserve && (v.Policy != "" || len(v.Others) > 0 || v.Local)
	switch {
	case v.Allowed && pause(r.Context(), v.Wait) != nil:
		refuse(r)
		if reserved && m.opts.hasCosts() {
			m.settle(r, &admission{verdict: v}, map[string]float64{"": 0})
		}
		unavailable(w) // the client may have disconnected
	case v.Allowed && reserved:
		m.serveReserved(w, r, next, &admission{request: request, verdict: v})
	case v.Allowed && v.DegradedReason == reasonNoAnswer && v.from != nil && !v.Local:
		m.serveReserved(w, r, next, &admission{request: request, verdict: v, unanswered: true})
	case v.Allowed:
		next.ServeHTTP(w, r)
	case said.Unavailable:
		unavailable(w)
	default:
		m.opts.OnDenied(r, v)
		if m.opts.Denied != nil {
			m.opts.Denied.ServeHTTP(w, r)
			return
		}
		contentType, body := said.Body(said.Status())
		writeAs(w, said.Status(), contentType, body)
	}
}

// tell writes the fields of a verdict beside those of the middlewares that ran before. The lists
// RateLimit and RateLimit-Policy grow, with a limit that denies in front. The legacy fields hold
// one limit: the one that denies or has the least left.
func tell(header http.Header, said *httpverdict.Verdict, legacy bool) {
	if legacy && said.Allowed && len(said.Limits) > 0 {
		before, err := strconv.ParseInt(header.Get("X-RateLimit-Remaining"), 10, 64)
		legacy = err != nil || said.Limits[0].Remaining < before
	}
	for name, value := range said.Fields(httpverdict.Options{Legacy: legacy, Beside: header.Get("Ratelimit")}) {
		if name == "RateLimit" || name == "RateLimit-Policy" {
			before, at := header.Values(name), 0
			if said.Allowed {
				at = len(before)
			}
			value = strings.Join(slices.Concat(before[:at], []string{value}, before[at:]), ", ")
		}
		header.Set(name, value)
	}
}

// ambiguous returns the name of an attribute that the handler may read differently than the
// check does, and why. The cause is "" if there is none.
func ambiguous(r *http.Request, attributes []Attribute) (name string, cause urlpath.Cause) {
	for i, a := range attributes {
		if a.Value == "" || isEnds(a) { // left out, or made by weir
			continue
		}
		twice := slices.ContainsFunc(attributes[:i], func(b Attribute) bool { return b.Key == a.Key && b.Value != "" })
		if twice {
			return a.Key, urlpath.Cause("the attribute " + a.Key + " is repeated")
		}
		if !isPath(a) || !httpattr.Ambiguous(requestTarget(r)) {
			continue
		}
		cause = urlpath.Refusal(requestTarget(r))
		if cause != "" || !slices.ContainsFunc(attributes, isRawPath) { // the raw path has a reading without a final line feed
			return a.Key, cmp.Or(cause, urlpath.FinalLineFeed)
		}
	}
	return "", ""
}

// checkable replaces values that a check would refuse by ones of their own: clients choose
// most of them, and an error would be a way around the limit.
func checkable(r Request) Request {
	if r.Limit != nil && len(r.Limit.Key) > bounds.MaxValue {
		r.Limit = new(*r.Limit)
		r.Limit.Key = []byte(httpattr.Value(string(r.Limit.Key)))
	}
	if !slices.ContainsFunc(r.Attributes, func(a Attribute) bool {
		return isEnds(a) || a.Value != "" && httpattr.Value(a.Value) != a.Value
	}) {
		return r
	}
	var own, ends []Attribute
	for _, a := range r.Attributes {
		switch {
		case a.Value == "": // left out
		case isEnds(a):
			ends = append(ends, Attribute{a.Key, httpattr.Value(a.Value)})
		case isPath(a) || isRawPath(a): // policies of its prefix still apply
			own, ends = append(own, Attribute{a.Key, httpattr.PathValue(a.Value)}), appendEnds(ends, a.Key, a.Value)
		default:
			own, ends = append(own, Attribute{a.Key, httpattr.Value(a.Value)}), appendEnds(ends, a.Key, a.Value)
		}
	}
	for _, e := range ends {
		if len(own) < bounds.MaxAttributes && !slices.ContainsFunc(own, func(a Attribute) bool { return a.Key == e.Key }) {
			own = append(own, e)
		}
	}
	r.Attributes = own
	return r
}

func isEnds(a Attribute) bool { return strings.HasPrefix(a.Key, httpattr.EndsPrefix) }

// appendEnds appends what globs need of a text that counts by its hash.
func appendEnds(all []Attribute, attribute, text string) []Attribute {
	if name, value, ok := httpattr.Ends(attribute, text); ok {
		return append(all, Attribute{name, value})
	}
	return all
}

// http returns what the verdict is to an HTTP client: the limits that enforce, the one that
// decided first.
func (v *Verdict) http() *httpverdict.Verdict {
	said := &httpverdict.Verdict{Allowed: v.Allowed, Unavailable: !v.Allowed && v.Reason == Unavailable, Response: (*httpverdict.Response)(v.Response)}
	said.ReleasesPermits = v.Reason == Limited
	if v.Reason == Blocked {
		said.BlockedFor = max(v.RetryAfter, 0)
	}
	add := func(l *LimitStatus) {
		if l.Policy != "" && !l.Shadow {
			said.Limits = append(said.Limits, httpverdict.Limit{
				Policy: l.Policy, Name: l.LimitName, Algorithm: l.Algorithm, Allowed: l.Allowed,
				Most: int64(l.Limit), Remaining: int64(l.Remaining), Reset: l.Reset, Window: l.Window, RetryAfter: l.RetryAfter,
			})
		}
	}
	add(&v.LimitStatus)
	for i := range v.Others {
		add(&v.Others[i])
	}
	return said
}

// undecided answers a request without a verdict.
func (m *middleware) undecided(w http.ResponseWriter, r *http.Request, next http.Handler, request Request, err error) {
	m.opts.OnError(r, err)
	lost, settles := errors.AsType[unreserved](err)
	passes := m.opts.NoAnswer != FailClosed && r.Context().Err() == nil
	switch code := status.Code(err); {
	case urlpath.CauseOf(err) != "":
		refuse(r)
		write(w, httpverdict.StatusMalformed, httpverdict.Refusal(httpverdict.StatusMalformed, string(urlpath.CauseOf(err))))
	case isMistake(err):
		refuse(r)
		write(w, http.StatusInternalServerError, []byte(mistakeProblem))
	case code == codes.InvalidArgument, code == codes.ResourceExhausted: // malformed, or too large a message
		refuse(r)
		write(w, httpverdict.StatusMalformed, malformedProblem(err))
	case passes && settles:
		m.serveReserved(w, r, next, &admission{request: request, verdict: Verdict{from: lost.client}, unanswered: true})
	case passes:
		next.ServeHTTP(w, r)
	default:
		refuse(r)
		unavailable(w)
	}
}

// costBound finds the largest cost in a node's refusal of a cost.
var costBound = regexp.MustCompile(`the request costs limit .*(?:from 0 to|more than) ([0-9]+)`)

// malformedProblem returns the response to a check that a node has refused. It does not repeat the node's message, which
// names attributes and limits.
func malformedProblem(err error) []byte {
	if bound := costBound.FindStringSubmatch(err.Error()); bound != nil {
		return httpverdict.Refusal(httpverdict.StatusMalformed, "the size or cost of the request must be a number from 0 to "+bound[1])
	}
	return httpverdict.Malformed(httpverdict.StatusMalformed, "value of an attribute")
}

// release gives permits back. The request's context may have ended with its connection.
func (m *middleware) release(r *http.Request, held []Permit) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), releaseTimeout)
	defer cancel()
	if _, err := m.checker.Release(ctx, held...); err != nil {
		m.opts.OnError(r, err)
	}
}

// pause sleeps, and returns an error when ctx ends first.
func pause(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// unavailable answers 503.
func unavailable(w http.ResponseWriter) {
	v := httpverdict.Verdict{Unavailable: true}
	for name, value := range v.Fields(httpverdict.Options{}) {
		w.Header().Set(name, value)
	}
	write(w, v.Status(), v.Problem(v.Status()))
}

func write(w http.ResponseWriter, status int, body []byte) {
	writeAs(w, status, httpverdict.ContentType, body)
}

func writeAs(w http.ResponseWriter, status int, contentType string, body []byte) {
	w.Header().Set("Content-Type", contentType)
	w.WriteHeader(status)
	_, _ = w.Write(body) // an error means that the client has disconnected
}

// An Extractor takes attributes from an HTTP request, for [HTTPRequest]. One with an empty
// value is left out of the check.
type Extractor func(*http.Request) []Attribute

// HTTPRequest returns the function that [Middleware] needs, given a domain and the extractors of
// its attributes:
//
//	client.HTTPRequest("shop-api", client.FromHTTP(nil), client.FromHeader("client", "X-Client"))
func HTTPRequest(domain string, extractors ...Extractor) func(*http.Request) Request {
	return func(r *http.Request) Request {
		request := Request{Domain: domain}
		for _, extract := range extractors {
			request.Attributes = append(request.Attributes, extract(r)...)
		}
		return request
	}
}

// FromHTTP extracts what [HTTPAttributes] returns. If another peer than these proxies sends
// X-Forwarded-For, that is logged to [log/slog.Default], at most once a minute.
func FromHTTP(proxies Proxies) Extractor {
	return fromHTTP(proxies, "X-Forwarded-For")
}

// FromHTTPBehind is [FromHTTP] for proxies that name the client in another field than
// X-Forwarded-For, as X-Real-IP, CF-Connecting-IP or Forwarded. The field is believed only in
// requests of these proxies. If one of their requests has no address in it, that is logged too.
func FromHTTPBehind(proxies Proxies, field string) Extractor {
	return fromHTTP(proxies, field)
}

// HTTPAttributes returns what is known of an HTTP request as attributes: client_ip, method,
// path and host, each in its normalised form. proxies are believed when they
// name the client in X-Forwarded-For; without any, the client is the peer of the connection.
// A value that counts by its hash is followed by an attribute weir.ends:NAME, which globs match.
func HTTPAttributes(r *http.Request, proxies Proxies) []Attribute {
	return httpAttributes(r, proxies, "X-Forwarded-For")
}

func httpAttributes(r *http.Request, proxies Proxies, clientField string) []Attribute {
	request := httpattr.Request{
		Client: httpattr.ClientIn(httpattr.Peer(r.RemoteAddr), clientField, r.Header.Values(clientField), proxies),
		Method: r.Method, Target: requestTarget(r), Host: r.Host,
	}
	attributes := make([]Attribute, 0, 8) // with room for some more
	for name, value := range request.Attributes() {
		attributes = append(attributes, Attribute{name, value})
	}
	for name, value := range request.Ends() {
		attributes = append(attributes, Attribute{name, value})
	}
	return attributes
}

// requestTarget returns the target as the request line has it.
func requestTarget(r *http.Request) string {
	if r.RequestURI == "" { // a request that no server read
		return r.URL.RequestURI()
	}
	return r.RequestURI
}

// RemoteIP returns the address of the peer that sent r, for an attribute client_ip; it
// is empty if the peer has none, as on a unix socket. Behind a proxy this is the
// proxy: take the address from the header that this very proxy sets, and from no
// other, since clients write headers as they like.
func RemoteIP(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return ""
	}
	return host
}
