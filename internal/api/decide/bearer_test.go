package decide_test

import (
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/decide"
)

func TestBearerKeys(t *testing.T) {
	h := decide.New(decide.Config{Limiter: apitest.New(t, policies).Limiter})
	const both = "bearer.api_key=Authorization,X-Api-Key"
	for _, row := range []struct {
		query   string
		headers []string
		want    int
	}{
		{both, []string{"Authorization", "Bearer k1"}, 200},
		{both, []string{"Authorization", "k1"}, 429},
		{both, []string{"X-Api-Key", "k1"}, 429},
		{both, []string{"Authorization", "Bearer k2", "X-Api-Key", "k1"}, 400},
		{"header.api_key=Authorization", []string{"Authorization", "Bearer k1"}, 200},
		{"bearer.api_key=", nil, 400},
		{"bearer.path=Authorization", nil, 400},
		{"bearer.client=Authorization", nil, 200},
	} {
		w := ask(h, "domain=site&"+row.query, append(row.headers, "X-Forwarded-Uri", "/key")...)
		if w.Code != row.want {
			t.Errorf("%s with %q: got %d, want %d", row.query, row.headers, w.Code, row.want)
		}
	}
}
