package decide_test

import (
	"net/http"
	"testing"
)

// The limit is 3 an hour, so the fourth attempt passes only if the attempts are one check.
func TestAttemptsWithTheProxysIDCountOnce(t *testing.T) {
	const named, uuid = "&header.weir.check_id=weir-check-id", "0b9f6c1e-52d7-4a3c-9e41-7c2d8f5a6b30"
	for _, c := range []struct {
		query string
		ids   []string
		want  int
	}{
		{named, []string{uuid}, http.StatusOK},
		{named, []string{"0B9F6C1E52D74A3C9E417C2D8F5A6B30"}, http.StatusOK},
		{"", []string{uuid}, http.StatusTooManyRequests},
		{named, nil, http.StatusTooManyRequests},
		{named, []string{uuid, uuid}, http.StatusTooManyRequests},
		{named, []string{"$request_id"}, http.StatusTooManyRequests},
		{named, []string{"-"}, http.StatusTooManyRequests},
		{"&header.weir.check_id=", nil, http.StatusBadRequest},
	} {
		_, h := server(t, nil)
		fields := []string{"X-Forwarded-Uri", "/v1/orders/7"}
		for _, id := range c.ids {
			fields = append(fields, "Weir-Check-Id", id)
		}
		var got int
		for range 4 {
			got = ask(h, "domain=site"+c.query, fields...).Code
		}
		if got != c.want {
			t.Errorf("%q with the ids %q: status %d, want %d", c.query, c.ids, got, c.want)
		}
	}
}
