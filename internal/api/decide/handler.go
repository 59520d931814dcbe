package decide

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/httpverdict"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/api/quota"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/cors"
	"github.com/weir-io/weir/internal/base/noverdict"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/security/usertoken"
)

// Path is where a node answers proxies.
const Path = "/v1/decide"

// Config is what a Handler is made of.
type Config struct {
	Limiter *limiter.Limiter
	Gate    *admission.Gate // refuses checks until the node can answer one; nil = open
	// Proxies are believed when they name the client in X-Forwarded-For, or in the field that the
	// query names. Another caller is itself the client.
	Proxies httpattr.Proxies
	// Logger is warned of mistakes in the configuration of proxies; nil discards.
	Logger *slog.Logger
	// Policies returns those in force, for the warning that questions lack what they need; nil = no such warning.
	Policies func() *policy.Snapshot
	// Tokens verifies the tokens of clients; nil = queries that need one are refused.
	Tokens *usertoken.Verifier
}

// A Handler answers the questions of proxies.
type Handler struct {
	cfg           Config
	log           *slog.Logger
	known         atomic.Pointer[snapshotNeeds] // of the policies that were in force last
	recent        questions
	invalidTokens usertoken.Streak
}

// New returns a Handler.
func New(cfg Config) *Handler {
	h := &Handler{cfg: cfg, log: slog.New(slog.DiscardHandler)}
	if cfg.Logger != nil { // a mistake comes with every question
		h.log = slog.New(collapse.New(cfg.Logger.Handler(), "domain", "attribute", "cause"))
	}
	return h
}

// Methods returns the handler by the methods that are accepted. The entry for GET serves HEAD too.
func (h *Handler) Methods() map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{http.MethodGet: h.ServeHTTP, http.MethodPost: h.ServeHTTP}
}

// An exchange is one question and all the memory it takes to answer it.
type exchange struct {
	batch      limiter.Batch // of one request
	attributes []policy.Attribute
	limits     []httpverdict.Limit
}

var exchanges = sync.Pool{New: func() any { return new(exchange) }}

func (x *exchange) release() {
	x.batch.Reset()
	clear(x.attributes)
	exchanges.Put(x)
}

// ServeHTTP answers one question. The body is ignored.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q, err := h.recent.parse(r.URL.RawQuery, auth.CallerOf(r.Context()))
	if err == nil && q.readsToken && h.cfg.Tokens == nil {
		err = bad("query", "it needs a token, and this node verifies none: give it jwt_issuer and jwt_audience")
	}
	if err != nil {
		h.log.Warn("a request to /v1/decide was refused: its query is wrong",
			"parameter", fmt.Sprintf("%.80s", err.Field), "error", err.Message, condition.Repeats)
		problem.Write(w, err)
		return
	}
	if err := h.cfg.Gate.Check(); err != nil {
		problem.Write(w, err)
		return
	}
	claims, ok := h.claims(w, r, q) // before the turn, since it may wait for keys
	if !ok {
		return
	}
	turn, err := admission.OfHTTP(r).Enter(r.Context(), 0, func() string { return q.domain })
	if err != nil {
		problem.Write(w, err)
		return
	}
	defer turn.Leave() // the answer is sent after the handler has returned
	x := exchanges.Get().(*exchange)
	defer x.release()
	if cause := h.describe(x, q, r, claims); cause != "" {
		h.refuse(w, r, q, cause)
		return
	}
	h.warn(r, q, x.attributes)
	x.batch.Requests = append(x.batch.Requests, limiter.Request{
		Domain: q.domain, Attributes: x.attributes, Hits: q.hits, Free: q.free, CheckID: h.checkID(r, q),
	})
	h.cfg.Limiter.Check(r.Context(), &x.batch)
	v := &x.batch.Verdicts[0]
	switch {
	case v.Err != nil && v.Err.BadCost:
		noverdict.Report(w, v.Err.Error())
		h.refuse(w, r, q, cmp.Or(urlpath.CauseOf(v.Err), "the cost of the request is missing or not a whole number"))
	case v.Err != nil && v.Err.Code == limiter.InvalidArgument:
		problem.Write(w, v.Err)
	case v.Err != nil:
		problem.WriteStatus(w, http.StatusServiceUnavailable, "the request was not decided: "+v.Err.Message, "")
	default:
		told := quota.Of(v, x.batch.At, x.limits[:0])
		x.limits = told.Limits
		q.answer(w, r, &told)
	}
}

