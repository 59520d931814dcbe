package client_test

import (
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
)

const byUser = "domain: d\npolicies: [{name: p, key: [user], limits: [{algorithm: sliding_log, rate: 100/1h}]}]\n"

func TestLimitThatNeverAppliesIsLogged(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		defer log.SetOutput(log.Writer())
		c := dial(t, apitest.Open(t, byUser).Addr)
		for _, tt := range []struct {
			domain, field      string
			unmatched, missing int
		}{{"d", "X-User", 0, 0}, {"typo", "X-User", 1, 0}, {"d", "X-Typo", 1, 1}} {
			var logged sharedLog
			log.SetOutput(&logged)
			request := client.HTTPRequest(tt.domain, client.FromHeader("user", tt.field))
			h := client.Middleware(c, request, client.MiddlewareOptions{})(http.NotFoundHandler())
			for i := range 50 {
				r := httptest.NewRequest(http.MethodGet, "/", nil)
				if i >= 19 { // the earlier requests are anonymous
					r.Header.Set("X-User", "ann")
				}
				h.ServeHTTP(httptest.NewRecorder(), r)
			}
			got := logged.String()
			if strings.Count(got, "no policy applied") != tt.unmatched || strings.Count(got, "names=[user]") != tt.missing {
				t.Errorf("%+v: the log is %q", tt, got)
			}
		}
	})
}

func TestTransportLogsThatNoPolicyApplies(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var logged sharedLog
		defer log.SetOutput(log.Writer())
		log.SetOutput(&logged)
		provider := bubble.NewServer(http.NotFoundHandler())
		defer provider.Close()
		request := func(*http.Request) client.Request { return client.Request{Domain: "d"} }
		web := http.Client{Transport: dial(t, apitest.Open(t, byUser).Addr).Transport(provider.Client().Transport, "p", request)}
		resp, err := web.Get(provider.URL)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if got := logged.String(); !strings.Contains(got, "policy p does not apply") {
			t.Errorf("the log is %q", got)
		}
	})
}

func TestPanicCountsIfOnlyFailuresDo(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := dial(t, apitest.Open(t, byUser).Addr)
		for _, tt := range []struct {
			user    string
			counted int
			handler http.HandlerFunc
			left    uint64
		}{
			{"ann", http.StatusUnauthorized, func(http.ResponseWriter, *http.Request) { panic("fails") }, 99},
			{"bob", http.StatusOK, func(http.ResponseWriter, *http.Request) { panic("fails") }, 100},
			{"cat", http.StatusUnauthorized, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(500) }, 100},
		} {
			request := client.Request{Domain: "d", Attributes: []client.Attribute{client.Attr("user", tt.user)}}
			limit := client.Middleware(c, func(*http.Request) client.Request { return request },
				client.MiddlewareOptions{Counts: func(status int) bool { return status == tt.counted }})
			func() {
				defer func() { _ = recover() }()
				limit(tt.handler).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
			}()
			request.Peek = true
			if v, err := c.Check(t.Context(), request); err != nil || v.Remaining != tt.left {
				t.Errorf("%s: %d are left, want %d; the error is %v", tt.user, v.Remaining, tt.left, err)
			}
		}
	})
}
