package document_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
)

// A colon ends a text only before a blank, as YAML 1.2 says. A document that is valid only if every
// colon in braces ends a name is still read so, with a warning.
func TestColons(t *testing.T) {
	for _, tt := range []struct {
		fields, want string
		warned       bool
	}{
		{`match: {eg:2fhttp: a}, key: [eg:2fhttp]`, "eg:2fhttp=a by eg:2fhttp", false},
		{`match: {:path: /a, :authority: b:80}, key: [:path]`, ":authority=b:80 :path=/a by :path", false},
		{`match: {client_ip: [2001:db8::/32, ::1]}, key: []`, "client_ip=[2001:db8::/32, ::1]", false},
		{`match: {a: [b:c], "d":"e:f"}, key: []`, "a=[b:c] d=e:f", false},
		{`match: {a:b: c}, key: [{user:[lower]}]`, "a:b=c by {user: [lower]}", false},
		{`match: {method:GET}, key: []`, "method=GET", true},
		{`match: {a:"b: c"}, key: []`, "a=b: c", true},
		{`key: [user:lower]`, "by {user: [lower]}", true},
		{`key: [client_ip:ipv6/64]`, "by {client_ip: [ipv6/64]}", true},
		{`key: [], response: {body:Error: slow}`, "", true},
	} {
		d, err := document.Parse("a.yaml", []byte("domain: d\npolicies:\n  - {name: p, "+tt.fields+", limits: unlimited}\n"))
		if err != nil {
			t.Errorf("%s: %v", tt.fields, err)
			continue
		}
		var parts []string
		for _, c := range d.Policies[0].Match {
			parts = append(parts, c.Attribute+"="+c.String())
		}
		for _, k := range d.Policies[0].Key {
			parts = append(parts, "by "+k.String())
		}
		warned := strings.Contains(fmt.Sprint(d.Warnings), "a.yaml:3:") && strings.Contains(fmt.Sprint(d.Warnings), "colon")
		if got := strings.Join(parts, " "); got != tt.want || warned != tt.warned {
			t.Errorf("%s: got %s with warnings %v; want %s, warned %v", tt.fields, got, d.Warnings, tt.want, tt.warned)
		}
	}
}
