package embedded_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/node/embedded"
)

func TestLimit(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		n := start(t, embedded.Config{})
		long := strings.Repeat("x", 5000)
		for _, step := range []struct {
			key, rate string
			remaining uint64
		}{
			{"ann", "10/m", 9}, {"ann", "10/minute", 8}, {"ann", "10/min", 7}, {"ann", "1_0/60s", 6},
			{"bob", "10/m", 9}, {"ann", "10/h", 9}, {"ann", "20/m", 19}, {long, "10/m", 9}, {long + "y", "10/m", 9},
		} {
			v, err := n.Client().Limit(t.Context(), "shop", step.key, step.rate)
			if err != nil || !v.Allowed || v.Remaining != step.remaining {
				t.Errorf("Limit(%.9q, %q) = %+v, %v; want %d remaining", step.key, step.rate, v, err, step.remaining)
			}
		}
		// These are the limits that Python's weir.limit(key, "10/m") sends.
		ofPython := client.Limit{Name: "sliding_window:10:60000ms", Key: []byte("ann"), Algorithm: "sliding_window", Count: 10, Period: time.Minute}
		wantRemaining(t, n, client.Request{Domain: "shop", Limit: &ofPython}, 5)
		ofPython.Key = fmt.Appendf(nil, "sha256:%x", sha256.Sum256([]byte(long)))
		wantRemaining(t, n, client.Request{Domain: "shop", Limit: &ofPython}, 8)

		for _, bad := range []struct{ key, rate, want string }{
			{"", "10/m", "limit.key"}, {"ann", "10", "COUNT/PERIOD"}, {"ann", "10/month", "use a policy"}, {"ann", "prepaid", "use a policy"},
			{"ann", "10/0s", "10/0s"}, {"ann", "10/1500us", "milliseconds"}, {"ann", "10/M", "minutes or months"}, {"ann", long, "is not a rate"},
		} {
			_, err := n.Client().Limit(t.Context(), "shop", bad.key, bad.rate)
			if status.Code(err) != codes.InvalidArgument || !errtest.Contains(err, bad.want) {
				t.Errorf("Limit(%q, %.20q) = %v, want an invalid argument with %q", bad.key, bad.rate, err, bad.want)
			}
		}
	})
}

var ok = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})

func byUser(r *http.Request) string { return r.Header.Get("X-User") }

func serve(h http.Handler, path, peer string, header ...string) int {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, nil)
	r.RemoteAddr = peer + ":1234"
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	h.ServeHTTP(w, r)
	return w.Code
}

func TestLimitMiddleware(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := start(t, embedded.Config{}).Client()
		proxies := httpattr.Proxies{netip.MustParsePrefix("10.0.0.1/32")}
		once := func(opts client.LimitOptions) func(http.Handler) http.Handler {
			return client.LimitMiddleware(c, "shop", "1/h", byUser, opts)
		}
		limit, mux := once(client.LimitOptions{Proxies: proxies}), http.NewServeMux()
		mux.Handle("/a/{id}", limit(ok))
		mux.Handle("/b", limit(ok))
		mux.Handle("/twice", limit(limit(ok)))
		mux.Handle("/stacked", limit(once(client.LimitOptions{})(ok)))
		mux.Handle("/login", once(client.LimitOptions{Name: "login"})(ok))
		mux.Handle("/token", once(client.LimitOptions{Name: "login"})(ok))
		long := strings.Repeat("x", 5000)
		for i, step := range []struct {
			path, peer, user, forwardedFor string
			want                           int
		}{
			{"/a/1", "192.0.2.1", "ann", "", 200}, {"/a/2", "192.0.2.2", "ann", "", 429}, {"/b", "192.0.2.1", "ann", "", 200},
			{"/b", "192.0.2.1", long, "", 200}, {"/b", "192.0.2.1", long, "", 429},
			{"/b", "192.0.2.1", "", "", 200}, {"/b", "192.0.2.1", "", "192.0.2.7", 429}, {"/b", "192.0.2.2", "192.0.2.1", "", 200},
			{"/b", "10.0.0.1", "", "192.0.2.1", 429}, {"/b", "10.0.0.1", "", "192.0.2.3", 200},
			{"/b", "[2001:db8::1]", "", "", 200}, {"/b", "[2001:db8::2]", "", "", 429}, {"/b", "[2001:db8:0:1::1]", "", "", 200},
			{"/twice", "192.0.2.1", "ann", "", 200}, {"/stacked", "192.0.2.1", "ann", "", 200}, {"/stacked", "192.0.2.1", "ann", "", 429},
			{"/login", "192.0.2.1", "ann", "", 200}, {"/token", "192.0.2.1", "ann", "", 429},
		} {
			if got := serve(mux, step.path, step.peer, "X-User", step.user, "X-Forwarded-For", step.forwardedFor); got != step.want {
				t.Errorf("step %d: status %d, want %d", i, got, step.want)
			}
		}
		first := client.LimitMiddleware(c, "shop", "1/h", nil, client.LimitOptions{})(ok)
		second := client.LimitMiddleware(c, "shop", "1/h", nil, client.LimitOptions{})(ok)
		if got := fmt.Sprint(serve(first, "/a", "192.0.2.1"), serve(second, "/a", "192.0.2.1"), serve(first, "/b", "192.0.2.1")); got != "200 200 429" {
			t.Errorf("without routes: statuses %s, want 200 200 429", got)
		}
	})
}

