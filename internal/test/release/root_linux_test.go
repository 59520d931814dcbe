//go:build slow

package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// A root is the root directory of a system that has only what the packages' scripts run. It has no time zones and no
// certificates. systemd cannot run in it, so its systemctl only notes its arguments in /systemctl.log.
type root string

func newRoot(t *testing.T) root {
	t.Helper()
	programs := []string{"sh", "getent", "groupadd", "useradd", "install"}
	need(t, append(programs, "ldd")...)
	r := root(t.TempDir())
	if err := os.Chmod(string(r), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, program := range programs {
		path, err := exec.LookPath(program)
		if err != nil {
			t.Fatal(err)
		}
		write(t, r.path("/bin/"+program), read(t, path), 0o755)
		for _, library := range regexp.MustCompile(`/\S+`).FindAllString(host(t).must(t, "ldd", path), -1) {
			write(t, r.path(library), read(t, library), 0o755)
		}
	}
	for path, text := range map[string]string{
		"/etc/passwd":              "root:x:0:0::/root:/bin/sh\n",
		"/etc/group":               "root:x:0:\n",
		"/dev/null":                "",
		"/run/systemd/system/.dir": "",
		"/var/lib/dpkg/status":     "",
	} {
		write(t, r.path(path), text, 0o644)
	}
	write(t, r.path("/bin/systemctl"), "#!/bin/sh\necho \"$*\" >>/systemctl.log\n", 0o755)
	if err := explained(r.as(t, nil)("/bin/sh", "-c", ":")); err != nil || os.Geteuid() != 0 {
		t.Skipf("installing a package needs root and chroot: %v", err)
	}
	return r
}

// path returns where this machine has a file of the root.
func (r root) path(inside string) string { return filepath.Join(string(r), inside) }

// as runs commands under the root, as the user if it is not nil.
func (r root) as(t *testing.T, user *syscall.Credential, env ...string) runner {
	return func(args ...string) *exec.Cmd {
		cmd := host(t)(args...)
		cmd.Dir, cmd.Env = "/", append([]string{"PATH=/usr/bin:/bin"}, env...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: string(r), Credential: user}
		return cmd
	}
}

// user returns the ids of the user weir, and gives that user the directories.
func (r root) user(t *testing.T, dirs ...string) *syscall.Credential {
	t.Helper()
	run := r.as(t, nil)
	run.must(t, append([]string{"/bin/install", "-d", "-o", "weir", "-g", "weir"}, dirs...)...)
	fields := strings.Split(run.must(t, "/bin/getent", "passwd", "weir"), ":")
	var ids [2]uint32
	for i := range ids {
		id, err := strconv.ParseUint(fields[2+i], 10, 32)
		if err != nil {
			t.Fatal(err)
		}
		ids[i] = uint32(id)
	}
	return &syscall.Credential{Uid: ids[0], Gid: ids[1]}
}

// systemctl returns the calls since it was last asked, one a line.
func (r root) systemctl(t *testing.T) string {
	t.Helper()
	calls := read(t, r.path("/systemctl.log"))
	write(t, r.path("/systemctl.log"), "", 0o644)
	return calls
}
