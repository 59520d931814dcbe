package repo

import (
	"regexp"
	"strings"
	"testing"
)

var (
	releaseLine = regexp.MustCompile(`(?m)^(v\S+) +([0-9a-f]{40})\b`)
	releaseRow  = regexp.MustCompile("(?m)^\\| (v\\S+) \\| `([0-9a-f]{7,40})` \\|.*$")
)

const upgradingPage = "docs/upgrading.md"

func TestReleasesAreDocumented(t *testing.T) {
	t.Parallel()
	releases := releaseLine.FindAllStringSubmatch(read(t, "internal/test/compat/releases.txt"), -1)
	rows := releaseRow.FindAllStringSubmatch(read(t, upgradingPage), -1)
	if len(rows) != len(releases) || len(rows) == 0 {
		t.Fatalf("%s lists %d releases, and releases.txt %d", upgradingPage, len(rows), len(releases))
	}
	for i, r := range releases {
		name, commit := r[1], r[2]
		if rows[i][1] != name || !strings.HasPrefix(commit, rows[i][2]) {
			t.Errorf("%s has the row %s, want %s with commit %s", upgradingPage, rows[i][0], name, commit)
		}
		if !strings.Contains(read(t, "CHANGELOG.md"), "\n## "+name+", ") {
			t.Errorf("CHANGELOG.md has no section for %s", name)
		}
	}
}
