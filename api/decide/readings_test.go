package decide_test

import "testing"

func TestARefusalNamesItsCause(t *testing.T) {
	_, h := server(t, nil)
	for _, c := range []struct {
		uri    string
		status int
		cause  string
	}{
		{"/a/../b", 403, "the path has a dot segment"},
		{"//simple/", 200, ""},
		{"/users/CORP%5Cann", 200, ""},
		{"//x/none", 403, ""}, // a denial
	} {
		w := ask(h, "domain=site&deny=403", "X-Forwarded-Uri", c.uri)
		if got := w.Header().Get("Weir-Refusal"); w.Code != c.status || got != c.cause {
			t.Errorf("%s: status %d with the cause %q, want %d with %q", c.uri, w.Code, got, c.status, c.cause)
		}
	}
}
