//go:build slow

package release

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/process"
)

const (
	installed = "/usr/bin/weir"
	unit      = "/usr/lib/systemd/system/weir.service"
	settings  = "/etc/weir/weir.yaml"
)

// packageVersion returns the release's version as packages have it. The tilde sorts a pre-release before its release.
func packageVersion() string {
	return strings.Replace(strings.TrimPrefix(version(), "v"), "-", "~", 1) + "-1"
}

func TestDeb(t *testing.T) {
	t.Parallel()
	file := artifact(t, ".deb")
	need(t, "dpkg", "dpkg-deb")
	contains(t, "the package", host(t).must(t, "dpkg-deb", "--info", file, "control", "conffiles"),
		"Version: "+packageVersion()+"\n", settings, "/etc/needrestart/conf.d/weir.conf")
	r := newRoot(t)
	dpkg := []string{"dpkg", "--root", string(r), "--log", r.path("/dpkg.log"), "--force-depends"}
	tryPackage(t, r, "/usr/share/zsh/vendor-completions/_weir", manager{
		install: slices.Concat(dpkg, []string{"--install", file}),
		remove:  slices.Concat(dpkg, []string{"--purge", "weir"}),
	})
}

func TestRPM(t *testing.T) {
	t.Parallel()
	file := artifact(t, ".rpm")
	need(t, "rpm")
	r := newRoot(t)
	rpm := []string{"rpm", "--root", string(r), "--dbpath", "/var/lib/rpm", "--noplugins"}
	const format = `%{VERSION}-%{RELEASE} [%{FILENAMES}:%{FILEFLAGS:fflags} ]`
	contains(t, "the package", host(t).must(t, slices.Concat(rpm, []string{"-qp", "--qf", format, file})...),
		packageVersion()+" ", settings+":cn ") // a config file, not to be replaced
	tryPackage(t, r, "/usr/share/zsh/site-functions/_weir", manager{
		install: slices.Concat(rpm, []string{"--upgrade", "--replacepkgs", "--nodeps", file}),
		remove:  slices.Concat(rpm, []string{"--erase", "--nodeps", "weir"}),
	})
}

// A manager has the commands that install or upgrade a package, and that remove all of it.
type manager struct{ install, remove []string }

// tryPackage installs a package, uses it, upgrades it to itself, removes it and installs it again.
func tryPackage(t *testing.T, r root, zshCompletion string, m manager) {
	run := host(t)
	install := func() {
		run.must(t, m.install...)
		if got, want := r.systemctl(t), "daemon-reload\nis-active --quiet weir.service\n"; !strings.Contains(got, want) ||
			regexp.MustCompile(`start|stop|able`).MatchString(got) {
			t.Errorf("the installation calls systemctl with\n%swant it to reload units, and to start and stop nothing", got)
		}
	}
	install()
	for _, file := range []string{
		zshCompletion, "/usr/share/bash-completion/completions/weir", "/usr/share/fish/vendor_completions.d/weir.fish",
	} {
		contains(t, file, read(t, r.path(file)), "COMP_LINE")
	}
	user := r.user(t, "/tmp", "/var/lib/weir") // systemd makes these for the unit
	if info, err := os.Stat(r.path("/etc/weir/keys")); err != nil {
		t.Error(err)
	} else if owner := info.Sys().(*syscall.Stat_t).Uid; owner != user.Uid || info.Mode().Perm() != 0o700 {
		t.Errorf("/etc/weir/keys has owner %d and mode %v, want %d and 0700", owner, info.Mode(), user.Uid)
	}
	t.Run("unit", func(t *testing.T) {
		need(t, "systemd-analyze")
		write(t, r.path("/usr/lib/systemd/system/sysinit.target"), "[Unit]\n", 0o644)
		if out := run.must(t, "systemd-analyze", "verify", "--man=no", "--root", string(r), "weir.service", "weir-proxy.service"); out != "" {
			t.Errorf("systemd-analyze verify says:\n%s", out)
		}
	})
	tryBinary(t, installed, r.as(t, user))

	withNode(t, r, user, func(weir runner) {
		contains(t, "weir cluster members", weir.must(t, installed, "cluster", "members"), version())
		write(t, r.path("/etc/weir/policies/shop.yaml"), zoned, 0o644)
		weir.must(t, installed, "policy", "apply", "/etc/weir/policies/shop.yaml", "--yes")
		weir.must(t, installed, "check", "shop", "user=ann")
	})

	edited := read(t, r.path(settings)) + "bucket_memory: 64MiB\n"
	write(t, r.path(settings), edited, 0o644)
	install()
	if got := read(t, r.path(settings)); got != edited {
		t.Errorf("after an upgrade the settings are\n%s\nwant\n%s", got, edited)
	}

	run.must(t, m.remove...)
	contains(t, "what the removal asks of systemctl", r.systemctl(t), "disable --now weir.service", "disable --now weir-proxy.service")
	if _, err := os.Stat(r.path(installed)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s is left after the removal, or the error is wrong: %v", installed, err)
	}

	install()
	withNode(t, r, user, func(weir runner) {
		out, _ := weir(installed, "check", "shop", "user=ann").CombinedOutput() // a denial exits 3
		contains(t, "the second check of the day", string(out), "denied")
	})
}

// withNode runs the command of the installed unit, on free ports, while use talks to the node.
func withNode(t *testing.T, r root, user *syscall.Credential, use func(weir runner)) {
	t.Helper()
	grpc := freeaddr.Free(t)
	run := r.as(t, user, "WEIR_ADDR="+grpc, "WEIR_GRPC_ADDR="+grpc, "WEIR_HTTP_ADDR="+freeaddr.Free(t),
		"WEIR_PEER_ADDR="+freeaddr.Free(t), "WEIR_GOSSIP_ADDR="+freeaddr.Free(t))
	_, command, _ := strings.Cut(read(t, r.path(unit)), "\nExecStart=")
	command, _, _ = strings.Cut(command, "\n")
	node := process.Launch(t, run(strings.Fields(command)...))
	node.Await(t, "the node to be ready", func() error { return explained(run(installed, "healthcheck")) })
	use(run)
	if err := errors.Join(node.Signal(syscall.SIGTERM), node.Wait()); err != nil {
		t.Errorf("%s: %v", command, err)
	}
}
