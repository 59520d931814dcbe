package repo

import (
	"slices"
	"strings"
	"testing"
)

// ARCHITECTURE.md lists the folders of internal, and each imports only those that stand below it.
func TestInternalFoldersImportOneWay(t *testing.T) {
	t.Parallel()
	order := quoted(section(t, "ARCHITECTURE.md", "The folders of internal"), 0)
	folderOf := func(importPath string) (folder string, internal bool) {
		rest, internal := strings.CutPrefix(importPath, module+"/internal/")
		folder, _, _ = strings.Cut(rest, "/")
		return folder, internal
	}
	var found []string
	for _, p := range packages(t) {
		from, ok := folderOf(p.ImportPath)
		if !ok {
			continue
		}
		found = append(found, from)
		for _, imported := range p.Imports {
			if to, ok := folderOf(imported); ok && slices.Index(order, to) < slices.Index(order, from) {
				t.Errorf("%s imports %s, but ARCHITECTURE.md lists %s above %s", p.folder(), imported, to, from)
			}
		}
	}
	compare(t, "the folders of internal in ARCHITECTURE.md", order, slices.Compact(found))
}
