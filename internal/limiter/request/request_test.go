package request_test

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter/request"
	"github.com/weir-io/weir/internal/policy"
)

func attributes(pairs ...string) (all []policy.Attribute) {
	for i := 0; i < len(pairs); i += 2 {
		all = append(all, policy.Attribute{Key: pairs[i], Value: pairs[i+1]})
	}
	return all
}

func TestCheck(t *testing.T) {
	many := make([]policy.Attribute, bounds.MaxAttributes+1)
	for _, c := range []struct {
		domain     string
		attributes []policy.Attribute
		field      string // "" = nothing is wrong
	}{
		{"shop-api", attributes("client", "a", "path", "/é"), ""},
		{"shop-api", nil, ""},
		{"", nil, "domain"},
		{"*", nil, "domain"},
		{"eg/http", nil, "domain"},
		{strings.Repeat("a", 65), nil, "domain"},
		{"a", many, "attributes"},
		{"a", attributes("k", "v", "", "v"), "attributes[1].key"},
		{"a", attributes("k", "v", "k", "w"), "attributes[1].key"},
		{"a", attributes("k", ""), "attributes[0].value"},
		{"a", attributes("k", strings.Repeat("v", 2049)), "attributes[0].value"},
		{"a", attributes("k", "v", "l", "\xff"), "attributes[1].value"},
		{"a", attributes("client_ip", "10.0.0.1:80"), "attributes[0].value"},
	} {
		var checker request.Checker
		for range 2 { // the second look is a short one
			got := ""
			if p := checker.Check(c.domain, c.attributes); p != nil {
				got = p.Field
			}
			if got != c.field {
				t.Errorf("Check(%.20q, %.60q) finds fault with %q, want %q", c.domain, c.attributes, got, c.field)
			}
		}
	}
	var checker request.Checker
	a := attributes("client_ip", "2001:DB8:0::1")
	if p := checker.Check("a", a); p != nil || a[0].Value != "2001:db8::1" {
		t.Errorf("client_ip is %q, problem %v; want one spelling", a[0].Value, p)
	}
	checker.Accept("*")
	if p := checker.Check("*", nil); p != nil {
		t.Errorf("domain * is refused though it was accepted: %v", p)
	}
}
