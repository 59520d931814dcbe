//go:build slow

package compat

import (
	"archive/tar"
	"cmp"
	"crypto/rand"
	_ "embed"
	"errors"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/testenv"
)

var binaries process.Binaries

// sideBySide is the default of -parallel. The tests mostly wait for leases and elections, so more of them fit than
// there are processors. With many more, their nodes keep two cores busy and wait for each other.
var sideBySide = 12

func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", strconv.Itoa(sideBySide)); err != nil {
		panic(err)
	}
	// Dozens of nodes share this process. With few threads on a busy machine, their heartbeats would queue up behind
	// the work of the other nodes.
	runtime.GOMAXPROCS(max(8, runtime.GOMAXPROCS(0)))
	defer binaries.Remove()
	m.Run()
}

var slowBuilds = flag.Bool("slow-builds", false, "also run the tests that build tools or releases")

// slowBuild skips a test that builds another program than this tree, unless that is wanted.
func slowBuild(t *testing.T, program string) {
	t.Helper()
	if !*slowBuilds {
		t.Skipf("building %s takes minutes: run `make compat`", program)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A release is a version of releases.txt, or thisTree.
type release string

const thisTree release = "this-tree"

// root is the folder of this tree.
const root = "../../.."

//go:embed releases.txt
var releasesText string

// line returns the words of the release's line: its version, its commit, and what is held of it.
func (r release) line() []string {
	for line := range strings.Lines(releasesText) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == string(r) {
			return words
		}
	}
	return nil
}

// has reports whether the release's line has a word. Every release has "".
func (r release) has(word string) bool { return word == "" || slices.Contains(r.line(), word) }

// releasesWith returns the releases that have a word.
func releasesWith(t *testing.T, word string) (found []release) {
	t.Helper()
	for line := range strings.Lines(releasesText) {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); len(words) > 0 && release(words[0]).has(word) {
			found = append(found, release(words[0]))
		}
	}
	if len(found) == 0 {
		t.Fatalf("releases.txt has no release with %q", word)
	}
	return found
}

// lastRelease returns the newest release. Only its programs must keep working.
func lastRelease(t *testing.T) release {
	t.Helper()
	all := releasesWith(t, "")
	return all[len(all)-1]
}

// forReleases runs a parallel subtest for each release that has a word.
func forReleases(t *testing.T, word string, test func(t *testing.T, r release)) {
	t.Helper()
	for _, r := range releasesWith(t, word) {
		t.Run(string(r), func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// forLastRelease runs a subtest for the last release, whose nodes and regions alone may run beside those of this tree.
func forLastRelease(t *testing.T, test func(t *testing.T, r release)) {
	t.Helper()
	r := lastRelease(t)
	t.Run(string(r), func(t *testing.T) { test(t, r) })
}

// testdata returns the path of a file that was recorded of the release.
func (r release) testdata(name string) string { return filepath.Join("testdata", string(r), name) }

// cached returns the path of a file or folder in the user's cache directory. If it is not there yet, create makes it
// at another path first, so that no other test sees a part of it.
func cached(t *testing.T, name string, create func(path string)) string {
	t.Helper()
	cache := cmp.Or(os.Getenv(testenv.CacheVariable), os.TempDir())
	path := filepath.Join(cache, "weir-compat", name)
	if exists(path) {
		return path
	}
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	unfinished := path + "." + rand.Text()
	defer func() { must(t, os.RemoveAll(unfinished)) }()
	create(unfinished)
	if err := os.Rename(unfinished, path); !exists(path) { // another test may have been quicker
		t.Fatal(err)
	}
	return path
}

// tree returns the folder with the source of the release. If the history lacks that, it skips the test, or fails it in CI.
// The folder is the same in every run, because its path is a part of the keys of Go's build cache. -trimpath would
// avoid that, but then no dependency would be shared with plain builds.
func (r release) tree(t *testing.T) string {
	t.Helper()
	if r == thisTree {
		return root
	}
	slowBuild(t, "release "+string(r))
	if r.line() == nil {
		t.Fatalf("releases.txt has no line with %s and its commit", r)
	}
	if all := releasesWith(t, ""); testing.Short() && slices.Contains(all[2:len(all)-1], r) {
		t.Skipf("-short builds only the first two releases and the last one: run `make compat` for %s", r)
	}
	commit := r.line()[1]
	return cached(t, commit, func(dir string) {
		if _, err := command(t, root, "git", "cat-file", "-e", commit+"^{commit}"); err != nil {
			end := t.Skipf
			if os.Getenv("CI") == "true" {
				end = t.Fatalf
			}
			end("this copy lacks the commit of release %s: use a full clone, or git fetch --unshallow (%v)", r, err)
		}
		extract(t, strings.NewReader(run(t, root, "git", "archive", commit)), dir)
	})
}

// binary returns the path of the release's weir, which is built once.
func (r release) binary(t *testing.T) string {
	t.Helper()
	return binaries.Of(t, r.tree(t))
}

// Every release still builds. This test is not parallel, so the compiler has finished before clusters need the
// processors.
func TestReleasesBuild(t *testing.T) {
	forReleases(t, "", func(t *testing.T, r release) { r.binary(t) })
}

var saveTo = flag.String("save", "", "path to which TestSaveLastRelease copies the binary of the last release")

// TestSaveLastRelease gives the tests of other packages the binary of the last release.
func TestSaveLastRelease(t *testing.T) {
	if *saveTo == "" {
		t.Skip("run `make swarm-tours`")
	}
	binary, err := os.ReadFile(lastRelease(t).binary(t))
	must(t, errors.Join(err, os.MkdirAll(filepath.Dir(*saveTo), 0o777)))
	must(t, os.WriteFile(*saveTo, binary, 0o700))
}

// command runs a program in a folder and returns its standard output. The error has its standard error.
func command(t *testing.T, dir, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir
	return process.Output(cmd)
}

// run is command for a program that must succeed.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	out, err := command(t, dir, program, args...)
	must(t, err)
	return out
}

// extract writes the regular files of a tar archive to a folder, without those in some of its top folders.
func extract(t *testing.T, archive io.Reader, dir string, without ...string) {
	t.Helper()
	for files := tar.NewReader(archive); ; {
		head, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		must(t, err)
		if top, _, _ := strings.Cut(head.Name, "/"); head.Typeflag != tar.TypeReg || slices.Contains(without, top) {
			continue
		}
		path := filepath.Join(dir, head.Name)
		content, err := io.ReadAll(files)
		must(t, errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600)))
	}
}
