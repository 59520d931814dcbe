package frameworks

import (
	"net/http"

	"github.com/labstack/echo/v4"

	"github.com/weir-io/weir/client"
)

// Echo returns the service as an echo server.
func Echo(weir client.Checker) *echo.Echo {
	e := echo.New()
	e.Use(echoLimit(limit(weir, client.MiddlewareOptions{})))
	e.POST("/orders", func(c echo.Context) error { return c.String(http.StatusOK, "ordered") })
	return e
}

// echoLimit adapts the middleware. It has errors answered inside it, so that their statuses count.
func echoLimit(limited middleware) echo.MiddlewareFunc {
	return func(next echo.HandlerFunc) echo.HandlerFunc {
		return echo.WrapMiddleware(limited)(func(c echo.Context) error {
			err := next(c)
			if err != nil {
				c.Error(err)
			}
			return err // for loggers; echo does not answer it again
		})
	}
}
