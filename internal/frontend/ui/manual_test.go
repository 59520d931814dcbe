package ui

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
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

// Each address of a released manual opens a page, also behind a reverse proxy that adds a prefix. `make record-release` writes the lists.
func TestPagesOfReleasesOpen(t *testing.T) {
	lists, err := filepath.Glob("../../test/compat/testdata/v*/manual.txt")
	if err != nil || len(lists) == 0 {
		t.Fatalf("found the lists %v, %v", lists, err)
	}
	handler := http.StripPrefix("/weir", Manual())
	get := func(address *url.URL) *httptest.ResponseRecorder {
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, address.String(), nil))
		return response
	}
	for _, list := range lists {
		names, err := os.ReadFile(list)
		if err != nil {
			t.Fatal(err)
		}
		for name := range strings.FieldsSeq(string(names)) {
			address := &url.URL{Path: "/weir" + ManualPath + name}
			response := get(address)
			if location := response.Header().Get("Location"); location != "" {
				response = get(address.ResolveReference(&url.URL{Path: location}))
			}
			if response.Code != http.StatusOK {
				t.Errorf("%s has %s, which now gets %d: add its new name to internal/frontend/manual/renamed.go", list, name, response.Code)
			}
		}
	}
}
