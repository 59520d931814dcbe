package repo

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// codeMap reads the code map of ARCHITECTURE.md. It returns the group of each package in the first
// column of a table, and the other groups that each group says it imports.
func codeMap(t *testing.T) (groupOf map[string]string, imports map[string][]string) {
	t.Helper()
	groupOf, imports = map[string]string{}, map[string][]string{}
	known := rows(t)
	for _, text := range strings.Split(section(t, "ARCHITECTURE.md", "Code map"), "\n### ")[1:] {
		group, _, _ := strings.Cut(strings.ToLower(text), "\n")
		said := regexp.MustCompile(`(?m)^Imports: (.*)\.$`).FindStringSubmatch(text)
		if said == nil {
			t.Fatalf("the group %q of the code map has no line \"Imports: ...\"", group)
		}
		imports[group] = nil
		if said[1] != "none" {
			imports[group] = slices.Sorted(strings.SplitSeq(said[1], ", "))
		}
		for _, folder := range quoted(text, 0) {
			if _, ok := known[folder]; !ok {
				folder = "cmd/weir/internal/" + folder // the map leaves this prefix out
			}
			if other, ok := groupOf[folder]; ok {
				t.Errorf("the code map has %s in %q and in %q", folder, other, group)
			}
			groupOf[folder] = group
		}
	}
	return groupOf, imports
}

// The code map names every package once, and no other.
func TestCodeMapIsWhole(t *testing.T) {
	t.Parallel()
	groupOf, _ := codeMap(t)
	compare(t, "the code map of ARCHITECTURE.md", slices.Collect(maps.Keys(groupOf)), slices.Collect(maps.Keys(rows(t))))
}

// Each group of the code map imports exactly the groups that it names.
func TestCodeMapImports(t *testing.T) {
	t.Parallel()
	groupOf, said := codeMap(t)
	found := map[string]map[string]string{} // group → imported group → one such import
	for group := range said {
		found[group] = map[string]string{}
	}
	for _, p := range packages(t) {
		for _, imported := range p.Imports {
			folder, own := strings.CutPrefix(imported, module+"/")
			if from, to := groupOf[p.folder()], groupOf[folder]; own && from != "" && to != "" && from != to {
				found[from][to] = p.folder() + " imports " + folder
			}
		}
	}
	for group, want := range said {
		if got := slices.Sorted(maps.Keys(found[group])); !slices.Equal(got, want) {
			t.Errorf("the group %q imports %q, the code map says %q: %v", group, got, want, found[group])
		}
	}
}
