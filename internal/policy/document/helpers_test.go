package document_test

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
)

// doc writes a document of policies in flow style, one a line; each gets a limit and a key
// if it has none.
func doc(domain string, policies ...string) string {
	if len(policies) == 0 {
		return "domain: \"" + domain + "\"\npolicies: []\n"
	}
	var b strings.Builder
	b.WriteString("domain: \"" + domain + "\"\npolicies:\n")
	for _, p := range policies {
		if !strings.Contains(p, "limits:") {
			p += ", limits: [{algorithm: token_bucket, rate: 10/s}]"
		}
		if !strings.Contains(p, "key:") {
			p += ", key: []"
		}
		b.WriteString("  - {" + p + "}\n")
	}
	return b.String()
}

func parse(t testing.TB, text string) *document.Document {
	t.Helper()
	d, err := document.Parse("test.yaml", []byte(text))
	if err != nil {
		t.Fatalf("Parse:\n%v\nof\n%s", err, text)
	}
	return d
}
