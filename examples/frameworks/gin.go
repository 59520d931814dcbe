package frameworks

import (
	"net/http"

	"github.com/gin-gonic/gin"

	"github.com/weir-io/weir/client"
)

// Gin returns the service as a gin engine.
func Gin(weir client.Checker) *gin.Engine {
	e := gin.New()
	e.Use(ginLimit(limit(weir, client.MiddlewareOptions{})))
	e.POST("/orders", func(c *gin.Context) { c.String(http.StatusOK, "ordered") })
	return e
}

// ginLimit adapts the middleware. Middleware that turns c.Errors into responses must come after it.
func ginLimit(limited middleware) gin.HandlerFunc {
	return func(c *gin.Context) {
		allowed := false
		limited(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			allowed, c.Request = true, r
			c.Next()
			if !c.Writer.Written() && len(c.Errors) == 0 && r.Context().Err() == nil {
				w.WriteHeader(c.Writer.Status()) // gin sends a response without a body later
			}
		})).ServeHTTP(c.Writer, c.Request)
		if !allowed {
			c.Abort() // or gin would run the handler after the 429
		}
	}
}
