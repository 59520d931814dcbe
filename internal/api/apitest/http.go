package apitest

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
)

// An Answer is a response over HTTP with its body.
type Answer struct {
	*http.Response
	Text string
}

// Do makes an HTTP request; headers are names and values in turn.
func (n *Node) Do(t testing.TB, method, path, body string, headers ...string) Answer {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, n.URL+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return Answer{resp, string(text)}
}

// Problem returns the field and the detail of an error, and checks that it is a problem document.
func (a Answer) Problem(t testing.TB) (field, detail string) {
	t.Helper()
	var p struct {
		Type, Title, Detail, Field string
		Status                     int
	}
	if err := json.Unmarshal([]byte(a.Text), &p); err != nil {
		t.Fatalf("%s: %v", a.Text, err)
	}
	if a.Header.Get("Content-Type") != "application/problem+json" || p.Status != a.StatusCode || p.Title != http.StatusText(p.Status) || p.Type == "" || p.Detail == "" {
		t.Errorf("%s %s: no problem as RFC 9457 has it", a.Header.Get("Content-Type"), a.Text)
	}
	if later := a.Header.Get("Retry-After"); (later != "") != (a.StatusCode == http.StatusServiceUnavailable) {
		t.Errorf("status %d with Retry-After %q", a.StatusCode, later)
	}
	return p.Field, p.Detail
}
