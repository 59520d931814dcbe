package document_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
)

// withFields returns a document whose one policy has further lines, from line 6 on.
func withFields(lines string) string {
	return "domain: d\npolicies:\n- name: a\n  key: []\n  limits: [{rate: 1/s}]\n  " + lines + "\n"
}

func withCRLF(text string) string { return strings.ReplaceAll(text, "\n", "\r\n") }

// checkSameMeaning fails unless a text, with either kind of line end, means what a plainer one does.
func checkSameMeaning(t *testing.T, text, plain string) {
	t.Helper()
	want, err := document.Parse("a.yaml", []byte(plain))
	if err != nil {
		t.Fatalf("%.200q: %v", plain, err)
	}
	for _, text := range []string{text, withCRLF(text)} {
		got, err := document.Parse("a.yaml", []byte(text))
		if err != nil {
			t.Errorf("%.200q: %v", text, err)
		} else if plan := document.Diff(want, got); len(plan) > 0 {
			t.Errorf("%.200q differs from its plain form: %+v", text, plan)
		}
	}
}

func manyPolicies(name string) string {
	var b strings.Builder
	b.WriteString("domain: d\n" + name + ":\n")
	for i := range 2000 {
		fmt.Fprintf(&b, "- {name: p%d, key: [], limits: unlimited}\n", i)
	}
	return b.String()
}

func TestValidYAMLMeansWhatItSays(t *testing.T) {
	for _, tt := range []struct{ lines, plain string }{
		{"match:\n    tier: 'free\n      plan'", `match: {tier: free plan}`},
		{"match:\n    tier: \"free\\\n      \\ plan\"", `match: {tier: free plan}`},
		{"match:\n    tier: free\n      plan", `match: {tier: free plan}`},
		{"match: {tier: free\tplan}", `match: {tier: "free\tplan"}`},
		{"match: {tier: free\n    plan}", `match: {tier: free plan}`},
		{"match:\n    tier: 'a\n      b: |\n      c'", `match: {tier: "a b: | c"}`},
		{"!!merge <<: {group: g}", `group: g`},
		{"response:\n    body: |\n      <p>\n      \tslow", `response: {body: "<p>\n\tslow\n"}`},
		{"group: g\n\t\n  mode: shadow", "group: g\n  mode: shadow"},
		{"group: g\n\t# why\n  mode: shadow", "group: g\n  mode: shadow"},
	} {
		checkSameMeaning(t, withFields(tt.lines), withFields(tt.plain))
	}
	checkSameMeaning(t, manyPolicies(`"policies"`), manyPolicies("policies"))
	checkSameMeaning(t, manyPolicies(`'policies'`), manyPolicies("policies"))
}

// Releases up to v0.10.0 stored documents with these forms, which the YAML library refuses or reads in another way.
func TestStoredFormsKeepTheirMeaning(t *testing.T) {
	for _, tt := range []struct{ lines, plain string }{
		{`match: {client_ip: 2001:db8::, a: b}`, `match: {client_ip: "2001:db8::", a: b}`},
		{"match:\n    client_ip: [2001:db8::, 192.0.2.1, ::]", `match: {client_ip: ["2001:db8::", 192.0.2.1, "::"]}`},
		{`match: {a: "\ud83d\ude00 \\ud83d", b: '\ud83d'}`, `match: {a: '😀 \ud83d', b: "\\ud83d"}`},
		{"match: {a: b\u2028c} # d\u0085e", `match: {a: "b\u2028c"}`},
		{`match: {a: [1e3, 089, 2027-01-31, no, 12:30, <<x]}`, `match: {a: ["1e3", "089", "2027-01-31", "no", "12:30", "<<x"]}`},
		{`match: {a:[b], c: -, d: e]}`, `match: {a: [b], c: "-", d: "e]"}`},
		{`response: {body: Error: slow}`, `response: {body: "Error: slow"}`},
		{"match:\n    a: ,b\n    c: [d]# why\n    e: 'f'# why", `match: {a: ",b", c: [d], e: f}`},
		{"routes:\n  [GET /a]\n  group:\n  g", "routes: [GET /a]\n  group: g"},
		{"match: {a: &größe b, c: *größe}", `match: {a: b, c: b}`},
		{"response:\n    body: |\n         \n      {a:[b]} 'c'#d", `response: {body: "\n{a:[b]} 'c'#d\n"}`},
		{"match: {a: - b, c: %d}", `match: {a: [b], c: "%d"}`},
		{"group: a\tb", `group: ab`},
		{"match:\n    a: >--\n      b\n    c: |0\n    d: >-\n      e", `match: {a: ">-- b", c: "|0", d: e}`},
		{`match: {a: "\x4g \u00e9"}`, `match: {a: "w é"}`},
		{"match: {\n a: b}", `match: {a: b}`},
		{"match:\n    a: [b,?\n      c]", `match: {a: [b, "? c"]}`},
	} {
		checkSameMeaning(t, withFields(tt.lines), withFields(tt.plain))
	}
}

