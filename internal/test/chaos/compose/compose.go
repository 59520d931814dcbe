// Package compose runs the nodes of a chaos run as the containers of a Docker Compose project.
//
// The image is built from the repository's Dockerfile, so the working directory must be the repository's
// root. The project has two networks without a way out: peers and clients. Faults touch only the first.
// Links are cut by nftables on its bridge, which needs root; the rules are in a table of their own and
// name the addresses of the project's containers only. Close removes the table, the project and the image.
package compose

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/weir-io/weir/internal/test/chaos/rig"
)

// engineTime bounds the commands that have no caller's deadline.
const engineTime = time.Minute

// A Driver runs containers. The zero Driver is ready for Open.
type Driver struct {
	compose   []string // the command, with project and file; nil until the image is built
	started   []*rig.Spec
	unplugged []*rig.Spec
	filtered  bool // the table of nftables exists
}

var _ rig.Driver = (*Driver)(nil)

// project returns the name of the project, of its image and of its table. It differs between runs that
// happen at the same time, as their networks do.
func project() string { return "weirchaos" + strconv.Itoa(os.Getpid()) }

func container(node *rig.Spec) string { return project() + "_" + node.ID }

// Place implements [rig.Driver].
func (*Driver) Place(i int) rig.Place {
	block := byte(os.Getpid())
	peers := netip.AddrFrom4([4]byte{10, 31, block, byte(11 + i)})
	return rig.Place{Clients: netip.AddrFrom4([4]byte{10, 31, block, byte(141 + i)}), Peers: peers, Advertised: peers}
}

// Open implements [rig.Driver]. It builds the image and creates the containers of the founders.
func (d *Driver) Open(ctx context.Context, cfg rig.Config, nodes []*rig.Spec) error {
	if err := run(ctx, "docker", "version"); err != nil {
		return fmt.Errorf("the compose driver needs a Docker engine on this machine: %w", err)
	}
	file := filepath.Join(cfg.Dir, "compose.yaml")
	if err := writeProject(file, cfg.Dir, nodes); err != nil {
		return err
	}
	if err := buildImage(ctx, cfg); err != nil {
		return err
	}
	d.compose = []string{"docker", "compose"}
	if _, err := exec.LookPath("docker-compose"); err == nil {
		d.compose = []string{"docker-compose"}
	}
	d.compose = append(d.compose, "--project-name", project(), "--file", file)
	up := []string{"up", "--no-start"}
	for _, n := range nodes {
		if n.Later {
			up = append(up, "--scale", n.ID+"=0")
		}
	}
	return run(ctx, append(d.compose, up...)...)
}

// Command implements [rig.Driver]. The first start of a node scales its service to 1, which connects the
// container to its networks. Later ones start that container again.
func (d *Driver) Command(node *rig.Spec) *exec.Cmd {
	if slices.Contains(d.started, node) {
		return exec.Command("docker", "start", "--attach", container(node))
	}
	d.started = append(d.started, node)
	up := append(d.compose, "up", "--no-log-prefix", "--exit-code-from", node.ID, "--scale", node.ID+"=1", node.ID)
	return exec.Command(up[0], up[1:]...)
}

// Signal implements [rig.Driver]. A container is paused by freezing it.
func (*Driver) Signal(node *rig.Spec, _ *os.Process, s syscall.Signal) error {
	ctx, cancel := context.WithTimeout(context.Background(), engineTime)
	defer cancel()
	switch s {
	case syscall.SIGSTOP:
		return run(ctx, "docker", "pause", container(node))
	case syscall.SIGCONT:
		return run(ctx, "docker", "unpause", container(node))
	}
	return run(ctx, "docker", "kill", "--signal", strconv.Itoa(int(s)), container(node))
}

// Cut implements [rig.Driver]. All links are cut in one transaction.
func (d *Driver) Cut(ctx context.Context, links []rig.Link) error {
	if err := run(ctx, "nft", rules(project(), links)); err != nil {
		return fmt.Errorf("cutting links between containers needs nftables and root; the proc driver needs neither: %w", err)
	}
	d.filtered = true
	return nil
}

// rules returns the commands of nftables that drop the packets of some links.
func rules(table string, links []rig.Link) string {
	commands := []string{"add table bridge " + table, "add chain bridge " + table + " cut { type filter hook forward priority 0; }"}
	for _, l := range links {
		commands = append(commands, fmt.Sprintf("add rule bridge %s cut ip saddr %v ip daddr %v drop", table, l.From.Peers, l.To.Peers))
	}
	return strings.Join(commands, "; ")
}

// Unplug implements [rig.Driver].
func (d *Driver) Unplug(ctx context.Context, node *rig.Spec) error {
	d.unplugged = append(d.unplugged, node)
	return run(ctx, "docker", "network", "disconnect", project()+"_peers", container(node))
}

// Mend implements [rig.Driver].
func (d *Driver) Mend(ctx context.Context) error {
	var errs []error
	if d.filtered {
		err := run(ctx, "nft", "delete", "table", "bridge", project())
		d.filtered, errs = err != nil, append(errs, err)
	}
	for _, n := range d.unplugged {
		errs = append(errs, run(ctx, "docker", "network", "connect", "--ip", n.Peers.String(), project()+"_peers", container(n)))
	}
	d.unplugged = nil
	return errors.Join(errs...)
}

// Close implements [rig.Driver].
func (d *Driver) Close() error {
	if d.compose == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), engineTime)
	defer cancel()
	d.unplugged = nil
	return errors.Join(d.Mend(ctx), run(ctx, append(d.compose, "down", "--volumes", "--timeout", "1")...), run(ctx, "docker", "image", "rm", project()))
}

// run runs a command. Its error has what the command printed.
func run(ctx context.Context, command ...string) error {
	if out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(command, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}
