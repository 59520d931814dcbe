package document_test

import (
	"os"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
)

func TestDetect(t *testing.T) {
	plain := doc("d", "name: a")
	for written, want := range map[string]string{
		"{scraper: off}":                    "[scraper off]",
		`{scraper: "off", surge: false}`:    "[scraper off, surge off]",
		"{scraper: warning}":                "[scraper on, scraper.severity warning]",
		"{scraper: {severity: critical}}":   "[scraper on, scraper.severity critical]",
		"{exempt: {user: [acme, b]}}":       "[exempt user=acme, exempt user=b]",
		"{exempt: {client_ip: 10.0.0.0/8}}": "[exempt client_ip=10.0.0.0/8]",
		"{scraper: on}":                     "[scraper on]",
		"{flood: {min_client_rate: 2.5}}":   "[flood on, flood.min_client_rate 2.5]",
	} {
		d := parse(t, plain+"detect: "+written)
		if plan := document.Diff(parse(t, plain), d); len(plan) != 1 || plan[0].Changes[0] != "detect: none -> "+want {
			t.Errorf("detect: %s has the plan %v, want %s", written, plan, want)
		}
	}
	for text, want := range map[string]string{
		plain + "detect: off":                           "want rules",
		plain + "detect: {scrapper: off}":               `did you mean "scraper"`,
		plain + "detect: {flood: {severity: high}}":     "warning",
		plain + "detect: {exempt: [acme]}":              "want attributes",
		plain + "detect: {exempt: {client_ip: [acme]}}": "neither an address nor a network",
		plain + "detect: {exempt: {api_key: [sk-1]}}":   "the key's hash",
		plain + "detect: {flood: 5}":                    "want off, on, or numbers",
		plain + "detect: {flood: {min_rat: 5}}":         `did you mean "min_rate"`,
		plain + "detect: {flood: {min_rate: 5/s}}":      "is not a number",
		plain + "detect: {flood: {min_rate: NaN}}":      "is not a number",
		plain + "detect: {flood: {min_rate: [5]}}":      "is not a number",
		plain + "detect: {flood: {max_identified: 50}}": "from 0 to 1:",
		doc("d") + "detect: {flood: off}":               "would have no effect",
	} {
		if _, err := document.Parse("d.yaml", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestDetectOfAnEarlierReleaseIsRead(t *testing.T) {
	text, err := os.ReadFile("testdata/detect-v0.4.0.yaml")
	if err != nil {
		t.Fatal(err)
	}
	warnings := parse(t, string(text)).Warnings
	if len(warnings) == 0 || !strings.Contains(warnings[0].Message, "this release ignores it") {
		t.Errorf("got the warnings %v, want one for each name without an effect", warnings)
	}
}
