//go:build slow

package compat

import (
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

var (
	// documented matches the entries of apidiff about the packages that the manual shows. Package local has the types
	// of nodetest.
	documented = regexp.MustCompile(`^(package )?(client|node|node/embedded|node/nodetest|node/local|proto/weir/v1)[.:]`)
	// newCall is how apidiff reports a new call of a gRPC service. Only generated code implements a client's interface.
	newCall = regexp.MustCompile(`^proto/weir/v1\.\w+Client\.\w+: added$`)
)

// The packages that the manual shows have every exported name of the last release, with a type that its programs compile
// against.
func TestGoNames(t *testing.T) {
	apidiff, present, tree := tool(t, "apidiff"), filepath.Join(t.TempDir(), "present"), lastRelease(t).tree(t)
	run(t, root, apidiff, "-m", "-w", present, module)
	version := strings.TrimSpace(run(t, root, "go", "list", "-modfile=tools/go.mod", "-m", "-f={{.Version}}", "golang.org/x/exp"))
	released := cached(t, filepath.Base(tree)+"-"+runtime.Version()+"-apidiff-"+version, func(path string) {
		run(t, tree, apidiff, "-m", "-w", path, module)
	})
	compareBreaks(t, "go", differences(run(t, root, apidiff, "-m", "-incompatible", released, present)))
}

// differences returns those entries of a report of apidiff that may break a program, with short import paths.
func differences(report string) (entries []string) {
	for line := range strings.Lines(report) {
		entry, isEntry := strings.CutPrefix(strings.TrimSpace(line), "- ")
		entry = strings.ReplaceAll(strings.TrimPrefix(entry, "./"), module+"/", "")
		if isEntry && documented.MatchString(entry) && !newCall.MatchString(entry) {
			entries = append(entries, entry)
		}
	}
	return entries
}

func TestOnlyDocumentedPackagesAreCompared(t *testing.T) {
	for entry, want := range map[string]int{
		"./client.Dial: removed":                        1,
		"./node/embedded.(*Node).Close: removed":        1,
		"package " + module + "/node/nodetest: removed": 1,
		"./proto/weir/v1.CheckRequest.Hits: removed":    1,
		"./proto/weir/v1.AdminClient.Explain: added":    0,
		"./bucket.Store: removed":                       0,
		"package " + module + "/clock: removed":         0,
	} {
		if got := differences("Incompatible changes:\n- " + entry + "\n"); len(got) != want {
			t.Errorf("%s: got %q, want %d entries", entry, got, want)
		}
	}
}

// The Go programs that the last release's manual quotes or links to compile with this tree, unchanged.
func TestReleasedProgramsCompile(t *testing.T) {
	tree := lastRelease(t).tree(t)
	sources := func(pattern string) []string {
		found, err := filepath.Glob(filepath.Join(tree, pattern))
		must(t, err)
		if len(found) == 0 {
			t.Fatalf("the release has no %s", pattern)
		}
		return found
	}
	var broken []string
	compile := func(name, moduleDir string, files ...string) {
		if _, err := command(t, moduleDir, "go", append([]string{"list", "-export", "-test"}, files...)...); err != nil {
			t.Log(err)
			broken = append(broken, name)
		}
	}
	for _, pattern := range []string{"examples/*/main.go", "client/example_test.go", "node/embedded/example_test.go"} {
		for _, file := range sources(pattern) {
			compile(filepath.ToSlash(strings.TrimPrefix(file, tree+string(filepath.Separator))), root, file)
		}
	}
	adapters := slices.DeleteFunc(sources("examples/frameworks/*.go"), func(file string) bool {
		return strings.HasSuffix(file, "_test.go")
	})
	compile("examples/frameworks", filepath.Join(root, "examples/frameworks"), adapters...)
	compareBreaks(t, "example", broken)
}

// Every message, field and call of the last release's protocol buffers is still there, under its name and number.
func TestProtocolBuffers(t *testing.T) {
	run(t, root, tool(t, "buf"), "breaking", "--against", lastRelease(t).tree(t))
}
