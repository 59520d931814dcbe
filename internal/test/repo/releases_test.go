package repo

import (
	"regexp"
	"strings"
	"testing"
)

var releaseLine = regexp.MustCompile(`(?m)^(v\S+) +[0-9a-f]{40}\b`)

func TestTheLastReleaseIsDocumented(t *testing.T) {
	t.Parallel()
	releases := releaseLine.FindAllStringSubmatch(read(t, "internal/test/compat/releases.txt"), -1)
	last := releases[len(releases)-1][1]
	if !strings.Contains(read(t, "CHANGELOG.md"), "\n## "+last+", ") {
		t.Errorf("CHANGELOG.md has no section for %s", last)
	}
	if !strings.Contains(read(t, "docs/upgrading.md"), "upgrade a cluster of "+last+" ") {
		t.Errorf("docs/upgrading.md has no procedure for %s", last)
	}
}