func TestLimitMiddlewarePanicsAtItsSetUp(t *testing.T) {
	for _, bad := range []struct{ domain, rate, name string }{{"shop", "5 a minute", ""}, {"my shop", "5/m", ""}, {"shop", "5/m", "my login"}} {
		func() {
			defer func() {
				if text, _ := recover().(string); !strings.Contains(text, "is not a") {
					t.Errorf("%+v: the panic is %q, want the mistake", bad, text)
				}
			}()
			client.LimitMiddleware(nil, bad.domain, bad.rate, nil, client.LimitOptions{Name: bad.name})
		}()
	}
}

func TestMiddlewareTellsTheProgramsMistakesFromTheCallers(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := start(t, embedded.Config{Policies: kindsOfLimits}).Client()
		away, err := client.Dial("127.0.1.9:7070") // nothing listens there
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = away.Close() }()
		limit := func(domain, name, algorithm, key string) client.Request {
			return client.Request{Domain: domain, Limit: &client.Limit{Name: name, Algorithm: algorithm, Key: []byte(key), Count: 1, Period: time.Hour}}
		}
		for name, tt := range map[string]struct {
			client  *client.Client
			request client.Request
			want    int
		}{
			"a valid limit":          {c, limit("shop", "a", "fixed_window", "ann"), 200},
			"a long key":             {c, limit("shop", "a", "fixed_window", strings.Repeat("x", 5000)), 200},
			"no domain":              {c, limit("", "a", "fixed_window", "ann"), 500},
			"no name":                {c, limit("shop", "", "fixed_window", "ann"), 500},
			"no algorithm":           {c, limit("shop", "a", "", "ann"), 500},
			"a bad attribute name":   {c, request("the user", "ann"), 500},
			"no key":                 {c, limit("shop", "a", "fixed_window", ""), 400},
			"a bad address":          {c, request("client_ip", "nowhere"), 400},
			"a bad cost":             {c, request("team", "red", "tokens", "many"), 400},
			"no node, a valid limit": {away, limit("shop", "a", "fixed_window", "ann"), 200},
			"no node, no name":       {away, limit("shop", "", "fixed_window", "ann"), 500},
			"no node, no algorithm":  {away, limit("shop", "a", "", "ann"), 500},
		} {
			opts := client.MiddlewareOptions{OnError: func(*http.Request, error) {}}
			h := client.Middleware(tt.client, func(*http.Request) client.Request { return tt.request }, opts)(ok)
			if got := serve(h, "/", "192.0.2.1"); got != tt.want {
				t.Errorf("%s: status %d, want %d", name, got, tt.want)
			}
		}
	})
}
