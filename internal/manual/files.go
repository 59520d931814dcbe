// Package manual renders and searches the manual that the binary carries.
//
// A page has its path in the repository as its name, so relative links need no change. All functions are safe for
// concurrent use. They read no disk, and start no goroutine.
package manual

import (
	"embed"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/weir-io/weir"
)

// Home is the name of the first page.
const Home = "docs/README.md"

// copies has the files of other Go modules, which cannot be embedded in place. A test keeps them equal to the originals.
//
//go:embed copies
var copies embed.FS

// copyOf returns the path in copies of a file of the repository. Its suffix hides it from compilers and linters.
func copyOf(name string) string { return "copies/" + name + ".txt" }

// names are those of all files, sorted.
var names = sync.OnceValue(func() []string {
	all := map[string]bool{}
	add := func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			if original, copied := strings.CutPrefix(name, "copies/"); copied {
				name = strings.TrimSuffix(original, ".txt")
			}
			all[name] = true
		}
		return err
	}
	_, _ = fs.WalkDir(weir.Manual, ".", add), fs.WalkDir(copies, ".", add) // embedded files can always be read
	return slices.Sorted(maps.Keys(all))
})

// File returns the content of a file, and reports whether the manual has it.
func File(name string) (content []byte, found bool) {
	content, err := weir.Manual.ReadFile(name)
	if err != nil {
		content, err = copies.ReadFile(copyOf(name))
	}
	return content, err == nil
}

// below returns the names of the files below a folder.
func below(folder string) (files []string) {
	for _, name := range names() {
		if strings.HasPrefix(name, folder+"/") {
			files = append(files, name)
		}
	}
	return files
}

// has reports whether the manual has a file or a folder.
func has(name string) bool { return slices.Contains(names(), name) || len(below(name)) > 0 }

// PageOf returns the name and the anchor of the page that a runbook's public address stands for. For another address it
// returns Home.
func PageOf(runbookURL string) string {
	if _, page, found := strings.Cut(runbookURL, "/blob/main/docs/"); found {
		return "docs/" + page
	}
	return Home
}
