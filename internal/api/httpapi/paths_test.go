package httpapi_test

import (
	"net/http"
	"reflect"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/decide"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
)

// An unusualClient sends an option in Connection that only net/http answers.
type unusualClient struct{ http.Transport }

func (c *unusualClient) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Connection", "close, unusual")
	return c.Transport.RoundTrip(r)
}

// avoidFastPath makes the default client an unusualClient. The test must not be parallel.
func avoidFastPath(t *testing.T) {
	usual := http.DefaultClient.Transport
	http.DefaultClient.Transport = &unusualClient{http.Transport{DialContext: netstack.Dialer(), DisableKeepAlives: true}}
	t.Cleanup(func() { http.DefaultClient.Transport = usual })
}

// The tests of the routes of checks take the fast path when they run by themselves.
func TestWithoutFastPath(t *testing.T) { bubble.Run(t, testWithoutFastPath) }

func testWithoutFastPath(t *testing.T) {
	avoidFastPath(t)
	for name, test := range map[string]func(*testing.T){
		"check": testCheck, "bad checks": testBadChecks, "health": testHealth, "deadline": testDeadline,
		"attributes": TestChecksDoNotShareAttributes, "batches": testBatchesOverHTTP, "bills": testBills,
		"verdict": testHTTPVerdictIsItsBody, "bodies": testBodiesAsPeopleWriteThem, "release": testReleaseAndReset,
		"origins": testPagesOfOtherOriginsAreRefused, "adjustments": testAdjustmentsOverHTTP,
		"miscounted": testTooManyAttributesAreNotMiscounted,
	} {
		bubble.Step(t, name, test)
	}
}

// The routes of checks take the fast path, and answer there as they do through net/http.
func TestBothPathsAnswerAlike(t *testing.T) { bubble.Run(t, testBothPathsAnswerAlike) }

func testBothPathsAnswerAlike(t *testing.T) {
	const (
		check    = `{"domain":"shop","attributes":{"client":"acme"}}`
		question = "/v1/decide?domain=shop&header.client=X-Client&hits=2"
	)
	requests := []struct{ method, path, body string }{
		{"POST", "/v1/check", check},
		{"POST", "/v1/check", "{"},
		{"POST", "/v1/check/batch", `{"requests":[` + check + "]}"},
		{"POST", "/v1/settle", `{"reservation":"AAAA","hits":1}`},
		{"POST", "/v1/release", `{"permits":[]}`},
		{"GET", "/v1/decide", ""},
		{"GET", question, ""},
		{"GET", question, ""}, // denied
		{"POST", question + "&deny=499", "ignored"},
		{"HEAD", question, ""},
	}
	answers := func(wantFast bool) (all [][]any) {
		n := apitest.New(t, apitest.Shop)
		proxies := decide.New(decide.Config{Limiter: n.Limiter})
		watched := func(w http.ResponseWriter, r *http.Request) {
			if fast := r.Context().Value(http.ServerContextKey) == nil; fast != wantFast {
				t.Errorf("%s %s: on the fast path = %t, want %t", r.Method, r.URL, fast, wantFast)
			}
			proxies.ServeHTTP(w, r)
		}
		n.HTTP.HandleBodiless(decide.Path, map[string]http.HandlerFunc{http.MethodGet: watched, http.MethodPost: watched})
		l, err := netstack.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		n.URL = "http://" + l.Addr().String()
		go func() { _ = n.HTTP.Serve(l) }()
		defer func() { _ = n.HTTP.Shutdown(t.Context()) }()
		for _, r := range requests { // on one connection, which would not return to the fast path
			got := n.Do(t, r.method, r.path, r.body, "X-Client", "acme")
			got.Header.Del("Date")
			all = append(all, []any{got.Status, got.Header, got.Text})
		}
		return all
	}
	fast := answers(true)
	avoidFastPath(t)
	for i, want := range answers(false) {
		if !reflect.DeepEqual(fast[i], want) {
			t.Errorf("%v:\n got %q\nwant %q", requests[i], fast[i], want)
		}
	}
}
