package when

import (
	"strings"
	"testing"
)

func TestErrorsSayWhatToWrite(t *testing.T) {
	for text, want := range map[string]string{
		`has(attr.plan)`:                  `"name" in attr`,
		`attr.plan.lowerAscii() == "pro"`: `(?i)`,
		`attr.x-plan == "pro"`:            `attr["x-plan"]`,
		`attr.api-key == "k"`:             `attr["api-key"]`,
		`attr.client.tier == "pro"`:       `attr["client.tier"]`,
		`attr["bytes"] > 512`:             `int(attr["name"])`,
		`plan == "pro"`:                   `attr["name"]`,
		`["a"].exists(x, x == attr.plan)`: `macros`,
	} {
		if _, err := Compile(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s in it", text, err, want)
		}
	}
}
