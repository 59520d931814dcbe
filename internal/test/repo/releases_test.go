package repo

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	releaseLine = regexp.MustCompile(`(?m)^(v\S+) +([0-9a-f]{40})\b`)
	releaseRow  = regexp.MustCompile("(?m)^\\| (v\\S+) \\| `([0-9a-f]{7,40})` \\|.*$")
	// commitLike matches a commit as Git abbreviates it or in full, but no part of a longer id.
	commitLike = regexp.MustCompile(`[^\w-]([0-9a-f]{7,10}|[0-9a-f]{40})\b`)
	// webLink matches an address on the web, which may name a commit of another project.
	webLink = regexp.MustCompile(`https://\S+`)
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

func TestOnlyTheTableOfReleasesNamesCommits(t *testing.T) {
	t.Parallel()
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && slices.Contains([]string{".git", "bin", "dist", "node_modules"}, d.Name()) {
			return fs.SkipDir
		}
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		text := webLink.ReplaceAllString(read(t, path), "")
		if path == upgradingPage {
			text = releaseRow.ReplaceAllString(text, "")
		}
		for _, m := range commitLike.FindAllStringSubmatch(text, -1) {
			if strings.ContainsAny(m[1], "abcdef") && strings.ContainsAny(m[1], "0123456789") {
				t.Errorf("%s names the commit %s: use the version of the release", path, m[1])
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
