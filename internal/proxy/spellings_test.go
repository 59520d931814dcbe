package proxy_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
)

// Services disagree on what these paths name, so none may reach one.
func TestAmbiguousPathsReachNoService(t *testing.T) {
	bubble.Run(t, testAmbiguousPathsReachNoService)
}

func testAmbiguousPathsReachNoService(t *testing.T) {
	service := func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the service got %s", r.RequestURI) }
	for name, change := range map[string]func(*proxy.Config){
		"the path of the request": nil,
		"the path of a header": func(cfg *proxy.Config) {
			cfg.Proxies, cfg.Attributes = httpattr.Loopback, []proxy.Attribute{{Name: "path", Header: "X-Path"}}
		},
	} {
		s := start(t, 1, service, change)
		for _, target := range []string{
			"/none/../x", "/x/../none", "/./none", "/none/.", "/none/%2e%2E/x", "/x/..;/none", "/x/..;a=b/none", "/.;/none",
			"/none;%2fx", "/;x/none", `/none\x`, `/none\?#`, `/\x/none`,
		} {
			if resp, _ := s.get(t, target, "X-Path", "/other"); resp.StatusCode != http.StatusBadRequest {
				t.Errorf("%s, %s: status %d, want 400", name, target, resp.StatusCode)
			}
		}
		for _, target := range []string{"http://a//x/none", "http:///x/none", "/none%0a", "/%5cnone"} {
			want := http.StatusTooManyRequests
			if change != nil { // nodes do not see the path that the service gets
				want = http.StatusBadRequest
			}
			if resp, _ := s.get(t, target, "X-Path", "/other"); resp.StatusCode != want {
				t.Errorf("%s, %s: status %d, want %d", name, target, resp.StatusCode, want)
			}
		}
	}
}

// A client must not get around a limit by path parameters, at any front end.
func TestPathParametersAvoidNoLimit(t *testing.T) { bubble.Run(t, testPathParametersAvoidNoLimit) }

func testPathParametersAvoidNoLimit(t *testing.T) {
	long := strings.Repeat("x", 3000)
	const closed = "key: [], limits: [{algorithm: fixed_window, rate: 0/h}]}\n"
	node := apitest.Open(t, "domain: site\npolicies:\n"+
		`  - {name: orders, match: {path: /v1/orders}, `+closed+
		`  - {name: archives, match: {path: "/files/*.zip"}, `+closed)
	for name, allows := range frontEnds(t, node) {
		for path, want := range map[string]bool{
			"/v1;x/orders":                  false,
			"/v1/orders;jsessionid=1":       false,
			"/v1;" + long + "/orders":       false,
			"/v1;\xff/orders;\xff":          false,
			"/files;x/" + long + ".zip;v=1": false,
			"/v1;x/other":                   true,
		} {
			if got := allows(path, "a"); got != want {
				t.Errorf("%s: %.24q is allowed: %t, want %t", name, path, got, want)
			}
		}
	}
}

// PHP reads X.Forwarded.For as X-Forwarded-For, and gunicorn removes SCRIPT_NAME from the front of the path.
func TestAliasesOfFieldsReachNoService(t *testing.T) {
	bubble.Run(t, testAliasesOfFieldsReachNoService)
}

func testAliasesOfFieldsReachNoService(t *testing.T) {
	s := start(t, 1, func(_ http.ResponseWriter, r *http.Request) {
		for name, values := range r.Header {
			if values[0] == "forged" {
				t.Errorf("the service got the field %s", name)
			}
		}
	}, func(cfg *proxy.Config) { cfg.Attributes = []proxy.Attribute{{Name: "api_key", Header: "X-Api-Key"}} })
	for field, want := range map[string]int{"X_Api_Key": 400, "X.Api.Key": 400, "X.Forwarded.For": 200, "SCRIPT_NAME": 200} {
		if resp, _ := s.get(t, "/other", field, "forged"); resp.StatusCode != want {
			t.Errorf("%s: status %d, want %d", field, resp.StatusCode, want)
		}
	}
}
