package frameworks

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/gin-gonic/gin"
	"github.com/go-chi/chi/v5"
	"github.com/gofiber/fiber/v3"
	fiberrecover "github.com/gofiber/fiber/v3/middleware/recover"
	"github.com/labstack/echo/v4"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weir-io/weir/client"
)

// An app is what all frameworks share of the application that sdk/test/testdata/apps.py describes.
type app struct {
	policies, calls middleware
	// routes has the further limiters of some paths.
	routes map[string][]middleware
}

func newApp(weir *client.Client, denied http.Handler) *app {
	costs := map[string]string{"": "X-Cost", "tokens": "X-Tokens"}
	hourly := func(name string, count uint64, opts client.MiddlewareOptions) middleware {
		opts.Denied = denied
		return client.Middleware(weir, func(r *http.Request) client.Request { return inCode(name, count, r.Header.Get("X-User")) }, opts)
	}
	twice := hourly("twice", 100, client.MiddlewareOptions{CostFields: costs})
	failures := client.MiddlewareOptions{Counts: func(status int) bool { return status == http.StatusUnauthorized }}
	request := client.HTTPRequest("site", client.FromHTTP(client.Loopback),
		client.FromHeader("user", "X-User"), client.FromHeader("tokens", "X-Estimate"))
	a := &app{
		policies: client.Middleware(weir, request, client.MiddlewareOptions{
			Denied: denied, CostFields: costs,
			Counts: func(status int) bool { return status == http.StatusOK || status/100 == 4 },
		}),
		calls:  hourly("calls", 3, client.MiddlewareOptions{}),
		routes: map[string][]middleware{"/code/twice": {twice, twice}, "/code/login": {hourly("login", 3, failures)}},
	}
	routers := hourly("routers", 6, client.MiddlewareOptions{})
	a.routes["/code/routers"] = []middleware{routers, routers, routers}
	for _, name := range []string{"a", "b", "wrapped", "principal"} { // in Go, a key is always bytes
		a.routes["/code/"+name] = []middleware{hourly(name, 1, client.MiddlewareOptions{})}
	}
	return a
}

func inCode(name string, perHour uint64, user string) client.Request {
	limit := client.Limit{Name: name, Key: []byte(user), Algorithm: "sliding_window", Count: perHour, Period: time.Hour}
	return client.Request{Domain: "site", Limit: &limit}
}

// respond sets the fields that a target asks for, and returns the status and the body.
func (a *app) respond(target, user string, set func(name, value string)) (int, string) {
	path, rest, _ := strings.Cut(target, "?")
	query, _ := url.ParseQuery(rest)
	if query.Has("raise") {
		panic("the handler fails")
	}
	for parameter, field := range map[string]string{"cost": "X-Cost", "tokens": "X-Tokens", "late": http.TrailerPrefix + "X-Cost"} {
		if query.Has(parameter) {
			set(field, query.Get(parameter))
		}
	}
	status, _ := strconv.Atoi(query.Get("status"))
	if path != "/code/calls" {
		return cmp.Or(status, http.StatusOK), "served"
	}
	served, r, w := 0, httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
	r.Header.Set("X-User", user)
	for range 20 {
		a.calls(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served++ })).ServeHTTP(w, r)
	}
	return http.StatusOK, strings.Repeat("served", served)
}

// A reply is a response as the caller sees it.
type reply struct {
	status int
	header http.Header
	body   string
}

// A caller sends a request to one framework.
type caller func(t *testing.T, target string, header http.Header) reply

func listen(t *testing.T, handler http.Handler) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if recover() != nil {
				w.WriteHeader(http.StatusInternalServerError)
			}
		}()
		handler.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func byHTTP(base string) caller {
	return func(t *testing.T, target string, header http.Header) reply {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, base+target, nil)
		must(t, err)
		r.Header, r.Host = header, header.Get("Host")
		response, err := http.DefaultClient.Do(r)
		must(t, err)
		body, err := io.ReadAll(response.Body)
		must(t, errors.Join(err, response.Body.Close()))
		return reply{response.StatusCode, response.Header, string(body)}
	}
}

func (a *app) router(handler http.Handler) http.Handler {
	router := chi.NewRouter()
	router.Use(a.policies)
	for path, limits := range a.routes {
		router.With(limits...).Handle(path, handler)
	}
	router.Handle("/*", handler)
	return router
}

func (a *app) chi(t *testing.T) caller {
	return byHTTP(listen(t, a.router(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, body := a.respond(r.RequestURI, r.Header.Get("X-User"), w.Header().Set)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}))))
}

