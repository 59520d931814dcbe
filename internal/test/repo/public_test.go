package repo

import (
	"slices"
	"strings"
	"testing"
)

// public lists the packages that other modules can import.
const public = "internal/test/repo/public.txt"

// No package becomes importable by accident.
func TestNewPackagesAreInternal(t *testing.T) {
	t.Parallel()
	var importable []string
	for _, p := range packages(t) {
		folder := p.folder()
		internal := slices.Contains(strings.Split(folder, "/"), "internal")
		if !internal && !below("examples", folder) && !below("proto", folder) {
			importable = append(importable, folder)
		}
	}
	compare(t, public+" (a new package goes below a folder named internal)", captures(`(?m)^([^#\s]\S*)$`, read(t, public)), importable)
}