func TestOnlyStoredDocumentsMayBeMalformed(t *testing.T) {
	for _, lines := range []string{"match:\n    a: >--\n      b", `response: {body: "C:\users"}`} {
		text := []byte(withFields(lines))
		if _, err := document.ParseChange("a.yaml", text); !errtest.Contains(err, "not valid YAML") {
			t.Errorf("%q as a change: got %v, want a syntax error", lines, err)
		}
		if d, err := document.Parse("a.yaml", text); err != nil || len(d.Warnings) == 0 {
			t.Errorf("%q as a stored document: got the error %v, want a warning", lines, err)
		}
	}
}

func TestSyntaxErrorsHaveLineAndRemedy(t *testing.T) {
	for lines, want := range map[string]string{
		"when: ! has(attr.a)":          "a.yaml:6:9: YAML tags are not supported: quote the value",
		"match: {a: b\n    c: d}":      "a.yaml:7:6: not valid YAML: did not find expected ',' or '}' in the mapping that begins on line 6",
		"when: a ? b : c":              "a.yaml:6:15: not valid YAML: mapping values are not allowed in this context: quote",
		"group: *":                     "a.yaml:6:10: this is not the name of a YAML alias",
		"match: {a: \"\\d\"}":          "single quotes",
		"group: g\n  \tmode: shadow":   "a.yaml:7:3: the line is indented by a tab",
		"match: {a:, b: c}":            "a.yaml:6:11: policies[0].match.a: blank",
		"match:\n    a: 'b'\n   c: d":  "a.yaml:8:4: not valid YAML: did not find expected key",
		"group: g\n  mode\n  id: abcd": "a.yaml:7:3: not valid YAML: could not find expected ':'",
	} {
		if _, err := document.Parse("a.yaml", []byte(withFields(lines))); !errtest.Contains(err, want) {
			t.Errorf("%q: got %v, want %s", lines, err, want)
		}
	}
}

// A change is refused if a part of it silently has no effect. A stored document loads with a warning.
func TestChangesWithoutEffect(t *testing.T) {
	for text, want := range map[string]string{
		withFields("match:\n    user_agent: >\n      Example Bot"):                           "a.yaml:7:17: policies[0].match.user_agent: the value ends with a line break",
		withFields("match:\n    tier:\n    - a\n    - |\n      b"):                           "write >- or |-",
		withFields("match:\n    user_agent: >-\n      Example\n      Bot"):                   "",
		withFields("when: >\n    attr['a'] == 'b'"):                                          "",
		withFields("response:\n    body: |\n      Slow down."):                               "",
		"domain: d\npolicies:\n    - {name: a, key: [], limits: unlimited}\n  - {name: b}\n": "a.yaml:4:3: policies: this is indented less",
	} {
		_, changeErr := document.ParseChange("a.yaml", []byte(text))
		_, loadErr := document.LoadChange([]document.Source{{Name: "a.yaml", Text: []byte(text)}})
		for _, err := range []error{changeErr, loadErr} {
			if (want == "" && err != nil) || (want != "" && !errtest.Contains(err, want)) {
				t.Errorf("%q as a change: got %v, want %q", text, err, want)
			}
		}
		if d, err := document.Parse("a.yaml", []byte(text)); err != nil {
			t.Errorf("%q as a stored document: %v", text, err)
		} else if !strings.Contains(d.Warnings.Error(), want) {
			t.Errorf("%q as a stored document: got the warnings %v, want %q", text, d.Warnings, want)
		}
	}
}

func TestAFieldThatIsIndentedTooLittle(t *testing.T) {
	for text, place := range map[string]string{
		"domain: a\npolicies:\n  - name: p\n   key: [user]\n":                        "a.yaml:4:4",
		"domain: a\npolicies:\n  - name: p\n    key: []\n   limits: [{rate: 1/s}]\n": "a.yaml:5:4",
		"domain: a\npolicies:\n- name: p\n key: [user]\n":                            "a.yaml:4:2",
	} {
		want := place + ": not valid YAML: this text is outside of its mapping: indent it like the other fields"
		if _, err := document.ParseChange("a.yaml", []byte(text)); !errtest.Contains(err, want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}
