package proxy_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

func TestAnUntrustedProxyIsNoticedWhateverCameBefore(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		p := start(t, 0, func(http.ResponseWriter, *http.Request) {}, nil).proxy
		for _, step := range []struct {
			requests  int
			forwarded bool
			want      bool
		}{
			{300, false, false},
			{110, true, true}, // about 100 requests show a change, however long the earlier traffic has lasted
			{300, true, true},
			{110, false, false},
		} {
			for range step.requests {
				r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
				r.RemoteAddr = "10.0.0.9:40000"
				r.Header.Set("User-Agent", "curl/8")
				if step.forwarded {
					r.Header.Set("X-Forwarded-For", "192.0.2.1")
				}
				p.ServeHTTP(httptest.NewRecorder(), r)
			}
			if got := p.BehindUntrustedProxy(); got != step.want {
				t.Errorf("after %+v: BehindUntrustedProxy = %v", step, got)
			}
		}
	})
}
