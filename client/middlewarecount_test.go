package client_test

import (
	"bytes"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A handler serves the parts of a batch through a further middleware, which refuses one of them.
func TestReportedCostCountsBesideARefusal(t *testing.T) {
	bubble.Run(t, testReportedCostCountsBesideARefusal)
}

func testReportedCostCountsBesideARefusal(t *testing.T) {
	n := apitest.Open(t, "domain: d\npolicies: [{name: p, key: [], limits: [{algorithm: sliding_log, rate: 100/1h}]}]\n")
	c := dial(t, n.Addr)
	request := func(hits uint32) func(*http.Request) client.Request {
		return func(*http.Request) client.Request { return client.Request{Domain: "d", Hits: hits} }
	}
	part := client.Middleware(c, request(1000), client.MiddlewareOptions{})(http.NotFoundHandler())
	batch := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		part.ServeHTTP(httptest.NewRecorder(), r)
		w.Header().Set("X-Cost", "7")
	})
	limit := client.Middleware(c, request(60), client.MiddlewareOptions{CostFields: map[string]string{"": "X-Cost"}})
	limit(batch).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil))
	if v, err := c.Check(t.Context(), client.Request{Domain: "d", Peek: true}); err != nil || v.Remaining != 93 {
		t.Errorf("%d are left, want 93; the error is %v", v.Remaining, err)
	}
}

func TestPanicCountsOnlyIfNoSuccessDoes(t *testing.T) {
	bubble.Run(t, testPanicCountsOnlyIfNoSuccessDoes)
}

func testPanicCountsOnlyIfNoSuccessDoes(t *testing.T) {
	n := apitest.Open(t, "domain: d\npolicies: [{name: p, key: [user], limits: [{algorithm: sliding_log, rate: 2/1h}]}]\n")
	c := dial(t, n.Addr)
	const failure = "the handler fails"
	fails := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(failure) })
	for _, tt := range []struct{ counted, left int }{{200, 2}, {201, 2}, {299, 2}, {302, 1}, {401, 1}} {
		request := client.Request{Domain: "d", Attributes: []client.Attribute{{Key: "user", Value: strconv.Itoa(tt.counted)}}}
		limit := client.Middleware(c, func(*http.Request) client.Request { return request },
			client.MiddlewareOptions{Counts: func(status int) bool { return status == tt.counted }})
		func() {
			defer func() {
				if got := recover(); got != failure {
					t.Errorf("the panic is %v, want %q", got, failure)
				}
			}()
			limit(fails).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil))
		}()
		request.Peek = true
		if v, err := c.Check(t.Context(), request); err != nil || int(v.Remaining) != tt.left {
			t.Errorf("if only %d counts, %d are left, want %d; the error is %v", tt.counted, v.Remaining, tt.left, err)
		}
	}
}

// Only a request with an estimate stays unsettled if its handler reports no cost.
func TestACountedRequestIsSettled(t *testing.T) { bubble.Run(t, testACountedRequestIsSettled) }

func testACountedRequestIsSettled(t *testing.T) {
	cluster := nodetest.Start(t, 1)
	cluster.Apply(cluster.Nodes[0], `domain: d
policies:
  - name: p
    key: [user]
    meter: true
    limits:
      - {name: hits, algorithm: fixed_window, rate: 1000/month}
      - {name: size, algorithm: fixed_window, rate: 1000/month, cost: {attribute: size}}
`)
	c := connect(t, cluster.Nodes[0].Addresses().GRPC)
	only200 := func(status int) bool { return status == http.StatusOK }
	rows := map[string]struct {
		opts   client.MiddlewareOptions
		status int
		want   string
	}{
		"counted":     {client.MiddlewareOptions{Counts: only200}, 200, "hits 3, 0 unsettled; size 40, 0 unsettled"},
		"not counted": {client.MiddlewareOptions{Counts: only200}, 500, ""},
		"an estimate": {
			client.MiddlewareOptions{Counts: only200, CostFields: map[string]string{"size": "X-Size"}}, 200,
			"hits 3, 3 unsettled; size 40, 40 unsettled",
		},
	}
	for user, row := range rows {
		request := client.Request{Domain: "d", Hits: 3, Attributes: []client.Attribute{{Key: "user", Value: user}, {Key: "size", Value: "40"}}}
		row.opts.OnError = func(_ *http.Request, err error) { t.Errorf("%s: %v", user, err) }
		limit := client.Middleware(c, func(*http.Request) client.Request { return request }, row.opts)
		handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(row.status) })
		limit(handler).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
	}
	time.Sleep(time.Second)
	ledger, err := weirv1.NewWatchClient(cluster.Nodes[0].Conn).GetLedger(t.Context(), &weirv1.GetLedgerRequest{Domain: "d"})
	if err != nil {
		t.Fatal(err)
	}
	for user, row := range rows {
		var got []string
		for _, r := range ledger.GetRows() {
			if r.GetKey()["user"] == user && r.GetUsed() != 0 {
				got = append(got, fmt.Sprintf("%s %d, %d unsettled", r.GetLimitName(), r.GetUsed(), r.GetUnsettled()))
			}
		}
		slices.Sort(got)
		if got := strings.Join(got, "; "); got != row.want {
			t.Errorf("%s: got %q, want %q", user, got, row.want)
		}
	}
}

// A sharedLog is a log that a test reads while it is written.
type sharedLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *sharedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func TestMissedPolicyIsNamedAfterItsFormWasShown(t *testing.T) {
	bubble.Run(t, testMissedPolicyIsNamedAfterItsFormWasShown)
}

func testMissedPolicyIsNamedAfterItsFormWasShown(t *testing.T) {
	var logged sharedLog
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	n := apitest.Open(t, `domain: d
policies:
  - {name: signup, match: {path: /users, method: POST}, key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}
  - {name: login, match: {path: /login/, method: POST}, key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}
  - {name: reset, match: {path: /app/reset, method: POST}, key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}
`)
	limit := client.Middleware(dial(t, n.Addr), client.HTTPRequest("d", client.FromHTTP(nil)), client.MiddlewareOptions{})
	app := http.StripPrefix("/app", limit(http.NotFoundHandler()))
	for path, policy := range map[string]string{"/app/users/": "signup", "/app/login/": "login", "/app/reset/": "reset"} {
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			app.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(method, path, nil))
		}
		poll.Eventually(t, "the warning for "+path, func() error {
			if text := logged.String(); !strings.Contains(text, "policy="+policy) {
				return fmt.Errorf("the log is %q", text)
			}
			return nil
		})
	}
}
