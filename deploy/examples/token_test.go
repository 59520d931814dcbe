//go:build slow

package examples

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/oidctest"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// tokenSite returns a site whose node verifies the tokens of a provider, and has one limit for each user.
func tokenSite(t testing.TB, limit string) (*site, *oidctest.Provider) {
	provider := oidctest.New(t)
	provider.Start()
	s := newSiteOf(t, 1, "domain: site\npolicies: [{name: user, key: [user], limits: ["+limit+"]}]",
		func(http.ResponseWriter, *http.Request) {}, func(c *node.Config) { c.JWTIssuer, c.JWTAudience = provider.URL, "weir" })
	nodetest.Eventually(t, "the keys", func() error {
		if got := s.get(t, s.cluster.Nodes[0].Addresses().HTTP, "/v1/decide?domain=site&token=required",
			"Authorization", "Bearer "+provider.Token()); got.status != http.StatusOK {
			return fmt.Errorf("got %+v", got)
		}
		return nil
	})
	return s, provider
}

func TestNginxLimitsByTheClaimOfAToken(t *testing.T) {
	for query, invalid := range map[string]int{"jwt.user=sub": 200, "jwt.user=sub&token=required": 401} {
		s, provider := tokenSite(t, "{algorithm: sliding_log, rate: 3/1h}")
		dir, addr := t.TempDir(), freeaddr.Free(t)
		site := s.configure(t, "nginx/site.conf", dir, map[string]string{
			"listen 80;": "listen " + addr + ";", "header.api_key=X-Api-Key": query,
		})
		runNginx(t, addr, dir, "include "+site+";")
		payload := strings.Split(provider.Token(), ".")[1]
		for i, want := range []int{200, 200, 200, 429} {
			for what, token := range map[string]string{
				"forged":   oidctest.New(t).Token(oidctest.Claims{"iss": provider.URL}),
				"expired":  provider.Token(oidctest.Claims{"exp": 1}),
				"unsigned": base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + payload + ".",
			} {
				got := s.get(t, addr, "/a", "Authorization", "Bearer "+token)
				if challenged := got.header.Get("WWW-Authenticate") != ""; got.status != invalid || challenged != (invalid == 401) {
					t.Errorf("%s, %s: got %+v, want %d", query, what, got, invalid)
				}
			}
			if got := s.get(t, addr, "/a", "Authorization", "Bearer "+provider.Token(oidctest.Claims{"jti": i})); got.status != want {
				t.Errorf("%s, token %d of one user: got %+v, want %d", query, i, got, want)
			}
		}
	}
}

// weir.lua sends only the fields that its query needs, and a claim needs Authorization.
func TestHAProxyLimitsByTheClaimOfAToken(t *testing.T) {
	program(t, "haproxy")
	for query, want := range map[string][]int{
		"jwt.user=sub":   {200, 200, 429},
		"token=required": {200, 200, 200},
		"jwt.user=sub&token=required&header.token=Authorization": {200, 200, 429},
	} {
		s, provider := tokenSite(t, "{algorithm: sliding_log, rate: 2/1h}")
		addr := haproxyWith(t, s, map[string]string{"header.api_key=X-Api-Key": query})
		var got []int
		for range want {
			got = append(got, s.get(t, addr, "/a", "Authorization", "Bearer "+provider.Token()).status)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: three requests of one user got %d, want %d", query, got, want)
		}
	}
}

func TestExamplesCountABearerKeyInEachField(t *testing.T) {
	const policies = "domain: site\npolicies: [{name: key, key: [api_key], limits: [{algorithm: sliding_log, rate: 2/1h}]}]"
	for name, start := range map[string]func(testing.TB, *site, map[string]string) string{
		"nginx": nginxWith, "caddy": caddyWith, "haproxy": haproxyWith,
	} {
		t.Run(name, func(t *testing.T) {
			program(t, name)
			s := newSiteOf(t, 1, policies, func(http.ResponseWriter, *http.Request) {})
			addr := start(t, s, map[string]string{"header.api_key=X-Api-Key": "bearer.api_key=Authorization,X-Api-Key"})
			var got []int
			for _, field := range [][]string{{"Authorization", "Bearer k"}, {"X-Api-Key", "k"}, {"Authorization", "k"}} {
				got = append(got, s.get(t, addr, "/a", field...).status)
			}
			if want := []int{200, 200, 429}; !slices.Equal(got, want) {
				t.Errorf("got %d, want %d", got, want)
			}
		})
	}
}

