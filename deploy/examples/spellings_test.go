//go:build slow

package examples

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

var allProxies = map[string]proxy{"nginx": nginx, "caddy": caddy, "haproxy": haproxy, "traefik": traefik}

// statusOf sends a request exactly as it is written, and returns the status of the response.
func statusOf(t *testing.T, addr, request string) int {
	t.Helper()
	w := connect(t, addr)
	if _, err := io.WriteString(w.conn, request); err != nil {
		t.Fatalf("%q: %v", request, err)
	}
	resp, err := http.ReadResponse(w.in, nil)
	if err != nil {
		t.Fatalf("%q: %v", request, err)
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}

// Each request is either refused, or reaches the service without the part that routers read in different ways.
// The policies are those of the guide, with rates that deny everything.
func TestExamplesPassNoAmbiguousSpelling(t *testing.T) {
	t.Parallel()
	closed := strings.NewReplacer("100/s", "0/s", "10/s", "0/s").Replace(blockOfThePage(t, "yaml"))
	type statuses struct{ nginx, caddy, haproxy, traefik int }
	for name, start := range allProxies {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program(t, name)
			addr := start(t, newSiteOf(t, 1, closed, func(_ http.ResponseWriter, r *http.Request) {
				got := fmt.Sprint(r.RequestURI, r.Header)
				if strings.Contains(got, "forged") || strings.Contains(got, `\`) {
					t.Errorf("the service got %s", got)
				}
			}), false)
			for _, c := range []struct {
				target, fields string
				want           statuses
			}{
				{"/favicon.ico", "Host: a\r\nX_Other: 1", statuses{200, 200, 200, 200}},
				{"/V1/orders", "Host: a", statuses{429, 429, 429, 429}},
				{`/v1\orders`, "Host: a", statuses{400, 429, 400, 429}},    // Caddy and Traefik escape the backslash
				{"//x/v1/orders", "Host: a", statuses{429, 429, 429, 200}}, // Traefik merges the slashes
				{"*/../v1/orders", "Host: a", statuses{400, 400, 400, 400}},
				{"http:///x/v1/orders", "Host: a", statuses{400, 200, 429, 200}}, // Caddy and Traefik send /x/v1/orders
				{"http://a/b", "Host: a", statuses{200, 200, 200, 200}},
				{"/v1%0a", "Host: a", statuses{429, 429, 429, 429}},
				{"//simple/CORP%5Cann", "Host: a", statuses{200, 200, 200, 200}},
				{"/a/..;/b", "Host: a", statuses{400, 400, 400, 429}},
				{"/orders", `Host: a\v1`, statuses{400, 400, 400, 400}},
				{"/orders", `Host: a\v1?,a`, statuses{400, 400, 400, 400}},
				{"/a", "Host: a\r\nX_Api_Key: forged", statuses{200, 400, 200, 429}},
				{"/a", "Host: a\r\nX-Api-Key: k\r\nx.api-KEY: forged", statuses{200, 400, 200, 429}},
				{"/a", "Host: a\r\nSCRIPT_NAME: /forged", statuses{200, 200, 200, 200}},
			} {
				want := map[string]int{
					"nginx": c.want.nginx, "caddy": c.want.caddy, "haproxy": c.want.haproxy, "traefik": c.want.traefik,
				}[name]
				if got := statusOf(t, addr, "GET "+c.target+" HTTP/1.1\r\n"+c.fields+"\r\n\r\n"); got != want {
					t.Errorf("%s with %q: status %d, want %d", c.target, c.fields, got, want)
				}
			}
		})
	}
}

func TestExamplesRequireATokenOfFalsePreflights(t *testing.T) {
	t.Parallel()
	const head = "OPTIONS /a HTTP/1.1\r\nHost: a\r\nOrigin: https://app.example\r\nAccess-Control-Request-Method: GET\r\n"
	for name, start := range allProxies {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program(t, name)
			s, _ := tokenSite(t, "{algorithm: sliding_log, rate: 1/1h}")
			s.edit = strings.NewReplacer("header.api_key=X-Api-Key", "token=required")
			addr, refused := start(t, s, false), http.StatusUnauthorized
			if name == "traefik" {
				refused = http.StatusTooManyRequests
			}
			cases := map[string]int{
				"\r\n":                      http.StatusOK,
				"Content-Length: 0\r\n\r\n": http.StatusOK,
				"Cookie: session=1\r\n\r\n": refused,
				"Content-Type: application/json\r\nContent-Length: 2\r\n\r\n{}": refused,
			}
			if name != "traefik" { // it refuses a body itself
				cases["Content-Length: 2\r\n\r\n{}"] = refused
			}
			if name == "nginx" || name == "haproxy" { // Caddy refuses this body itself
				cases["Transfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n"] = refused
			}
			for rest, want := range cases {
				if got := statusOf(t, addr, head+rest); got != want {
					t.Errorf("a preflight with %q: status %d, want %d", rest, got, want)
				}
			}
		})
	}
}
