package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/test/bubble"
)

// A result is what a command line came to.
type result struct {
	code     int
	out, err string
}

// weir runs a command line to its end.
func weir(t *testing.T, args ...string) result {
	t.Helper()
	return weirIn(t.Context(), "", args...)
}

// weirIn runs a command line with text on its standard input.
func weirIn(ctx context.Context, stdin string, args ...string) result {
	var out, err bytes.Buffer
	code := Run(ctx, nil, args, strings.NewReader(stdin), &out, &err)
	return result{code, out.String(), err.String()}
}

// want fails the test unless a command ended with a code and said something.
func (r result) want(t *testing.T, code int, words ...string) result {
	t.Helper()
	if r.code != code {
		t.Errorf("exit code %d, want %d\n%s%s", r.code, code, r.out, r.err)
	}
	for _, w := range words {
		if !strings.Contains(r.out+r.err, w) {
			t.Errorf("output lacks %q:\n%s%s", w, r.out, r.err)
		}
	}
	return r
}

// decode reads the JSON that a command printed.
func decode[T any](t *testing.T, r result) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.out), &v); err != nil {
		t.Fatalf("output is not JSON: %v\n%s%s", err, r.out, r.err)
	}
	return v
}

// file writes a file into a folder of the test.
// The exit codes, in short.
const (
	exitOK     = console.ExitOK
	exitError  = console.ExitError
	exitUsage  = console.ExitUsage
	exitDenied = console.ExitDenied
)

func file(t testing.TB, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestUsageErrors(t *testing.T) { bubble.Run(t, testUsageErrors) }

func testUsageErrors(t *testing.T) {
	for _, tt := range []struct {
		args []string
		want string // in the message
	}{
		{[]string{"chek"}, "weir --help"},
		{[]string{"check"}, "weir check --help"},
		{[]string{"check", "demo", "user"}, "key=value"},
		{[]string{"check", "demo", "=x"}, "key=value"},
		{[]string{"check", "demo", "--hits", "0"}, "--peek"},
		{[]string{"check", "demo", "--hits", "-1"}, "--hits"},
		{[]string{"check", "demo", "-o", "xml"}, "text"},
		{[]string{"policy", "apply", "-"}, "--yes"},
		{[]string{"serve", "--log-level", "loud"}, "--log-level"},
		{[]string{"serve", "--log-format", "prose"}, "--log-format"},
		{[]string{"serve", "--bucket-memory", "plenty"}, "1.5GiB"},
		{[]string{"serve", "--voters", "2"}, "--voters"},
		{[]string{"serve", "--grpc-addr", "0.0.0.0:0"}, "--insecure"},
		{[]string{"serve", "--bootstrap-expect", "3", "--join", "127.0.0.1:1"}, "--data-dir"},
		{[]string{"serve", "--join", "nowhere"}, "--join"},
		{[]string{"simulate"}, "-f"},
		{[]string{"simulate", "-f", "-", "-"}, "standard input"},
		{[]string{"replay"}, "--generate"},
		{[]string{"replay", "x.log", "--generate", "5"}, "not both"},
		{[]string{"replay", "--generate", "-5"}, "--generate"},
		{[]string{"replay", "--in-flight", "0", "x.log"}, "--in-flight"},
		{[]string{"bench", "--mode", "fast"}, "--mode"},
		{[]string{"bench", "--mode", "batch", "--batch", "10001"}, "10,000"},
		{[]string{"bench", "--keys", "0"}, "--keys"},
		{[]string{"bench", "--nodes", "3", "--addr", "127.0.0.1:1"}, "--nodes"},
		{[]string{"demo", "--concurrency", "0"}, "--concurrency"},
	} {
		weir(t, tt.args...).want(t, exitUsage, "weir: ", tt.want)
	}
}

func TestVersion(t *testing.T) {
	weir(t, "version").want(t, exitOK, "weir ", "go1.")
	v := decode[map[string]any](t, weir(t, "version", "-o", "json"))
	if v["version"] == "" || v["go"] == "" || v["platform"] == "" {
		t.Errorf("%v lacks version, go or platform", v)
	}
}

// splitArgs splits a command line at its spaces, except those in the path of the folder for temporary files.
func splitArgs(line string) []string {
	const placeholder = "\x00"
	temporary := filepath.Clean(cmp.Or(os.Getenv("GOTMPDIR"), os.TempDir())) // where t.TempDir makes its folders
	args := strings.Fields(strings.ReplaceAll(line, temporary, placeholder))
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], placeholder, temporary)
	}
	return args
}