// A page of another origin must be able to tell a bad token from a spent limit. Its preflights have no token.
func TestExamplesLetAPageReadRefusals(t *testing.T) {
	query := func() map[string]string {
		return map[string]string{"header.api_key=X-Api-Key": "jwt.user=sub&token=required"}
	}
	for name, start := range map[string]func(testing.TB, *site, map[string]string) string{
		"nginx": nginxWith, "caddy": caddyWith, "haproxy": haproxyWith,
	} {
		t.Run(name, func(t *testing.T) {
			program(t, name)
			s, provider := tokenSite(t, "{algorithm: sliding_log, rate: 1/1h}")
			addr := start(t, s, query())
			for _, c := range []struct {
				token, field string
				status       int
			}{
				{provider.Token(oidctest.Claims{"exp": 1}), "WWW-Authenticate", 401}, {provider.Token(), "RateLimit", 200},
				{provider.Token(), "Retry-After", 429},
			} {
				got := s.get(t, addr, "/a", "Authorization", "Bearer "+c.token, "Origin", "https://app.example", "Sec-Fetch-Site", "cross-site")
				readable := got.header.Get("Access-Control-Allow-Origin") == "*" &&
					strings.Contains(got.header.Get("Access-Control-Expose-Headers"), c.field)
				if got.status != c.status || got.header.Get(c.field) == "" || readable != (c.status != 200) {
					t.Errorf("got %+v, want %d with %s", got, c.status, c.field)
				}
			}
			preflight := must(http.NewRequestWithContext(t.Context(), http.MethodOptions, "http://"+addr+"/a", nil))
			preflight.Header = http.Header{"Origin": {"https://app.example"}, "Access-Control-Request-Method": {"GET"}}
			resp := must(s.client.Do(preflight))
			_ = resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				t.Errorf("a preflight got %d, want 200", resp.StatusCode)
			}
		})
	}
}

// BenchmarkTokens compares the rate of /v1/decide for a user in a claim with that for a user in a header. All requests
// carry a token of 800 bytes, as a proxy passes it on in any case. The kinds take turns, and the medians are reported.
//
//	go test -tags slow -run '^$' -bench Tokens -benchtime 60x ./deploy/examples
func BenchmarkTokens(b *testing.B) {
	s, provider := tokenSite(b, "{algorithm: token_bucket, rate: 1000000000/s}")
	requests := func(query string, by *oidctest.Provider) (all [][]byte) {
		for user := range 1000 {
			token := by.Token(oidctest.Claims{"iss": provider.URL, "sub": fmt.Sprint("u", user), "pad": strings.Repeat("x", 420)})
			all = append(all, fmt.Appendf(nil, "HEAD /v1/decide?domain=site&%s HTTP/1.1\r\nHost: weir\r\n"+
				"X-Forwarded-Uri: /a\r\nX-User: u%d\r\nAuthorization: Bearer %s\r\n\r\n", query, user, token))
		}
		return all
	}
	header, claim := requests("header.user=X-User", provider), requests("jwt.user=sub", provider)
	forged := requests("jwt.user=sub", oidctest.New(b))
	var wires []*wire
	for range 16 {
		wires = append(wires, connect(b, s.cluster.Nodes[0].Addresses().HTTP))
	}
	rate := func(requests [][]byte) float64 {
		began := time.Now()
		var wg sync.WaitGroup
		for i, w := range wires {
			wg.Go(func() {
				for j := range 250 {
					w.head(b, requests[(i*250+j)%len(requests)])
				}
			})
		}
		wg.Wait()
		return float64(len(wires)*250) / time.Since(began).Seconds()
	}
	rate(claim)
	var plain, seen, bad []float64
	for b.Loop() {
		base := rate(header)
		plain, seen, bad = append(plain, base), append(seen, rate(claim)/base), append(bad, rate(forged)/base)
	}
	for unit, values := range map[string][]float64{"header-requests/s": plain, "seen/header": seen, "forged/header": bad} {
		slices.Sort(values)
		b.ReportMetric(values[len(values)/2], unit)
	}
}

// head sends a request whose answer has no body, and skips the answer.
func (w *wire) head(b *testing.B, request []byte) {
	_, err := w.conn.Write(request)
	var line []byte
	for first := true; err == nil && len(line) != len("\r\n"); first = false {
		line, err = w.in.ReadSlice('\n')
		if first && !bytes.HasPrefix(line, []byte("HTTP/1.1 200")) {
			err = fmt.Errorf("the answer begins with %q", line)
		}
	}
	if err != nil {
		b.Error(err)
	}
}
