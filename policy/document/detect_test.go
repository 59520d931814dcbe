package document_test

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/policy/document"
)

func TestDetect(t *testing.T) {
	plain := doc("d", "name: a")
	for written, want := range map[string]string{
		"{scraper: off}":                  "[scraper off]",
		`{scraper: "off", surge: false}`:  "[scraper off, surge off]",
		"{scraper: on}":                   "[scraper on]",
		"{flood: {min_client_rate: 2.5}}": "[flood on, flood.min_client_rate 2.5]",
	} {
		d := parse(t, plain+"detect: "+written)
		if plan := document.Diff(parse(t, plain), d); len(plan) != 1 || plan[0].Changes[0] != "detect: none -> "+want {
			t.Errorf("detect: %s has the plan %v, want %s", written, plan, want)
		}
		if d.CheckNewFields() == nil {
			t.Errorf("detect: %s is accepted beside nodes of v0.3.0", written)
		}
	}
	for text, want := range map[string]string{
		plain + "detect: off":                           "want rules",
		plain + "detect: {scrapper: off}":               `did you mean "scraper"`,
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
