package repo

import (
	"strings"
	"testing"
)

// The binary links nothing that is made for tests: no package below internal/test, and none whose name ends in test.
func TestBinaryLinksNoTestPackage(t *testing.T) {
	t.Parallel()
	for _, p := range list(t, "-deps", "./cmd/weir") {
		if !below(module, p.ImportPath) {
			continue
		}
		for _, imported := range p.Imports {
			if below(module+"/internal/test", imported) || imported == "testing" || strings.HasSuffix(imported, "test") {
				t.Errorf("%s is part of the binary, and imports %s", p.folder(), imported)
			}
		}
	}
}
