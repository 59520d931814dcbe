// Package nodeinfo holds what a node tells the others about itself through gossip, and how
// that is encoded.
//
// Gossip is not authoritative: nothing in an [Info] routes a check or counts as a vote. The package
// is pure: it does no I/O and reads no clock.
package nodeinfo

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/base/varint"
	"github.com/weir-io/weir/ring"
)

// An Info is what one process of a node tells about itself.
type Info struct {
	ring.Member        // State is not told
	Durable     bool   // keeps a data directory, so it may vote
	Fresh       bool   // holds no state of any log
	Expect      int    // number of nodes it wants to found a cluster with
	ClusterID   string // empty before it is in a cluster
	Founders    uint64 // hash of the list of founders it proposes or has promised; 0 = none
	Round       uint32 // how often it has withdrawn a list it proposed
	Resigned    bool   // it knows no leader, and its log gives it no vote
	// Awaits is the name of the cluster that a node without one waits for. Such a node founds no other.
	Awaits string
	// Missing has digests of the gossip addresses of its cluster's silent members. Encode cuts off what does not fit.
	Missing string
	// Stateless is set for a node that keeps nothing on disk. It forms clusters only with other such nodes.
	Stateless bool
	// HasLeader is set if a stateless node knows a leader.
	HasLeader bool
}

// The name of a node in gossip is its id and boot; the rest travels as memberlist's
// metadata.
const (
	MaxBytes      = 512 // memberlist panics if there are more
	maxNodeID     = 64
	maxClusterID  = 64
	layout        = 1 // later versions append fields; an incompatible one gets another number
	flagDurable   = 1 << 0
	flagFresh     = 1 << 1
	flagGRPCHost  = 1 << 2 // the host of GRPCAddr is not PeerAddr's and is spelled out
	flagHTTPHost  = 1 << 3
	flagResigned  = 1 << 4
	flagAwaits    = 1 << 5
	flagMissing   = 1 << 6
	flagHasLeader = 1 << 7
	nameSeparator = "#"
)

// statelessLayout has the same fields as layout. Releases without stateless nodes cannot decode it, and so ignore them.
const statelessLayout = 2

var errMalformed = errors.New("malformed gossip metadata")

// Process returns which process of which node an Info is of.
func (n *Info) Process() event.Process { return event.Process{ID: n.ID, Boot: n.Boot} }

// Name returns the name of a process in gossip: id#boot.
func Name(p event.Process) string {
	return p.ID + nameSeparator + strconv.FormatUint(uint64(p.Boot), 10)
}

// ParseName reads what Name returned.
func ParseName(name string) (p event.Process, err error) {
	id, number, ok := strings.Cut(name, nameSeparator)
	if !ok || id == "" || len(id) > maxNodeID {
		return p, fmt.Errorf("gossip name %.80q is not id#boot", name)
	}
	boot, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return p, fmt.Errorf("gossip name %.80q: boot: %w", name, err)
	}
	return event.Process{ID: id, Boot: ring.Boot(boot)}, nil
}

// Validate returns why a node cannot take part in gossip as n: its id is malformed, or its
// zone and addresses leave no room for a cluster id that it gets later.
func Validate(n *Info) error {
	if _, err := ParseName(Name(n.Process())); err != nil {
		return err
	}
	b, err := Encode(n)
	if err != nil {
		return err
	}
	const most = MaxBytes - maxClusterID - 16 // numbers may grow too
	if size := len(b) - len(n.ClusterID) - len(n.Awaits); size > most {
		return fmt.Errorf("zone and addresses of the node take %d bytes of gossip, at most %d fit: give shorter ones", size, most)
	}
	return nil
}

