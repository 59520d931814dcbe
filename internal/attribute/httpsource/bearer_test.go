package httpsource

import (
	"net/http"
	"testing"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

func TestEverySpellingOfABearerKey(t *testing.T) {
	sources := []Source{
		{Name: "api_key", Header: "Authorization", Bearer: true}, {Name: "api_key", Header: "X-Api-Key", Bearer: true},
		{Name: "whole", Header: "Authorization"},
	}
	const refused = "refused"
	keys := map[string]string{"": "", "Bearer": "", "bearer ": "", "Bearer sk-B": "sk-B"}
	for _, scheme := range []string{"", "Bearer", "bearer", "BEARER", "Token"} {
		for _, space := range []string{" ", "  ", "\t"} {
			keys[scheme+space+"sk-b"], keys[scheme+space+"sk-b"+space] = "sk-b", "sk-b"
		}
	}
	for _, odd := range []string{"Bearersk-b", "Bearer sk-b x", "sk-b x", "Bearer sk-b,x", `Bearer "sk-b"`, "Bearer\u00a0sk-b", "sk-b\xa0"} {
		keys[odd] = refused
	}
	for first, a := range keys {
		for second, b := range keys {
			r, got := &http.Request{Header: http.Header{"Authorization": {first}, "X-Api-Key": {second}}}, map[string]string{}
			odd := Parsed{}.Read(r, httpattr.Request{Target: "/"}, sources, nil, func(name, value string) { got[name] = value })
			wantOdd := a == refused || b == refused || (a != "" && b != "" && a != b)
			right := got["api_key"] == max(a, b) && got["whole"] == first
			if (odd != "") != wantOdd || (!wantOdd && !right) {
				t.Errorf("%q and %q: got %q, ambiguous: %q", first, second, got, odd)
			}
		}
	}
}
