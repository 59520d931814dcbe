package repo

import (
	"slices"
	"strings"
	"testing"
)

func TestCodeMapListsTheFoldersOfInternal(t *testing.T) {
	t.Parallel()
	var found []string
	for _, p := range packages(t) {
		if rest, internal := strings.CutPrefix(p.folder(), "internal/"); internal {
			folder, _, _ := strings.Cut(rest, "/")
			found = append(found, folder)
		}
	}
	listed := quoted(section(t, "docs/internals/code-map.md", "The folders of internal"), 0)
	compare(t, "the folders of internal in the code map", listed, slices.Compact(found))
}
