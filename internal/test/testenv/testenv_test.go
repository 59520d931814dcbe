package testenv

import (
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

var reportFile = flag.String("report", "", "the file to which TestChild writes what it sees")

// TestChild writes its environment and the numbers that it draws.
func TestChild(t *testing.T) {
	if *reportFile == "" {
		t.Skip("other tests run it as a process")
	}
	seen := map[string]string{"Rand": fmt.Sprint(Rand(t).Uint64())}
	rapid.Check(t, func(t *rapid.T) { seen["rapid"] += fmt.Sprint(rapid.Byte().Draw(t, "byte")) })
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		seen[name] = value
	}
	text, err := json.Marshal(seen)
	must(t, err)
	must(t, os.WriteFile(*reportFile, text, 0o600))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// seenWith returns what a test sees whose user has some variables.
func seenWith(t *testing.T, variables ...string) (seen map[string]string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "report")
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestChild$", "-report="+file)
	isSeed := func(entry string) bool { return strings.HasPrefix(entry, seedVariable+"=") }
	child.Env = slices.Concat(slices.DeleteFunc(os.Environ(), isSeed), []string{isolatedVariable + "="}, variables)
	child.Stdout, child.Stderr = t.Output(), t.Output()
	must(t, child.Run())
	text, err := os.ReadFile(file)
	must(t, err)
	must(t, json.Unmarshal(text, &seen))
	return seen
}

func TestSettingsGoAndCachesStay(t *testing.T) {
	home := os.Getenv("HOME") + ".user"
	seen := seenWith(t, "HOME="+home, "GOENV=off", "GOPATH=", "WEIR_ADDR=127.0.0.1:1", "OTEL_SERVICE_NAME=shop", "OTHER=kept")
	for name, want := range map[string]string{
		"WEIR_ADDR": "", "OTEL_SERVICE_NAME": "", "OTHER": "kept", "HOME": os.Getenv("HOME"), "GOPATH": filepath.Join(home, "go"),
	} {
		if seen[name] != want {
			t.Errorf("%s = %q, want %q", name, seen[name], want)
		}
	}
}

func TestChildrenKeepTheirVariables(t *testing.T) {
	if got := seenWith(t, isolatedVariable+"=1", "WEIR_ZONE=a")["WEIR_ZONE"]; got != "a" {
		t.Errorf("WEIR_ZONE = %q, want a", got)
	}
}

func TestSeeds(t *testing.T) {
	for _, tt := range []struct {
		first, second string
		same          bool
	}{
		{"", "RAPID_SEED=1", true},
		{"", "RAPID_SEED=7", false},
		{"RAPID_SEED=7", "RAPID_SEED=7", true},
		{"RAPID_SEED=0", "RAPID_SEED=0", false},
	} {
		first, second := seenWith(t, tt.first), seenWith(t, tt.second)
		for _, source := range []string{"Rand", "rapid"} {
			if same := first[source] == second[source]; same != tt.same {
				t.Errorf("%s draws the same with %q and %q: %t, want %t", source, tt.first, tt.second, same, tt.same)
			}
		}
	}
}

func TestSocketDirWithALongTMPDIR(t *testing.T) {
	long := filepath.Join(t.TempDir(), strings.Repeat("x", 110))
	must(t, os.Mkdir(long, 0o700))
	t.Setenv("TMPDIR", long)
	l, err := net.Listen("unix", filepath.Join(SocketDir(t), "socket"))
	must(t, err)
	must(t, l.Close())
}
