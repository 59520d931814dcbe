// Package proc runs the nodes of a chaos run as local processes on loopback, behind a
// [network.Network]. It needs no privileges.
package proc

import (
	"context"
	"net/netip"
	"os"
	"os/exec"
	"syscall"

	"github.com/weir-io/weir/internal/test/chaos/network"
	"github.com/weir-io/weir/internal/test/chaos/rig"
)

// A Driver runs processes. The zero Driver is ready for Open.
type Driver struct {
	// Network has the faults that only this driver can make. Open sets it.
	Network *network.Network

	binary string
	nodes  []*rig.Spec
}

var _ rig.Driver = (*Driver)(nil)

// Place implements [rig.Driver].
func (*Driver) Place(i int) rig.Place {
	block := byte(20 + os.Getpid()%200) // so that several runs do not meet
	bound := netip.AddrFrom4([4]byte{127, block, 1, byte(i + 1)})
	return rig.Place{Clients: bound, Peers: bound, Advertised: netip.AddrFrom4([4]byte{127, block, 2, byte(i + 1)})}
}

// Open implements [rig.Driver].
func (d *Driver) Open(_ context.Context, cfg rig.Config, nodes []*rig.Spec) (err error) {
	d.binary, d.nodes = cfg.Binary, nodes
	var ends []network.Node
	for _, n := range nodes {
		ends = append(ends, network.Node{Name: n.ID, Bound: n.Peers, Advertised: n.Advertised, TCP: []uint16{rig.PeerPort, rig.GossipPort}, UDP: []uint16{rig.GossipPort}})
	}
	d.Network, err = network.Listen(ends)
	return err
}

// Command implements [rig.Driver].
func (d *Driver) Command(node *rig.Spec) *exec.Cmd {
	cmd := exec.Command(d.binary, node.Args...)
	cmd.Env = append(os.Environ(), node.Env...)
	return cmd
}

// Signal implements [rig.Driver].
func (*Driver) Signal(_ *rig.Spec, command *os.Process, s syscall.Signal) error {
	return command.Signal(s)
}

// Cut implements [rig.Driver].
func (d *Driver) Cut(_ context.Context, links []rig.Link) error {
	for _, l := range links {
		d.Network.Cut(l.From.ID, l.To.ID, true)
	}
	return nil
}

// Unplug implements [rig.Driver].
func (d *Driver) Unplug(_ context.Context, node *rig.Spec) error {
	for _, other := range d.nodes {
		d.Network.Cut(node.ID, other.ID, true)
		d.Network.Cut(other.ID, node.ID, true)
	}
	return nil
}

// Mend implements [rig.Driver].
func (d *Driver) Mend(context.Context) error {
	d.Network.Mend()
	return nil
}

// Close implements [rig.Driver].
func (d *Driver) Close() error {
	if d.Network == nil {
		return nil
	}
	return d.Network.Close()
}
