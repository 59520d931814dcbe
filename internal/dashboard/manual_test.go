package dashboard

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestSearchSaysWhichWordsItLeavesOut(t *testing.T) {
	for query, want := range map[string][]string{
		"nginx <xyzzy>":   {"No page has “&lt;xyzzy&gt;”", "docs/proxies.md#"},
		"HAProxy prepaid": {"Not on this page: HAProxy"},
		"xyzzy":           {"No page has these words"},
	} {
		response := httptest.NewRecorder()
		Manual().ServeHTTP(response, httptest.NewRequest(http.MethodGet, ManualPath+"search?q="+url.QueryEscape(query), nil))
		for _, text := range want {
			if !strings.Contains(response.Body.String(), text) {
				t.Errorf("the results for %q lack %q", query, text)
			}
		}
	}
}
