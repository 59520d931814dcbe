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
		internal := slices.Contains(strings.Split(folder, "/"), "internal")
		allowed := internal || below("examples", folder) || below("proto", folder)
		if !allowed && !slices.Contains(released, folder) {
			t.Errorf("%s is new, and every later release would have to keep it: move it below a folder named internal", folder)
		}
	}
	for _, folder := range released {
		if !slices.Contains(found, folder) {
			t.Errorf("%s was released and is gone: programs import it", folder)
		}
	}
}
