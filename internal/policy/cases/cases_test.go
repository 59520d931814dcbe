package cases_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/cases"
	"github.com/weir-io/weir/internal/policy/document"
)

func read(t testing.TB, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// company compiles the documents of testdata.
func company(t testing.TB) *policy.Snapshot {
	t.Helper()
	paths, err := filepath.Glob("testdata/company/*.yaml")
	if err != nil || len(paths) == 0 {
		t.Fatal(paths, err)
	}
	var sources []document.Source
	for _, path := range paths {
		sources = append(sources, document.Source{Name: path, Text: read(t, path)})
	}
	docs, err := document.Load(sources)
	if err != nil {
		t.Fatal(err)
	}
	s, warnings, err := policy.Compile(nil, docs, 1, policy.Secret{})
	if err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	return s
}

// TestCompany compares requests against three levels, four tiers and schedules with the policy
// that should apply in each group.
func TestCompany(t *testing.T) {
	s := company(t)
	all, err := cases.Parse("requests.yaml", read(t, "testdata/requests.yaml"))
	if err != nil || len(all) < 60 {
		t.Fatalf("%d rows, %v", len(all), err)
	}
	for i := range all {
		differs, err := all[i].Run(s, nil, 0)
		if err != nil || len(differs) > 0 {
			t.Errorf("row %d: %v %s", all[i].Row, err, strings.Join(differs, "; "))
		}
	}
}

func TestDifferences(t *testing.T) {
	s := company(t)
	all, err := cases.Parse("x.yaml", []byte(`
- {domain: shop, client: {tier: silver}, at: "2026-12-21T12:00:00Z", want: {caller: gold}, reason: exempt}
- {domain: shop, attributes: {api_key: a}, client: {limits: {gold: {pace: {rate: 1/s}}}}, want: {caller: free}}
- {domain: shop, attributes: {api_key: a}, client: {teir: gold}, want: {caller: free}}
- {domain: shop, attributes: {api_key: a}, want: {callers: free}}
`))
	if err != nil {
		t.Fatal(err)
	}
	differs, err := all[0].Run(s, nil, 0)
	want := `group caller: got silver, want gold: gold: client.tier is "silver", which does not match gold; reason: got ok, want exempt`
	if got := strings.Join(differs, "; "); err != nil || got != want {
		t.Errorf("%v, %s\nwant %s", err, got, want)
	}
	if differs, err := all[1].Run(s, nil, 0); err != nil || len(differs) > 0 {
		t.Errorf("%v %v", differs, err)
	}
	for i, want := range map[int]string{2: `unknown field "teir"`, 3: "domain shop has no group of that name"} {
		if _, err := all[i].Run(s, nil, 0); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("row %d: %v, want %q", i+1, err, want)
		}
	}
}

func TestValuesAreReadAsWritten(t *testing.T) {
	all, err := cases.Parse("x.yaml", []byte(`
- domain: 1.0
  attributes: &a {id: 007, version: 1.10, flag: True, phone: +49151, 010: &n 1e3, again: *n, client_ip: "::1"}
  client: {tier: 01, labels: {v: 2.0}, limits: {p: {l: {burst: 1_500}}}, version: 3}
  geo: {country: de, asn: 64500}
  want: {1.10: 1.20}
- {domain: d, attributes: *a, reason: OK}
`))
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprintln(all[0].Domain, all[1].Attributes, all[0].Client, all[0].Geo, all[0].Want)
	want := "1.0 map[010:1e3 again:1e3 client_ip:::1 flag:True id:007 phone:+49151 version:1.10] " +
		"map[labels:map[v:2.0] limits:map[p:map[l:map[burst:1500]]] tier:01 version:3] map[asn:64500 country:DE] map[1.10:1.20]\n"
	if got != want {
		t.Errorf("got  %swant %s", got, want)
	}
}

func TestParseRefuses(t *testing.T) {
	for _, tt := range []struct{ text, want string }{
		{"", "has no rows"},
		{"domain: shop", "want a list of rows"},
		{"- {domain: shop, attrs: {a: b}, reason: ok}", "attrs"},
		{"- {attributes: {a: b}, reason: ok}", "row 1: domain: missing"},
		{"- {domain: shop}", "wants nothing"},
		{"- {domain: shop, want: {pace: }}", "want.pace: blank"},
		{"- {domain: shop, reason: denied}", `unknown word "denied"`},
		{"- {domain: shop, reason: ok, at: noon}", `"noon" is not a time`},
		{"- {domain: shop, reason: ok, attributes: {client_ip: x}}", "is not an IP address"},
	} {
		if _, err := cases.Parse("x.yaml", []byte(tt.text)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%q: %v, want %q", tt.text, err, tt.want)
		}
	}
}

func TestRowsMayOverrideWhatAMergeKeyBrings(t *testing.T) {
	rows, err := cases.Parse("t.yaml", []byte(`
- &first {domain: shop, attributes: &usual {zip: 007, path: /a}, want: {pace: a}}
- <<: *first
  attributes: {<<: *usual, path: /b}
`))
	if err != nil {
		t.Fatal(err)
	}
	if got := rows[1]; got.Domain != "shop" || got.Attributes["path"] != "/b" || got.Attributes["zip"] != "007" || got.Want["pace"] != "a" {
		t.Errorf("got %+v", got)
	}
	if _, err := cases.Parse("t.yaml", []byte("- {domain: !!str shop, reason: ok}")); err != nil {
		t.Errorf("a tag: %v", err)
	}
}
