// Package manual renders and searches the manual that a program carries.
//
// A page has its path in the repository as its name, so relative links need no change. All functions are safe for
// concurrent use. They start no goroutine.
package manual

import (
	"embed"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
)

// Home is the name of the first page.
const Home = "docs/README.md"

// copies has the files of other Go modules, which cannot be embedded in place. A test keeps them equal to the originals.
//
//go:embed copies
var copies embed.FS

// copyOf returns the path in copies of a file of the repository. Its suffix hides it from compilers and linters.
func copyOf(name string) string { return "copies/" + name + ".txt" }

// A Manual is the pages in a file system, and the files that they link to.
type Manual struct {
	files fs.FS
	// These compute their result at the first call.
	names  func() []string // of all files, sorted
	groups func() []Group
	index  func() []indexed // takes about 2 MB
}

// New returns the manual in files, whose names are paths in the repository. The root package has those files.
// This package does not import it, so that an edit of a page relinks only the programs that pass it in.
func New(files fs.FS) *Manual {
	m := &Manual{files: files}
	m.names, m.groups, m.index = sync.OnceValue(m.listNames), sync.OnceValue(m.readGroups), sync.OnceValue(m.buildIndex)
	return m
}

func (m *Manual) listNames() []string {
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
	_, _ = fs.WalkDir(m.files, ".", add), fs.WalkDir(copies, ".", add) // embedded files can always be read
	return slices.Sorted(maps.Keys(all))
}

// File returns the content of a file, and reports whether the manual has it.
func (m *Manual) File(name string) (content []byte, found bool) {
	content, err := fs.ReadFile(m.files, name)
	if err != nil {
		content, err = copies.ReadFile(copyOf(name))
	}
	return content, err == nil
}

// below returns the names of the files below a folder.
func (m *Manual) below(folder string) (files []string) {
	for _, name := range m.names() {
		if strings.HasPrefix(name, folder+"/") {
			files = append(files, name)
		}
	}
	return files
}

// has reports whether the manual has a file or a folder.
func (m *Manual) has(name string) bool {
	return slices.Contains(m.names(), name) || len(m.below(name)) > 0
}

// PublicURL is the address of the repository's files on the web, without the name of one.
const PublicURL = "https://github.com/weir-io/weir/blob/main/"

// PageOf returns the name and the anchor of the page that a runbook's public address stands for. For another address it
// returns Home.
func PageOf(runbookURL string) string {
	if _, page, found := strings.Cut(runbookURL, "/blob/main/docs/"); found {
		return "docs/" + page
	}
	return Home
}
