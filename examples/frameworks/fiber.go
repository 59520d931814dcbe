package frameworks

import (
	"cmp"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/gofiber/fiber/v3"

	"github.com/weir-io/weir/client"
)

// Fiber returns the service as a fiber app.
func Fiber(weir client.Checker) *fiber.App {
	app := fiber.New()
	app.Use(fiberLimit(limit(weir, client.MiddlewareOptions{})))
	app.Post("/orders", func(c fiber.Ctx) error { return c.SendString("ordered") })
	return app
}

// fiberLimit runs the handler inside the middleware. With fiber's own adaptor, the middleware would return first,
// release its permits, and see no status and no cost.
func fiberLimit(limited middleware) fiber.Handler {
	warnOfStream := sync.OnceFunc(func() {
		slog.Warn("weir: fiber sends a stream after the middleware has returned, so it holds no permit and " +
			"reports no later cost: call Acquire or Reserve for it")
	})
	return func(c fiber.Ctx) error {
		r, err := fiberRequest(c)
		if err != nil {
			return fiber.ErrBadRequest
		}
		writer := fiber.Locals[*fiberWriter](c, "weir") // the limiters of a request share its fields
		if writer == nil {
			writer = fiber.Locals(c, "weir", &fiberWriter{c: c, header: http.Header{}})
		}
		limited(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			writer.copyFields()
			c.SetContext(r.Context())
			if failure := c.Next(); failure != nil {
				err = c.App().ErrorHandler(c, failure)
			}
			if c.Response().IsBodyStream() {
				warnOfStream()
			}
			for name, value := range c.Response().Header.All() { // they may have costs
				w.Header().Set(string(name), string(value))
			}
			writer.served = true
			w.WriteHeader(c.Response().StatusCode())
		})).ServeHTTP(writer, r)
		return err
	}
}

// fiberRequest copies the head of a request, because fiber reuses its memory. Fiber serves /LOGIN/ by the route
// /login, so policies see the path in lower case and without final slashes.
func fiberRequest(c fiber.Ctx) (*http.Request, error) {
	path, query, _ := strings.Cut(strings.Clone(c.OriginalURL()), "?")
	target := cmp.Or(strings.TrimRight(strings.ToLower(path), "/"), "/") + "?" + query
	parsed, err := url.ParseRequestURI(target)
	if err != nil {
		return nil, err
	}
	r := &http.Request{
		Method: c.Method(), URL: parsed, RequestURI: target, Header: http.Header{}, Body: http.NoBody,
		Host: string(c.Request().Host()), RemoteAddr: c.RequestCtx().RemoteAddr().String(),
	}
	for name, value := range c.Request().Header.All() {
		r.Header.Add(string(name), string(value))
	}
	return r.WithContext(c.Context()), nil
}

// A fiberWriter passes the middleware's fields and denials to fiber.
type fiberWriter struct {
	c      fiber.Ctx
	header http.Header
	// served is set once the handler has returned. The response then has all its fields.
	served bool
}

func (w *fiberWriter) Header() http.Header { return w.header }

func (w *fiberWriter) WriteHeader(status int) {
	if !w.served {
		w.copyFields()
		w.c.Status(status)
	}
}

func (w *fiberWriter) Write(p []byte) (int, error) { return w.c.Write(p) }

func (w *fiberWriter) copyFields() {
	for name := range w.header {
		w.c.Set(name, w.header.Get(name))
	}
}
