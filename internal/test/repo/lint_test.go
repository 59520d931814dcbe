package repo

import (
	"regexp"
	"testing"
)

// The linter forbids clocks in just the packages that packages.txt calls pure.
func TestLintKnowsThePurePackages(t *testing.T) {
	t.Parallel()
	m := regexp.MustCompile(`(?m)path-except: (\S+)$`).FindStringSubmatch(read(t, ".golangci.yml"))
	if m == nil {
		t.Fatal(".golangci.yml: no path-except for forbidigo")
	}
	linted, err := regexp.Compile(m[1])
	if err != nil {
		t.Fatal(err)
	}
	for folder, r := range rows(t) {
		if got := linted.MatchString(folder + "/file.go"); got != r.pure() {
			t.Errorf("%s: clocks forbidden: %t, want %t: change path-except of forbidigo in .golangci.yml", folder, got, r.pure())
		}
	}
}
