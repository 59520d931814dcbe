//go:build slow

package release

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

var release = flag.String("release", "", "absolute path of dist/release/VERSION")

// version returns that of the release, which names its directory.
func version() string { return filepath.Base(*release) }

// stem returns the name of the release's files for this machine, without their extensions.
func stem() string { return "weir_" + strings.TrimPrefix(version(), "v") + "_linux_" + runtime.GOARCH }

// artifact returns the path of the release's file with this extension, or skips the test without a release.
func artifact(t *testing.T, extension string) string {
	t.Helper()
	if *release == "" {
		t.Skip("needs a release: make release-test")
	}
	return filepath.Join(*release, stem()+extension)
}

// need skips the test unless the programs are installed.
func need(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed", program)
		}
	}
}

// A runner prepares a command: on this machine, under another root directory or in a container.
type runner func(args ...string) *exec.Cmd

func host(t *testing.T) runner {
	return func(args ...string) *exec.Cmd { return exec.CommandContext(t.Context(), args[0], args[1:]...) }
}

// must returns the output of a command, and ends the test if the command fails.
func (r runner) must(t *testing.T, args ...string) string {
	t.Helper()
	out, err := r(args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

func contains(t *testing.T, what, got string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(got, w) {
			t.Errorf("%s is\n%s\nwant %q in it", what, got, w)
		}
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// write makes a file and its directories.
func write(t *testing.T, path, text string, mode os.FileMode) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
}

func TestChecksums(t *testing.T) {
	artifact(t, "")
	check := host(t)("sha256sum", "--check", "--strict", "SHA256SUMS")
	check.Dir = *release
	out, err := check.CombinedOutput()
	if err != nil {
		t.Fatalf("sha256sum: %v\n%s", err, out)
	}
	files, err := os.ReadDir(*release)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if file.Name() != "SHA256SUMS" {
			contains(t, "the output of sha256sum", string(out), file.Name()+": OK")
		}
	}
}

func TestArchive(t *testing.T) {
	t.Parallel()
	archive, dir := artifact(t, ".tar.gz"), t.TempDir()
	host(t).must(t, "tar", "-C", dir, "-xzf", archive)
	dir = filepath.Join(dir, stem())
	for file, want := range map[string]string{
		"LICENSE":                    "Apache License",
		"README.md":                  "# weir",
		"completions/_weir":          "#compdef weir",
		"completions/weir.bash":      "complete",
		"completions/weir.fish":      "complete",
		"systemd/cluster.yaml":       "bootstrap_expect: 3",
		"systemd/weir.service":       "ExecStart=/usr/local/bin/weir ",
		"systemd/weir.yaml":          "data_dir: /var/lib/weir",
		"systemd/weir-proxy.service": "ExecStart=/usr/local/bin/weir proxy ",
		"systemd/proxy.yaml":         "data_dir: /var/lib/weir-proxy",
		"systemd/proxy.env":          "OPTIONS=",
	} {
		contains(t, file, read(t, filepath.Join(dir, file)), want)
	}
	hasNotices(t, filepath.Join(dir, "weir"), filepath.Join(dir, "THIRD_PARTY_NOTICES"))
	tryBinary(t, "./weir", func(args ...string) *exec.Cmd {
		cmd := host(t)(args...)
		cmd.Dir, cmd.Env = dir, []string{"SSL_CERT_FILE=/dev/null", "SSL_CERT_DIR=/nonexistent"}
		return cmd
	})
}

// A release with wrong input says what to write instead, before it builds or removes anything.
func TestWrongInput(t *testing.T) {
	need(t, "bash")
	const form = "write v1.2.3, or v1.2.3-rc.1"
	for _, tt := range []struct{ version, platforms, want string }{
		{"", "", "VERSION is missing"},
		{"latest", "", form},
		{"v1.2", "", form},
		{"v1.02.3", "", form},
		{"v1.2.3 ", "", form},
		{"v1.2.3\nv1.2.4", "", form},
		{"v1.2.3-1", "", form},
		{"v1.2.3-rc-1", "", form},
		{"v1.2.3+build", "", form},
		{"v1.2.3/..", "", form},
		{"v1.2.3", "linux", "PLATFORMS has 'linux': choose from linux/amd64"},
		{"1.2.3-rc.1", "linux/amd64,plan9/386", "PLATFORMS has 'plan9/386'"},
	} {
		cmd := host(t)("bash", "../../../deploy/release/build.sh", "release")
		cmd.Env = append(os.Environ(), "VERSION="+tt.version, "PLATFORMS="+tt.platforms, "GO=false")
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), tt.want) {
			t.Errorf("VERSION=%q PLATFORMS=%q: %v, %q; want an error with %q", tt.version, tt.platforms, err, out, tt.want)
		}
	}
}