// Encode returns all of n but its id and boot, in at most [MaxBytes]. Hosts that repeat are
// written once, since three full ones might not fit.
func Encode(n *Info) ([]byte, error) {
	if len(n.ClusterID) > maxClusterID {
		return nil, fmt.Errorf("a cluster id has at most %d bytes, not %d", maxClusterID, len(n.ClusterID))
	}
	peerHost, peerPort := splitAddr(n.PeerAddr)
	grpcHost, grpcPort := splitAddr(n.GRPCAddr)
	httpHost, httpPort := splitAddr(n.HTTPAddr)
	var flags byte
	set := func(flag byte, on bool) {
		if on {
			flags |= flag
		}
	}
	set(flagDurable, n.Durable)
	set(flagFresh, n.Fresh)
	set(flagResigned, n.Resigned)
	set(flagAwaits, n.Awaits != "")
	set(flagGRPCHost, grpcHost != peerHost)
	set(flagHTTPHost, httpHost != peerHost)
	set(flagHasLeader, n.HasLeader)
	b := []byte{layout, flags}
	if n.Stateless {
		b[0] = statelessLayout
	}
	b = binary.AppendUvarint(b, uint64(max(n.Expect, 0)))
	b = binary.BigEndian.AppendUint64(b, n.Founders)
	b = binary.AppendUvarint(b, uint64(n.Round))
	b = varint.AppendText(b, n.ClusterID)
	b = varint.AppendText(b, n.Zone)
	b = varint.AppendText(b, peerHost)
	b = varint.AppendText(b, peerPort)
	b = varint.AppendText(b, grpcPort)
	b = varint.AppendText(b, httpPort)
	if flags&flagGRPCHost != 0 {
		b = varint.AppendText(b, grpcHost)
	}
	if flags&flagHTTPHost != 0 {
		b = varint.AppendText(b, httpHost)
	}
	if n.Awaits != "" {
		b = varint.AppendText(b, n.Awaits)
	}
	if room := MaxBytes - len(b) - 2; n.Missing != "" && room > 0 { // its length takes up to 2 bytes
		b[1] |= flagMissing
		b = varint.AppendText(b, n.Missing[:min(len(n.Missing), room)])
	}
	if len(b) > MaxBytes {
		return nil, fmt.Errorf("zone %q and addresses %q, %q, %q take %d bytes of gossip, at most %d fit: give shorter ones", n.Zone, n.PeerAddr, n.GRPCAddr, n.HTTPAddr, len(b), MaxBytes)
	}
	return b, nil
}

// Decode reads what Encode returned, here or in a later version.
func Decode(b []byte) (Info, error) {
	var n Info
	if len(b) > MaxBytes || len(b) < 2 || (b[0] != layout && b[0] != statelessLayout) {
		return Info{}, errMalformed
	}
	flags := b[1]
	n.Durable, n.Fresh, n.Resigned = flags&flagDurable != 0, flags&flagFresh != 0, flags&flagResigned != 0
	n.Stateless, n.HasLeader = b[0] == statelessLayout, flags&flagHasLeader != 0
	r := varint.Reader{Rest: b[2:]}
	text := func() string { return string(r.Next(r.Number())) }
	expect := r.Number()
	if founders := r.Next(8); !r.Bad {
		n.Founders = binary.BigEndian.Uint64(founders)
	}
	round := r.Number()
	n.ClusterID = text()
	n.Zone = text()
	peerHost, peerPort, grpcPort, httpPort := text(), text(), text(), text()
	grpcHost, httpHost := peerHost, peerHost
	if flags&flagGRPCHost != 0 {
		grpcHost = text()
	}
	if flags&flagHTTPHost != 0 {
		httpHost = text()
	}
	if flags&flagAwaits != 0 {
		n.Awaits = text()
	}
	if flags&flagMissing != 0 {
		n.Missing = text()
	}
	if r.Bad || expect > 1<<20 || round > 1<<32-1 || max(len(n.ClusterID), len(n.Awaits)) > maxClusterID {
		return Info{}, errMalformed
	}
	n.Expect, n.Round = int(expect), uint32(round)
	n.PeerAddr, n.GRPCAddr, n.HTTPAddr = joinAddr(peerHost, peerPort), joinAddr(grpcHost, grpcPort), joinAddr(httpHost, httpPort)
	return n, nil
}

// splitAddr splits host:port, with brackets around a host that has colons. Other text is
// returned whole as the host.
func splitAddr(addr string) (host, port string) {
	host, port, found := strings.CutLast(addr, ":")
	if !found {
		return addr, ""
	}
	if n := len(host); n >= 2 && host[0] == '[' && host[n-1] == ']' {
		host = host[1 : n-1]
	}
	if port == "" || joinAddr(host, port) != addr {
		return addr, ""
	}
	return host, port
}

func joinAddr(host, port string) string {
	switch {
	case port == "":
		return host
	case strings.Contains(host, ":"):
		return "[" + host + "]:" + port
	}
	return host + ":" + port
}
