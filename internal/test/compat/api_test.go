//go:build slow

package compat

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/weir-io/weir"

// tool returns the path of a tool of tools/go.mod.
func tool(t *testing.T, name string) string {
	t.Helper()
	slowBuild(t, name)
	run(t, root, "make", "dist/tools/"+name)
	path, err := filepath.Abs(filepath.Join(root, "dist/tools", name))
	must(t, err)
	return path
}

// newCall is how apidiff reports a new call of a gRPC service. Only generated code implements a client's interface.
var newCall = regexp.MustCompile(`^- \./proto/weir/v1\.\w+Client\.\w+: added$`)

// Every exported Go name of a release is still there, with a type that its programs compile against. The
// exceptions are exactly those in the release's list of differences.
func TestGoNames(t *testing.T) {
	apidiff, present := tool(t, "apidiff"), filepath.Join(t.TempDir(), "present")
	run(t, root, apidiff, "-m", "-w", present, module)
	packagesNow := thisTree.importable(t)
	exposedNow := exposedBy(nil, packagesNow...)
	version := strings.TrimSpace(run(t, root, "go", "list", "-modfile=tools/go.mod", "-m", "-f={{.Version}}", "golang.org/x/exp"))
	forReleases(t, "", func(t *testing.T, r release) {
		tree, exposed := r.tree(t), exposedBy(aliasesOf(packagesNow...), r.importable(t)...)
		old := cached(t, filepath.Base(tree)+"-"+runtime.Version()+"-apidiff-"+version, func(path string) {
			run(t, tree, apidiff, "-m", "-w", path, module)
		})
		found, listed := differences(run(t, root, apidiff, "-m", "-incompatible", old, present)), r.differences(t)
		found = append(slices.DeleteFunc(found, exposed.covers), exposed.brokenIn(exposedNow)...)
		for _, line := range found {
			if !slices.Contains(listed, line) {
				t.Errorf("a program of %s may not compile: %s", r, line)
			}
		}
		for _, line := range listed {
			if !slices.Contains(found, line) {
				t.Errorf("%s lists a difference that is gone: remove the line %q", r.differencesFile(), line)
			}
		}
	})
}

// differences returns the entries of a report of apidiff, with short import paths and without new calls.
func differences(report string) (entries []string) {
	for line := range strings.Lines(report) {
		line = strings.TrimSpace(line)
		if entry, ok := strings.CutPrefix(line, "- "); ok && !newCall.MatchString(line) {
			entries = append(entries, strings.ReplaceAll(strings.TrimPrefix(entry, "./"), module+"/", ""))
		}
	}
	return entries
}

func (r release) differencesFile() string {
	return filepath.Join("testdata", "differences", string(r)+".txt")
}

// differences returns the entries of apidiff that cannot be mended. A release without a list has none.
func (r release) differences(t *testing.T) (entries []string) {
	t.Helper()
	text, err := os.ReadFile(r.differencesFile())
	if !errors.Is(err, fs.ErrNotExist) {
		must(t, err)
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			entries = append(entries, line)
		}
	}
	return entries
}

// Every message, field and call of a release's protocol buffers is still there, under its name and number.
func TestProtocolBuffers(t *testing.T) {
	buf := tool(t, "buf")
	forReleases(t, "protos", func(t *testing.T, r release) {
		run(t, root, buf, "breaking", "--against", r.tree(t))
	})
}
