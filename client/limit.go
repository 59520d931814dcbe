package client

// This file has the limits that are given as a rate. Their names and keys follow the other SDKs, so all share their counts.

import (
	"context"
	"fmt"
	"hash/maphash"
	"log/slog"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/ratetext"
	"github.com/weir-io/weir/internal/file/filetext"
)

// Limit checks a key against a sliding window such as "10/m", "100/15m" or "1000/day", without a policy. Calls with the same
// domain, key and rate share one count, also with the other SDKs. The key must not be empty, and a long one counts by its
// hash. An invalid rate is an error with the code INVALID_ARGUMENT. For other algorithms or costs, give [Client.Check] a [Limit].
func (c *Client) Limit(ctx context.Context, domain, key, rate string) (Verdict, error) {
	l, err := c.rates.limitOf(rate)
	if err != nil {
		return Verdict{}, fmt.Errorf("limit: %w", status.Error(codes.InvalidArgument, "limit.rate: "+err.Error()))
	}
	if key != "" {
		l.Key = []byte(httpattr.Value(key))
	}
	return c.Check(ctx, Request{Domain: domain, Limit: &l})
}

// parseLimit returns the sliding window of a rate, without a key.
func parseLimit(text string) (Limit, error) {
	if len(text) > bounds.MaxName {
		return Limit{}, fmt.Errorf("%.20q… is not a rate: write COUNT/PERIOD, as 100/s", text)
	}
	rate, err := ratetext.Parse(filetext.Units(text))
	switch {
	case err != nil:
		return Limit{}, err
	case rate.Period == 0 && rate.Calendar != 0:
		return Limit{}, fmt.Errorf("%q has no fixed period: write days, as 30d, or use a policy", text)
	case rate.Period%time.Millisecond != 0:
		return Limit{}, fmt.Errorf("%q has a period that is not whole milliseconds: use a longer one", text)
	}
	window := limit.Limit{Algorithm: limit.SlidingWindow, Count: rate.Count, Period: rate.Period}
	if err := window.Validate(); err != nil {
		return Limit{}, fmt.Errorf("%q: %w", text, err)
	}
	name := fmt.Sprintf("sliding_window:%d:%dms", rate.Count, rate.Period.Milliseconds())
	return Limit{Name: name, Algorithm: "sliding_window", Count: uint64(rate.Count), Period: rate.Period}, nil
}

// A rateCache has the rates that were parsed last. A rate's place follows from its hash. The zero rateCache is ready.
type rateCache [256]atomic.Pointer[parsedRate]

type parsedRate struct {
	text  string
	limit Limit
}

var rateSeed = maphash.MakeSeed()

func (c *rateCache) limitOf(text string) (Limit, error) {
	place := &c[maphash.String(rateSeed, text)%uint64(len(c))]
	if known := place.Load(); known != nil && known.text == text {
		return known.limit, nil
	}
	l, err := parseLimit(text)
	if err == nil {
		place.Store(&parsedRate{strings.Clone(text), l})
	}
	return l, err
}

// LimitOptions change how [LimitMiddleware] works. The zero value is ready.
type LimitOptions struct {
	MiddlewareOptions
	// Name, unless it is empty, names the count. All routes and middlewares with that name then share it, and it is kept when
	// the rate changes or the code moves.
	Name string
	// Proxies are believed when they name the client in X-Forwarded-For. Without any, the client is the peer of the connection.
	Proxies Proxies
}

