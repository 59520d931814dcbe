package httpsource_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/test/errtest"
)

func TestPartsOfAuthorization(t *testing.T) {
	sources := []httpsource.Source{httpsource.BasicIn("user", "")}
	for _, text := range []string{"authorization:Credential=([^/]+)/", "Authorization:^AWS ([^:]+):"} {
		s, err := httpsource.ParseHeader("user", text)
		if err != nil {
			t.Fatal(err)
		}
		sources = append(sources, s)
	}
	if _, err := httpsource.Check(sources); err != nil {
		t.Fatal(err)
	}
	encoded := func(pair string) string { return base64.StdEncoding.EncodeToString([]byte(pair)) }
	const ann, refused = " user=ann weir.secret=user", "refused"
	const signed = "AWS4-HMAC-SHA256 Credential=ann/20270105/eu/s3/aws4_request, SignedHeaders=host, Signature=0f"
	for value, want := range map[string]string{
		"Basic " + encoded("ann:pw"):                        ann,
		"basic \t" + encoded("ann:p:w"):                     ann,
		"BASIC " + strings.TrimRight(encoded("ann:p"), "="): ann,
		"Basic " + encoded("ann"):                           ann,
		"Basic " + encoded(":token"):                        "",
		"Basic":                                             "",
		"Bearer ann":                                        "",
		"Basic YW5u!OnB3":                                   refused,
		"Basic YW5u OnB3":                                   refused,
		"BasicXYW5uOnB3":                                    refused,
		"AWS ann:c2ln":                                      ann,
		signed:                                              ann,
		signed + ", Credential=ann/":                        ann,
		signed + ", Credential=bob/":                        refused,
		strings.Repeat(signed, 8) + ", Credential=bob/":     refused,
	} {
		attributes, cause := read(sources, "Authorization", value)
		got := strings.TrimPrefix(strings.Join(attributes, " "), "client_ip=127.0.0.1 path=/own")
		if cause != "" {
			got = refused
		}
		if got != want {
			t.Errorf("%.60q: got %q (%s), want %q", value, got, cause, want)
		}
	}
}

func TestTheFirstMatchInAnOrdinaryFieldCounts(t *testing.T) {
	s, err := httpsource.ParseHeader("tenant", "X-Site:([^.]+)")
	if err != nil {
		t.Fatal(err)
	}
	attributes, cause := read([]httpsource.Source{s}, "X-Site", "acme.shop.example")
	if got := strings.Join(attributes, " ") + cause; !strings.HasSuffix(got, " tenant=acme") {
		t.Errorf("got %q, want the tenant acme, and no secret", got)
	}
}

func TestExpressionsThatCannotWorkAreRefused(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"user", "X-User:^([A-Z0-9]{16,128})$", ""},
		{"user", "X-User:", "no group"},
		{"user", "X-User:(?:a)", "no group"},
		{"user", "X-User:(a", "missing closing )"},
		{"user", ":(a)", "field is missing"},
		{"user", "X-User:(a)" + strings.Repeat("b", 256), "at most 256"},
		{"user", "X-User:(a{1,1000})", "too large"},
		{"client_ip", "X-User:(a)", "an attribute of its own"},
	} {
		s, err := httpsource.ParseHeader(c.name, c.text)
		if err == nil {
			_, err = httpsource.Check([]httpsource.Source{s})
		}
		if !errtest.ContainsIf(c.want != "", err, c.want) {
			t.Errorf("%s=%.40s: got %v, want %q", c.name, c.text, err, c.want)
		}
	}
}
