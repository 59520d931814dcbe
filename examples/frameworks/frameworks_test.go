package frameworks

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gofiber/fiber/v3/middleware/adaptor"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/poll"
	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/node/nodetest"
)

// Each framework serves two requests with their quota, and denies the third without running the
// handler.
func TestFrameworks(t *testing.T) {
	cluster := nodetest.Start(t, 1)
	cluster.Apply(cluster.Nodes[0], "domain: shop-api\npolicies: [{name: two, key: [client], limits: [{algorithm: sliding_log, rate: 2/h}]}]\n")
	weir, err := client.New([]string{cluster.Nodes[0].Addresses().GRPC}, client.WithTimeout(poll.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = weir.Close() }()
	for name, service := range map[string]http.Handler{
		"chi": Chi(weir), "gin": Gin(weir), "echo": Echo(weir), "fiber": adaptor.FiberApp(Fiber(weir)), "connect": Connect(weir),
	} {
		for i, want := range []struct{ status, left int }{{200, 1}, {200, 0}, {429, 0}} {
			r, w := httptest.NewRequest(http.MethodPost, "/orders", strings.NewReader("{}")), httptest.NewRecorder()
			r.Header.Set("Content-Type", "application/json")
			r.Header.Set("X-Client", name)
			service.ServeHTTP(w, r)
			allowed := want.status == http.StatusOK
			if w.Code != want.status || !strings.HasPrefix(w.Header().Get("RateLimit"), fmt.Sprintf(`"two";r=%d`, want.left)) ||
				strings.Contains(w.Body.String(), "ordered") != allowed || (w.Header().Get("Retry-After") == "") != allowed {
				t.Errorf("%s, request %d: %d %v %q, want %+v", name, i+1, w.Code, w.Header(), w.Body, want)
			}
		}
	}
}
