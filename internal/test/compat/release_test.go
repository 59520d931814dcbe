package compat

import (
	"archive/tar"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// scratch holds the trees and binaries that all tests share.
var scratch string

func TestMain(m *testing.M) {
	var err error
	if scratch, err = os.MkdirTemp("", "weir-compat"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	_ = os.RemoveAll(scratch) // a temporary folder
	os.Exit(code)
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

// A release is a commit of releases.txt, or thisTree.
type release string

const thisTree release = "this-tree"

// root is the folder of this tree.
const root = "../../.."

// forReleases runs a subtest for each release whose line has a word; "" stands for all.
func forReleases(t *testing.T, word string, test func(t *testing.T, r release)) {
	t.Helper()
	text, err := os.ReadFile("releases.txt")
	must(t, err)
	found := false
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); len(words) > 0 && (word == "" || slices.Contains(words, word)) {
			found = true
			t.Run(words[0], func(t *testing.T) { test(t, release(words[0])) })
		}
	}
	if !found {
		t.Fatalf("releases.txt has no release with %q", word)
	}
}

// testdata returns the path of a file that was recorded of the release.
func (r release) testdata(name string) string { return filepath.Join("testdata", string(r), name) }

// making is held while a tree or a binary is made.
var making sync.Mutex

// tree returns the folder with the source of the release. It skips the test if the history lacks that.
func (r release) tree(t *testing.T) string {
	t.Helper()
	if r == thisTree {
		return root
	}
	slowBuild(t, "release "+string(r))
	making.Lock()
	defer making.Unlock()
	dir := filepath.Join(scratch, string(r))
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	if _, err := command(t, root, "git", "cat-file", "-e", string(r)+"^{commit}"); err != nil {
		t.Skipf("release %s is built from the history, which this copy lacks: use a full clone, or git fetch --unshallow (%v)", r, err)
	}
	extract(t, strings.NewReader(run(t, root, "git", "archive", string(r))), dir)
	return dir
}

// binary returns the path of the release's weir, which is built once.
func (r release) binary(t *testing.T) string {
	t.Helper()
	tree := r.tree(t)
	making.Lock()
	defer making.Unlock()
	path := filepath.Join(scratch, "weir-"+string(r))
	if _, err := os.Stat(path); err != nil {
		run(t, tree, "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", path, "./cmd/weir")
	}
	return path
}

// command runs a program in a folder and returns its standard output. The error has its standard error.
func command(t *testing.T, dir, program string, args ...string) (string, error) {
	var out, diagnostics bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &diagnostics
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s %s: %w: %s", filepath.Base(program), strings.Join(args, " "), err, &diagnostics)
	}
	return out.String(), nil
}

// run is command for a program that must succeed.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	out, err := command(t, dir, program, args...)
	if err != nil {
		t.Fatalf("%v%s", err, out)
	}
	return out
}

// extract writes the regular files of a tar archive to a folder.
func extract(t *testing.T, archive io.Reader, dir string) {
	t.Helper()
	for files := tar.NewReader(archive); ; {
		head, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if must(t, err); head.Typeflag != tar.TypeReg {
			continue
		}
		path := filepath.Join(dir, head.Name)
		content, err := io.ReadAll(files)
		must(t, errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600)))
	}
}