func (a *app) gin(t *testing.T) caller {
	gin.SetMode(gin.TestMode)
	e := gin.New()
	e.Use(ginLimit(a.policies))
	handler := func(c *gin.Context) { c.String(a.respond(c.Request.RequestURI, c.GetHeader("X-User"), c.Header)) }
	for path, limits := range a.routes {
		group := e.Group(path)
		for _, limited := range limits {
			group.Use(ginLimit(limited))
		}
		group.GET("", handler)
	}
	e.NoRoute(handler)
	return byHTTP(listen(t, e))
}

func (a *app) echo(t *testing.T) caller {
	e := echo.New()
	e.Use(echoLimit(a.policies))
	e.HTTPErrorHandler = func(err error, c echo.Context) {
		if failure, ok := errors.AsType[*echo.HTTPError](err); ok && !c.Response().Committed {
			_ = c.String(failure.Code, "served")
		}
	}
	handler := func(c echo.Context) error {
		status, body := a.respond(c.Request().RequestURI, c.Request().Header.Get("X-User"), c.Response().Header().Set)
		if status >= http.StatusBadRequest {
			return echo.NewHTTPError(status)
		}
		return c.String(status, body)
	}
	for path, limits := range a.routes {
		group := e.Group(path)
		for _, limited := range limits {
			group.Use(echoLimit(limited))
		}
		group.GET("", handler)
	}
	e.GET("/*", handler)
	return byHTTP(listen(t, e))
}

func (a *app) fiber(t *testing.T) caller {
	f := fiber.New()
	f.Use(fiberrecover.New(), fiberLimit(a.policies))
	for path, limits := range a.routes {
		for _, limited := range limits {
			f.Use(path, fiberLimit(limited))
		}
	}
	f.Use(func(c fiber.Ctx) error {
		if c.Query("late") != "" {
			return c.SendStreamWriter(func(w *bufio.Writer) { _, _ = w.WriteString("served") })
		}
		status, body := a.respond(c.OriginalURL(), c.Get("X-User"), c.Set)
		if status >= http.StatusBadRequest {
			return fiber.NewError(status, body)
		}
		return c.Status(status).SendString(body)
	})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	go func() { _ = f.Listener(listener, fiber.ListenConfig{DisableStartupMessage: true}) }()
	t.Cleanup(func() { must(t, f.Shutdown()) })
	return byHTTP("http://" + listener.Addr().String())
}

// codes has the code that stands for each failure of the cases. They use 202 as a status that does not count.
var codes = map[int]connect.Code{
	202: connect.CodeUnimplemented, 401: connect.CodeUnauthenticated, 422: connect.CodeInvalidArgument,
	429: connect.CodeResourceExhausted, 500: connect.CodeInternal, 503: connect.CodeUnavailable,
}

// connect serves a stream, which fails with the HTTP status 200 in all three protocols.
func (a *app) connect(t *testing.T, options ...connect.ClientOption) caller {
	type text = wrapperspb.StringValue
	base := listen(t, a.router(connect.NewServerStreamHandler("/shop.v1.Shop/Serve",
		func(_ context.Context, r *connect.Request[text], stream *connect.ServerStream[text]) error {
			status, body := a.respond(r.Msg.GetValue(), r.Header().Get("X-User"), func(name, value string) {
				if trailer, ok := strings.CutPrefix(name, http.TrailerPrefix); ok {
					stream.ResponseTrailer().Set(trailer, value)
				} else {
					stream.ResponseHeader().Set(name, value)
				}
			})
			if status != http.StatusOK {
				return connect.NewError(codes[status], errors.New(body))
			}
			return stream.Send(wrapperspb.String(body))
		})))
	return func(t *testing.T, target string, header http.Header) reply {
		request, seen := connect.NewRequest(wrapperspb.String(target)), new(recorder)
		maps.Copy(request.Header(), header)
		stream, err := connect.NewClient[text, text](seen, base+target, options...).CallServerStream(t.Context(), request)
		must(t, err)
		defer func() { _ = stream.Close() }()
		for stream.Receive() {
			seen.body += stream.Msg().GetValue()
		}
		if failure, ok := errors.AsType[*connect.Error](stream.Err()); ok && seen.status == http.StatusOK {
			for status, code := range codes {
				if code == failure.Code() {
					return reply{status, seen.header, failure.Message()}
				}
			}
			t.Fatal(failure)
		}
		return seen.reply
	}
}

// A recorder is an HTTP client that keeps the head of its response.
type recorder struct{ reply }

func (c *recorder) Do(r *http.Request) (*http.Response, error) {
	response, err := http.DefaultClient.Do(r)
	if err == nil {
		c.status, c.header = response.StatusCode, response.Header.Clone()
	}
	return response, err
}
