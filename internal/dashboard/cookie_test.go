package dashboard

import (
	"bytes"
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/errtest"
)

func TestACookieOpensOnlyInItsClusterAndItsLife(t *testing.T) {
	jar := func(secret byte) (*cookieJar, error) {
		return jarOf(func(string) []byte { return bytes.Repeat([]byte{secret}, 32) })
	}
	if _, err := jarOf(func(string) []byte { return nil }); !errtest.Contains(err, "has not joined its cluster") {
		t.Errorf("a node without the cluster's secret makes cookies, or the error is wrong: %v", err)
	}
	ours, _ := jar(1)
	theirs, _ := jar(2)
	w, now, key := httptest.NewRecorder(), time.Unix(1e9, 0), strings.Repeat("k", 2800)
	ours.put(w, httptest.NewRequest(http.MethodGet, Path, nil), key, now)
	field := w.Header().Get("Set-Cookie")
	c, _ := http.ParseSetCookie(field)
	if raw, _ := base64.RawURLEncoding.DecodeString(c.Value); len(field) > 4096 || strings.Contains(string(raw), key[:16]) {
		t.Errorf("the cookie has %d bytes, or shows its key", len(field))
	}
	for name, test := range map[string]struct {
		jar   *cookieJar
		value string
		after time.Duration
		want  string
	}{
		"in its life": {ours, c.Value, loginLife - time.Second, key}, "after it": {ours, c.Value, loginLife, ""},
		"cut": {ours, c.Value[:len(c.Value)-2], 0, ""}, "short": {ours, "AA", 0, ""}, "in another cluster": {theirs, c.Value, 0, ""},
		"as another kind": {ours.forAttempts(), c.Value, 0, ""},
	} {
		r := httptest.NewRequest(http.MethodGet, Path, nil)
		r.Header.Set("Cookie", test.jar.name+"="+test.value)
		if got, _ := test.jar.get(r, now.Add(test.after)); got != test.want {
			t.Errorf("%s: a key of %d bytes, want %d", name, len(got), len(test.want))
		}
	}
}

func TestALongTokenIsDividedAmongCookies(t *testing.T) {
	jar, _ := jarOf(func(string) []byte { return make([]byte, 32) })
	now, kept := time.Unix(1e9, 0), map[string]*http.Cookie{}                          // parts of longer logins stay in the browser
	for _, size := range []int{len(sessionMark) + maxLoginKey, 5664, 2815, 2814, 70} { // 5,664 and 2,814 fill their last part
		w, r, key := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, Path, nil), strings.Repeat("k", size)
		jar.put(w, r, key, now)
		for _, field := range w.Header().Values("Set-Cookie") {
			c, _ := http.ParseSetCookie(field)
			if len(field) > 4096 {
				t.Fatalf("a cookie has %d bytes", len(field))
			}
			kept[c.Name] = c
		}
		for _, c := range kept {
			if c.MaxAge > 0 {
				r.AddCookie(c)
			}
		}
		if got, _ := jar.get(r, now); got != key {
			t.Fatalf("a token of %d bytes comes back with %d", size, len(got))
		}
	}
}

func TestALoginLeadsOnlyToTheDashboard(t *testing.T) {
	const good = "/ui/policies/a%2Fb?window=1h&key.user=%3Cb%3E"
	if got := belowPath(good); got != good {
		t.Errorf("%s became %s", good, got)
	}
	for _, bad := range []string{
		"", "https://example.com/ui/", "//example.com/ui/", "/v1/audit", "/ui/../v1/audit", "/ui/%2e%2e/metrics", `/ui/..\metrics`,
		"/ui/\n", "/uix", "/ui/login", "/ui/logout", "/ui/" + strings.Repeat("a", maxNext),
	} {
		if got := belowPath(bad); got != Path {
			t.Errorf("%.40q leads to %.40q", bad, got)
		}
	}
}
