package process

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

const weir = "github.com/weir-io/weir/cmd/weir"

// BuildCommand returns the command that builds weir from the module of its working directory. flags are those of
// `go build`. If cp is installed it uses `go run`, which caches the linked binary, and copies that.
func BuildCommand(ctx context.Context, binary string, flags ...string) *exec.Cmd {
	args := slices.Concat([]string{"build", "-o", binary}, flags, []string{weir})
	if _, err := exec.LookPath("cp"); err == nil {
		args = slices.Concat([]string{"run", "-exec=cp -f"}, flags, []string{weir, binary})
	}
	return exec.CommandContext(ctx, "go", args...)
}

// Binaries builds weir once for each source tree. The zero value is ready, and safe for concurrent use.
type Binaries struct {
	mu    sync.Mutex
	paths map[string]string // by source tree
}

// Of returns the path of the binary of a source tree. It is named weir, and is alone in its folder.
func (b *Binaries) Of(t testing.TB, tree string) string {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if path, ok := b.paths[tree]; ok {
		return path
	}
	dir, err := os.MkdirTemp("", "weir-binary") //nolint:usetesting // later tests use it too
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "weir")
	cmd := BuildCommand(t.Context(), path)
	cmd.Dir = tree
	if _, err := Output(cmd); err != nil {
		t.Fatal(errors.Join(err, os.RemoveAll(dir)))
	}
	statSources(t, tree)
	if b.paths == nil {
		b.paths = map[string]string{}
	}
	b.paths[tree] = path
	return path
}

// statSources makes the cached result of the test depend on the binary's sources. go test records the files that a test
// looks at, but not those that its child processes read.
func statSources(t testing.TB, tree string) {
	t.Helper()
	const files = `{{if and .Module .Module.Main}}{{println .Module.GoMod}}{{println .Dir}}` +
		`{{range .GoFiles}}{{$.Dir}}/{{println .}}{{end}}{{range .EmbedFiles}}{{$.Dir}}/{{println .}}{{end}}{{end}}`
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", files, weir)
	cmd.Dir = tree
	list, err := cmd.Output()
	if err != nil {
		t.Fatalf("list the sources of weir: %v", err)
	}
	for line := range strings.Lines(string(list)) {
		_, _ = os.Stat(strings.TrimSpace(line)) // only the call matters
	}
}

// Remove deletes the binaries. TestMain calls it after the tests.
func (b *Binaries) Remove() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, path := range b.paths {
		_ = os.RemoveAll(filepath.Dir(path)) // a temporary folder
	}
	clear(b.paths)
}
