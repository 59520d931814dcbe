package client_test

import (
	"bytes"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestMiddlewareLogsWhatIsNotLimited(t *testing.T) {
	bubble.Run(t, testMiddlewareLogsWhatIsNotLimited)
}

func testMiddlewareLogsWhatIsNotLimited(t *testing.T) {
	var lines bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&lines) // the default of slog writes there
	peers := client.Proxies{}
	if err := peers.UnmarshalText([]byte("192.0.2.0/24")); err != nil {
		t.Fatal(err)
	}
	for i, tt := range []struct {
		proxies              client.Proxies
		options              []client.Option
		onError              func(*http.Request, error)
		undecided, untrusted int
	}{
		{nil, nil, nil, 1, 1},
		{peers, []client.Option{client.WithNoAnswer(client.FailOpen)}, nil, 1, 0},
		{peers, nil, func(*http.Request, error) {}, 0, 0},
	} {
		lines.Reset()
		c, err := client.New([]string{deadAddr(t)}, tt.options...)
		if err != nil {
			t.Fatal(err)
		}
		request := client.HTTPRequest("site", client.FromHTTP(tt.proxies))
		h := client.Middleware(c, request, client.MiddlewareOptions{OnError: tt.onError})(http.NotFoundHandler())
		for range 3 {
			r := httptest.NewRequest(http.MethodGet, "/", nil)
			r.Header.Set("X-Forwarded-For", "198.51.100.1")
			h.ServeHTTP(httptest.NewRecorder(), r)
		}
		got := lines.String()
		_ = c.Close() // it logs the requests that it cannot report
		if strings.Count(got, "not decided") != tt.undecided || strings.Count(got, "trusted proxy") != tt.untrusted {
			t.Errorf("case %d: the log has %q, want %d and %d lines", i, got, tt.undecided, tt.untrusted)
		}
	}
}

func TestMissingClientFieldIsLogged(t *testing.T) {
	var lines bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&lines)
	for value, want := range map[string]int{"": 1, "unknown": 1, "203.0.113.7": 0, "10.0.0.5": 0} {
		lines.Reset()
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.RemoteAddr, r.Header = "10.0.0.5:1", http.Header{"Cf-Connecting-Ip": strings.Fields(value)}
		extract := client.FromHTTPBehind(client.Private, "CF-Connecting-IP")
		extract(r)
		extract(r)
		client.FromHTTP(client.Private)(r) // a proxy's own requests, as for health, name no client
		if got := strings.Count(lines.String(), "names no client"); got != want {
			t.Errorf("%q: the log has %q, want %d lines", value, &lines, want)
		}
	}
}
