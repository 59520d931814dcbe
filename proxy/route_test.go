package proxy

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRoutesMatchWhatSomeRouterServes(t *testing.T) {
	all, err := parseRoutes([]string{"/v1/**", "/", "/login"})
	if err != nil {
		t.Fatal(err)
	}
	for target, want := range map[string]bool{
		"/v1%5Corders": true, "/%5cv1/orders": true, "/login%5C": true, "//host": true, "///host/": true,
		"/v2%5Corders": false, "/host": false,
	} {
		if got := all.match(httptest.NewRequest(http.MethodGet, target, nil)); got != want {
			t.Errorf("%s matches: %t, want %t", target, got, want)
		}
	}
}
