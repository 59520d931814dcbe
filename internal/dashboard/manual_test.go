package dashboard

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/weir-io/weir"
	"github.com/weir-io/weir/internal/manual"
)

func TestSearchSaysWhichWordsItLeavesOut(t *testing.T) {
	pages := manual.New(weir.Manual)
	for query, want := range map[string][]string{
		"nginx <xyzzy>":   {"No page has “&lt;xyzzy&gt;”", "docs/proxies.md#"},
		"HAProxy prepaid": {"Not on this page: HAProxy"},
		"xyzzy":           {"No page has these words"},
	} {
		response := httptest.NewRecorder()
		Manual(pages).ServeHTTP(response, httptest.NewRequest(http.MethodGet, ManualPath+"search?q="+url.QueryEscape(query), nil))
		for _, text := range want {
			if !strings.Contains(response.Body.String(), text) {
				t.Errorf("the results for %q lack %q", query, text)
			}
		}
	}
}

func TestDashboardWithoutAManualRedirectsToTheWeb(t *testing.T) {
	request, response := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
	request.SetPathValue("name", "docs/runbooks.md")
	manualHandler(nil)(response, request)
	const want = "https://github.com/weir-io/weir/blob/main/docs/runbooks.md"
	if got := response.Header().Get("Location"); response.Code != http.StatusSeeOther || got != want {
		t.Errorf("got %d to %q, want 303 to %q", response.Code, got, want)
	}
}