// LimitMiddleware is [Middleware] for a sliding window such as "10/m", without a policy:
//
//	mux.Handle("POST /login", client.LimitMiddleware(weir, "shop", "5/m", nil, client.LimitOptions{})(login))
//
// A request counts by the result of key. If that is empty or key is nil, it counts by its IPv4 address or its IPv6 /64.
//
// Each route, which is the request's Pattern, has its own count, and two middlewares of one route count apart. A middleware
// that sees no route, as around a whole mux, has one count. That is named after the place of this call in the code, so moving
// the call resets it, unless [LimitOptions.Name] is set.
//
// Like [http.ServeMux.Handle] with an invalid pattern, it panics if the domain, the rate or the name is invalid.
func LimitMiddleware(c Checker, domain, rate string, key func(*http.Request) string, opts LimitOptions) func(http.Handler) http.Handler {
	window, err := parseLimit(rate)
	if err != nil {
		panic("client.LimitMiddleware: " + err.Error())
	}
	for _, name := range []string{domain, opts.Name} {
		if name != "" && !bounds.IsName(name) {
			panic(fmt.Sprintf("client.LimitMiddleware: %q is not a name: use %s", name, bounds.NameRule))
		}
	}
	l := &rateLimiter{domain: domain, window: window, key: key, place: callerPlace(), address: FromHTTP(opts.Proxies)}
	if opts.Name != "" {
		l.window.Name, l.isNamed = opts.Name, true
	}
	check := Middleware(c, l.request, opts.MiddlewareOptions)
	return func(next http.Handler) http.Handler {
		next = check(next)
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { next.ServeHTTP(w, l.enter(r)) })
	}
}

// callerPlace returns the function and line that have called its caller. Unlike a file's path, they are equal in all builds.
func callerPlace() string {
	var pc [1]uintptr
	runtime.Callers(3, pc[:])
	frame, _ := runtime.CallersFrames(pc[:]).Next()
	return frame.Function + ":" + strconv.Itoa(frame.Line)
}

// A rateLimiter makes the checks of one [LimitMiddleware].
type rateLimiter struct {
	domain  string
	window  Limit
	isNamed bool
	key     func(*http.Request) string
	address Extractor
	place   string
	// keyless warns if the first requests all count by their addresses although there is a key function.
	keyless keyWatch
}

// A rateEntry records that a request has entered a rateLimiter without a name. It is a value of the request's context.
type rateEntry struct {
	limiter *rateLimiter
	route   string
	// number counts the earlier limiters of the request with the same route and rate.
	number int
	outer  *rateEntry
}

type rateEntryKey struct{}

// enter returns the request with the limiter's entry. A limiter that the request passes again keeps its number.
func (l *rateLimiter) enter(r *http.Request) *http.Request {
	if l.isNamed {
		return r
	}
	own := &rateEntry{limiter: l, route: r.Pattern}
	if own.route == "" {
		own.route = l.place
	}
	own.outer, _ = r.Context().Value(rateEntryKey{}).(*rateEntry)
	for e := own.outer; e != nil; e = e.outer {
		if e.route != own.route || e.limiter.window.Name != l.window.Name {
			continue
		}
		if e.limiter == l {
			own.number = e.number
			break
		}
		own.number = max(own.number, e.number+1)
	}
	return r.WithContext(context.WithValue(r.Context(), rateEntryKey{}, own))
}

// request returns the check of a request that has entered the limiter.
func (l *rateLimiter) request(r *http.Request) Request {
	var key string
	if l.key != nil {
		key = l.key(r)
		l.keyless.see(key != "")
	}
	if key == "" {
		key = l.addressKey(r)
	}
	if !l.isNamed {
		entry := r.Context().Value(rateEntryKey{}).(*rateEntry)
		key = entry.route + strings.Repeat("+", entry.number) + " " + key
	}
	window := l.window
	window.Key = []byte(httpattr.Value(key))
	return Request{Domain: l.domain, Limit: &window}
}

// addressKey returns the key of a request's IPv4 address or IPv6 /64. It begins with a byte that no header can have.
func (l *rateLimiter) addressKey(r *http.Request) string {
	client := Request{Attributes: l.address(r)}
	addr, _ := httpattr.ParseAddr(client.value(httpattr.NameClientIP))
	if addr.Is6() {
		return "\x00" + addr.StringExpanded()[:len("2001:0db8:0000:0000")]
	}
	return "\x00" + addr.String()
}

// A keyWatch warns once if the first requests of a middleware all lack a key. The zero keyWatch is ready.
type keyWatch struct {
	found   atomic.Bool
	missing atomic.Int64
}

func (w *keyWatch) see(found bool) {
	switch {
	case w.found.Load():
	case found:
		w.found.Store(true)
	case w.missing.Add(1) == firstRequests:
		slog.Warn("weir: the key had no value in the first requests, so they were counted by address: authenticate before the limiter runs",
			"requests", firstRequests)
	}
}
