package repo

import (
	"slices"
	"strings"
	"testing"
)

// public lists the packages that other modules can import and that a release has promised.
const public = "internal/test/repo/public.txt"

// No package becomes importable by accident, and none that is moves.
func TestNewPackagesAreInternal(t *testing.T) {
	t.Parallel()
	released := captures(`(?m)^([^#\s]\S*)$`, read(t, public))
	var found []string
	for _, p := range packages(t) {
		folder := p.folder()
		found = append(found, folder)
		allowed := slices.ContainsFunc([]string{"internal", "cmd/weir/internal", "examples", "proto"}, func(dir string) bool {
			return below(dir, folder)
		})
		if !allowed && !slices.Contains(released, folder) {
			t.Errorf("%s is new, and every later release would have to keep it: move it to internal/%s",
				folder, folder[strings.LastIndex(folder, "/")+1:])
		}
	}
	for _, folder := range released {
		if !slices.Contains(found, folder) {
			t.Errorf("%s was released and is gone: programs import it", folder)
		}
	}
}
