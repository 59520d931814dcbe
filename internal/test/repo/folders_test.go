package repo

import (
	"slices"
	"strings"
	"testing"
)

func TestArchitectureListsTheFoldersOfInternal(t *testing.T) {
	t.Parallel()
	var found []string
	for _, p := range packages(t) {
		if rest, internal := strings.CutPrefix(p.folder(), "internal/"); internal {
			folder, _, _ := strings.Cut(rest, "/")
			found = append(found, folder)
		}
	}
	listed := quoted(section(t, "ARCHITECTURE.md", "The folders of internal"), 0)
	compare(t, "the folders of internal in ARCHITECTURE.md", listed, slices.Compact(found))
}
