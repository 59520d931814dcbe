package repo

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/process"
)

// A layout says which addresses the hosts of a network have.
type layout struct {
	name string
	// prefix is followed by the number of a host to give its address, and by bits to give its network.
	prefix, bits string
	// isolated is an address on another interface, which comes first and leads to no other host. It may be empty.
	isolated string
}

var (
	ipv4    = layout{name: "IPv4", prefix: "10.0.0.", bits: "/24"}
	layouts = []layout{
		ipv4,
		{name: "IPv6 only", prefix: "fd00::", bits: "/64 nodad"},
		{name: "two interfaces", prefix: "10.0.0.", bits: "/24", isolated: "172.17.0.1/16"},
	}
)

// adapt puts the layout's addresses in the place of 10.0.0.1 to 10.0.0.3, which the docs use.
func (l layout) adapt(text string) string {
	for i := 1; i <= 3; i++ {
		printed, actual := fmt.Sprint(ipv4.prefix, i), fmt.Sprint(l.prefix, i)
		if strings.Contains(actual, ":") {
			for _, port := range []string{":7071", ":7946"} {
				text = strings.ReplaceAll(text, printed+port, "["+actual+"]"+port)
			}
		}
		text = strings.ReplaceAll(text, printed, actual)
	}
	return text
}

// A host is a set of Linux namespaces with its own ports, processes and host name. It has an empty working directory, and
// empty folders /etc and /var/lib. Its traffic reaches only the other hosts of its network.
type host struct {
	t               *testing.T
	name, addr, dir string
	// pid is the process that holds the namespaces. All others in them end with it.
	pid int
	// env has further variables for its commands.
	env []string
}

// newHost returns a host that has only loopback.
func newHost(t *testing.T, name string) *host {
	t.Helper()
	h := &host{t: t, name: name, dir: t.TempDir(), env: []string{"PATH=" + filepath.Dir(build(t)) + ":" + os.Getenv("PATH")}}
	h.env = append(h.env, "XDG_STATE_HOME=/var/lib/state") // each host has its own /var/lib
	if os.Getuid() != 0 {
		t.Skip("hosts in namespaces need root")
	}
	unshare := []string{"--net", "--mount", "--uts", "--pid", "--fork", "--kill-child"}
	for _, probe := range []*exec.Cmd{
		exec.Command("unshare", append(unshare, "ip", "link", "add", "probe", "type", "bridge")...),
		exec.Command("nsenter", "--version"), exec.Command("curl", "--version"), exec.Command("openssl", "version"),
	} {
		if _, err := process.Output(probe); err != nil && os.Getenv("CI") != "true" {
			t.Skip(err)
		}
	}
	ready := filepath.Join(h.dir, "ready")
	cmd := exec.Command("unshare", append(unshare, "bash", "-ec", `
		ip link set lo up
		echo "$0" > /proc/sys/kernel/hostname
		mount -t tmpfs tmpfs /var/lib
		mount -t tmpfs tmpfs /etc
		echo '127.0.0.1 localhost' > /etc/hosts
		: > "$1"
		while true; do sleep 3600; done`, name, ready)...)
	process.Launch(t, cmd).Await(t, "the host "+name, func() error {
		_, err := os.Stat(ready)
		return err
	})
	h.pid = cmd.Process.Pid
	return h
}

// newNetwork returns hosts that are connected by a bridge, and know each other's names. Their addresses end in 1, 2 and so on.
func newNetwork(t *testing.T, l layout, names ...string) (hosts []*host) {
	t.Helper()
	bridge := newHost(t, "bridge")
	bridge.run("ip link add br0 type bridge mcast_snooping 0; ip link set br0 up")
	for i, name := range names {
		h := newHost(t, name)
		h.addr = fmt.Sprint(l.prefix, i+1)
		if l.isolated != "" {
			h.run("ip link add docker0 type bridge; ip address add " + l.isolated + " dev docker0; ip link set docker0 up")
		}
		h.run(fmt.Sprintf("ip link add eth0 type veth peer name to-%s netns /proc/%d/ns/net", name, bridge.pid))
		h.run("ip address add " + h.addr + l.bits + " dev eth0; ip link set eth0 up")
		bridge.run("ip link set to-" + name + " master br0 up")
		hosts = append(hosts, h)
	}
	for _, h := range hosts {
		for _, other := range hosts {
			h.run(fmt.Sprintf("echo %s %s >> /etc/hosts", other.addr, other.name))
		}
	}
	return hosts
}

// command returns a shell script that runs on the host, and stops at its first error.
func (h *host) command(script string) *exec.Cmd {
	ns := fmt.Sprintf("/proc/%d/ns/", h.pid)
	cmd := exec.Command("nsenter", "--net="+ns+"net", "--mount="+ns+"mnt", "--uts="+ns+"uts", "--pid="+ns+"pid_for_children",
		"bash", "-ec", "cd \"$0\"\n"+script, h.dir)
	cmd.Env = append(os.Environ(), h.env...)
	return cmd
}

// try runs a script to its end, and returns its standard output.
func (h *host) try(script string) (string, error) { return process.Output(h.command(script)) }

// run is try for a script that must succeed.
func (h *host) run(script string) string {
	h.t.Helper()
	out, err := h.try(script)
	if err != nil {
		h.t.Fatalf("on %s: %v", h.name, err)
	}
	return out
}

// launch starts a script, and does not wait for it.
func (h *host) launch(script string) *process.Process { return process.Launch(h.t, h.command(script)) }

// await repeats a script until it succeeds. It ends the test if p ends first.
func (h *host) await(p *process.Process, script string) {
	h.t.Helper()
	p.Await(h.t, script+" on "+h.name, func() error {
		_, err := h.try(script)
		return err
	})
}

// write creates a file on the host, with its folders.
func (h *host) write(path, text string) {
	h.t.Helper()
	h.run(fmt.Sprintf("mkdir -p %s\ncat > %s <<'END'\n%s\nEND", filepath.Dir(path), path, text))
}
