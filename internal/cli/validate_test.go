package cli

import (
	"fmt"
	"testing"
)

// Warnings fail a strict validation; notes do not.
func TestValidateStrict(t *testing.T) {
	const document = "domain: site\npolicies:\n  - {name: a, key: [], match: {path: %s}, limits: [{algorithm: token_bucket, rate: 15/1m}]}\n"
	doubtful := file(t, "doubtful.yaml", fmt.Sprintf(document, `"*bot*"`))
	weir(t, "policy", "validate", doubtful).want(t, exitOK, "warning: ", `write "**bot**"`, "note: ", "up to 29 within the first 1m", "domain site, valid")
	weir(t, "policy", "validate", "--strict", doubtful).want(t, exitError, "1 warnings, which --strict treats as errors")
	weir(t, "policy", "validate", "--strict", "-o", "json", doubtful).want(t, exitError, `"valid": false`)
	weir(t, "policy", "validate", "--strict", file(t, "good.yaml", fmt.Sprintf(document, `"**bot**"`))).want(t, exitOK, "note: ", "domain site, valid")
}

func TestValidateWarnsOfAScheduleThatHasEnded(t *testing.T) {
	const document = "domain: site\npolicies:\n  - {name: a, key: [], limits: unlimited, schedule: {until: %s}}\n"
	validate := func(until string) result {
		return weir(t, "policy", "validate", "--strict", file(t, "a.yaml", fmt.Sprintf(document, until)))
	}
	validate("2020-01-01T00:00:00Z").want(t, exitError, "a.yaml:3:", "ended at 2020-01-01T00:00:00Z")
	validate("2200-01-01T00:00:00Z").want(t, exitOK)
}