// describe takes the client's request into x, as attributes. It returns why the request is refused, or "".
func (h *Handler) describe(x *exchange, q *question, r *http.Request, claims httpsource.Claims) urlpath.Cause {
	x.attributes = x.attributes[:0]
	forwarded := httpattr.Request{
		Method: first(r.Header["X-Forwarded-Method"]), Target: first(r.Header["X-Forwarded-Uri"]),
		Host: strings.Join(r.Header["X-Forwarded-Host"], ","),
	}
	comma := strings.LastIndexByte(forwarded.Host, ',')
	if comma >= 0 && !h.needs(q.domain, httpattr.NameHost) && !httpsource.HidesPath(forwarded.Host) {
		forwarded.Host = forwarded.Host[comma+1:] // a list is no reason to refuse the request then
	}
	return httpsource.Parsed{Claims: claims}.Read(r, forwarded, q.sources, h.trusted(r), func(name, value string) {
		x.attributes = append(x.attributes, policy.Attribute{Key: name, Value: value})
	})
}

// trusted returns the proxies that may name the client of a request. By default that is the caller, wherever it runs, and
// loopback. A caller gains nothing by that, since a check can name any address.
func (h *Handler) trusted(r *http.Request) httpattr.Proxies {
	peer := httpattr.Peer(r.RemoteAddr)
	if h.cfg.Proxies.Contains(peer) || !slices.Equal(h.cfg.Proxies, httpattr.Loopback) {
		return h.cfg.Proxies
	}
	return append(httpattr.Proxies{netip.PrefixFrom(peer, peer.BitLen())}, httpattr.Loopback...)
}

// first returns the first value of a field. Unlike [http.Header.Get], it spares a constant name from being normalised.
func first(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[0]
}

// maxFields bounds the fields of an answer in bytes. nginx reads 4 KiB of them; if there are more,
// the question has failed, and requests pass.
const maxFields = 2 << 10

// answer answers with a verdict.
func (q *question) answer(w http.ResponseWriter, r *http.Request, v *httpverdict.Verdict) {
	header := w.Header()
	values := append(make([]string, 0, 4), "no-store") // one allocation for the usual fields
	header["Cache-Control"] = values[:1:1]
	size := 0
	for name, value := range v.Fields(httpverdict.Options{Legacy: q.legacy}) {
		values = append(values, value)
		header[canonical(name)] = slices.Clip(values[len(values)-1:])
		size += len(name) + len(value)
	}
	if size > maxFields && v.Response != nil { // those that its policy has beyond the usual ones
		for name := range v.Response.Headers {
			header.Del(name)
		}
	}
	if v.Allowed {
		return // 200
	}
	status := v.Status()
	if q.deny != 0 {
		status = q.deny
	}
	contentType, body := v.Body(status)
	header.Set("Content-Type", contentType)
	cors.ExposeRefusal(header, r)
	w.WriteHeader(status)
	_, _ = w.Write(body) // an error means that the proxy has disconnected
}

// canonical is [http.CanonicalHeaderKey], without its allocation for the two fields of every answer.
func canonical(name string) string {
	switch name {
	case "RateLimit":
		return "Ratelimit"
	case "RateLimit-Policy":
		return "Ratelimit-Policy"
	}
	return http.CanonicalHeaderKey(name)
}

// refusalField is the response header that says why a request was refused.
const refusalField = "Weir-Refusal"

// refuse responds to a request that cannot be counted, and logs why. The status is that of a denial if the proxy has
// named one, because some proxies serve the request after any other status.
func (h *Handler) refuse(w http.ResponseWriter, r *http.Request, q *question, cause urlpath.Cause) {
	h.log.Warn("a request to /v1/decide was refused", "domain", q.domain, "cause", string(cause), condition.Repeats)
	status := cmp.Or(q.deny, httpverdict.StatusMalformed)
	w.Header().Set("Content-Type", httpverdict.ContentType)
	w.Header().Set(refusalField, string(cause))
	cors.ExposeRefusal(w.Header(), r)
	w.WriteHeader(status)
	_, _ = w.Write(httpverdict.Refusal(status, string(cause))) // as in answer
}
