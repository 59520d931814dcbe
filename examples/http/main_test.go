//go:build slow

package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/poll"
	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/node/nodetest"
)

// The service answers what docs/go.md says.
func TestAnswersAsDocumented(t *testing.T) {
	policies, err := os.ReadFile("policies.yaml")
	if err != nil {
		t.Fatal(err)
	}
	cluster := nodetest.Start(t, 1)
	cluster.Apply(cluster.Nodes[0], string(policies))
	weir, err := client.New([]string{cluster.Nodes[0].Addresses().GRPC}, client.WithTimeout(poll.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = weir.Close() }()
	service := httptest.NewServer(limited(weir))
	defer service.Close()
	get := func() (*http.Response, string) {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, service.URL+"/v1/orders/7", nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("X-Client", "acme")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = resp.Body.Close() }()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp, string(body)
	}
	for range 3 {
		if resp, body := get(); resp.StatusCode != http.StatusOK || body != "your orders\n" {
			t.Errorf("%s, %q; want the orders", resp.Status, body)
		}
	}
	page, err := os.ReadFile("../../docs/go.md")
	if err != nil {
		t.Fatal(err)
	}
	_, said, _ := strings.Cut(string(page), "\nHTTP/1.1 ")
	said, _, _ = strings.Cut(said, "\n```")
	head, wantBody, _ := strings.Cut(said, "\n\n")
	resp, body := get()
	for i, line := range strings.Split(head, "\n") {
		name, want, _ := strings.Cut(line, ": ")
		if i == 0 && resp.Status != line || i > 0 && resp.Header.Get(name) != want {
			t.Errorf("docs/go.md has %q, the answer %s with %v", line, resp.Status, resp.Header)
		}
	}
	if got, want := compact(t, body), compact(t, wantBody); got != want {
		t.Errorf("the body is %s, docs/go.md has %s", got, want)
	}
}

func compact(t *testing.T, text string) string {
	t.Helper()
	var v any
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
