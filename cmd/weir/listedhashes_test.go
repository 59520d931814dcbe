package main

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

var listedHash = regexp.MustCompile(`(#[0-9a-f]{12})-[0-9a-f]{6}`)

// startPaid returns a cluster whose clients are named by their API keys, and a way to run commands there.
func startPaid(t *testing.T) (*leakSearch, func(args ...string) result) {
	s := &leakSearch{t: t, node: serve(t, "--data-dir", t.TempDir(), "--policies", file(t, "paid.yaml", paidByKey))}
	s.node.ready(t)
	return s, func(args ...string) result { return weir(t, append(args, "--addr", s.node.grpc)...) }
}

func TestExportsOfSecretIDs(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, here := startPaid(t)
		_, there := startPaid(t)
		s.run("clients", "set", "paid", "sk-1", "--access", "block")
		s.run("clients", "set", "paid", "sk-2", "--tier", "gold")
		listing := here("clients", "list", "paid", "-o", "json")
		listing.want(t, exitOK, "--with-secrets")
		hashed := file(t, "hashed.json", listing.out)
		whole := file(t, "whole.json", here("clients", "list", "paid", "-o", "json", "--with-secrets").out)
		ids := listedHash.FindAllStringSubmatch(listing.out, -1)
		if len(ids) != 2 || strings.Contains(listing.out, "sk-") {
			t.Fatalf("the listing is %s, want two hashes", listing.out)
		}

		here("clients", "apply", "-f", hashed, "--replace", "paid", "--dry-run").want(t, exitOK, "0 records would change")
		s.run("clients", "set", "paid", "sk-3", "--tier", "gold")
		mixed := file(t, "mixed.json", strings.Replace(listing.out, ids[1][0], "sk-2", 1))
		here("clients", "apply", "-f", mixed, "--replace", "paid").want(t, exitOK, "1 removed")
		here("clients", "list", "paid", "--with-secrets").want(t, exitOK, "sk-1", "sk-2")
		here("clients", "list", "paid", "--prefix", "sk-1").want(t, exitOK, ids[0][1]+" ")
		here("clients", "get", "paid", "sk-1").want(t, exitOK, "sk-1")
		here("clients", "get", "paid", ids[0][1]).want(t, exitOK, ids[0][0])

		here("clients", "remove", "paid", ids[0][0]).want(t, exitError, "before the dash")
		s.run("clients", "remove", "paid", ids[0][1])
		here("check", "paid", "api_key=sk-1", "--peek").want(t, exitOK)
		s.run("clients", "apply", "-f", hashed)
		here("check", "paid", "api_key=sk-1", "--peek").want(t, exitDenied, "blocked")

		there("clients", "set", "paid", "sk-9", "--tier", "gold").want(t, exitOK)
		there("clients", "apply", "-f", hashed, "--replace", "paid").want(t, exitError, "another cluster", "--with-secrets")
		there("clients", "get", "paid", "sk-9").want(t, exitOK)
		there("clients", "apply", "-f", whole).want(t, exitOK)
		there("check", "paid", "api_key=sk-1").want(t, exitDenied, "blocked")
		weir(t, "policy", "explain", "--offline", "-f", file(t, "paid.yaml", paidByKey), "--clients", hashed, "paid", "api_key=sk-1").
			want(t, exitError, "--with-secrets")
	})
}

func TestListsOfSecretValuesOverHTTP(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, here := startPaid(t)
		other, _ := startPaid(t)
		s.run("lists", "put", "paid", "banned", "sk-1", "sk-2", "--of", "api_key", "--action", "block")
		s.run("clients", "set", "paid", "sk-3", "--tier", "gold")
		want := func(at *leakSearch, line, body string, wantStatus int, wantText string, fields ...string) string {
			t.Helper()
			method, path, _ := strings.Cut(line, " ")
			status, text := at.request(method, at.node.http+path, body, fields...)
			if status != wantStatus || !strings.Contains(text, wantText) {
				t.Errorf("%s: got %d %s, want %d with %s", line, status, text, wantStatus, wantText)
			}
			return text
		}
		const list = " /v1/lists/paid/banned"
		listing := want(s, "GET"+list, "", http.StatusOK, "#")
		values := listedHash.FindAllStringSubmatch(listing, -1)
		if len(values) != 2 {
			t.Fatalf("the list is %s, want two hashes", listing)
		}
		want(s, "PUT"+list, strings.Replace(listing, `"entries":[`, `"entries":[{"value":"sk-0"},`, 1), http.StatusOK, "")
		want(s, "POST"+list+"/entries", fmt.Sprintf(`{"add":[{"value":%q,"note":"n"}]}`, values[0][0]), http.StatusOK, "")
		for _, key := range []string{"sk-0", "sk-1", "sk-2"} {
			here("check", "paid", "api_key="+key).want(t, exitDenied, "blocked")
			want(s, "GET"+list+"?with_secrets=true", "", http.StatusOK, key)
		}
		want(other, "PUT"+list, listing, http.StatusBadRequest, "another cluster")
		want(s, "POST"+list+"/entries", fmt.Sprintf(`{"remove":[%q]}`, values[0][0]), http.StatusBadRequest, "before the dash")
		s.run("lists", "remove", "paid", "banned", values[0][1])
		want(s, "PUT"+list, listing, http.StatusBadRequest, "no value with this hash")

		want(s, "PUT /v1/clients/paid/sk-3", want(s, "GET /v1/clients/paid/sk-3", "", http.StatusOK, "sk-3"), http.StatusOK, "")
		want(s, "GET /v1/clients/paid?with_secrets=true", "", http.StatusOK, "sk-3")
		want(s, "GET /v1/clients/paid?with_secrets=yes", "", http.StatusBadRequest, "true or false")
		want(s, "GET /v1/clients/paid", "", http.StatusOK, "#", "Host", "example.com")
		for _, path := range []string{"/v1/clients/paid", "/v1/clients/paid/sk-3", "/v1/lists/paid", "/v1/lists/paid/banned"} {
			want(s, "GET "+path+"?with_secrets=true", "", http.StatusForbidden, "http_hosts", "Host", "example.com")
		}
	})
}
