// Package rig runs a cluster of the real binary for a chaos run: it starts, kills, pauses and restarts
// nodes, sets their clocks, and reads their traces and metrics.
//
// A [Driver] decides what a node runs in and how links are cut. Package proc has one for local
// processes, and package compose one for containers.
//
// A [Cluster] is for one goroutine, except where a method says otherwise. Close ends every process that it
// started.
package rig

import (
	"context"
	"net/netip"
	"os"
	"os/exec"
	"syscall"
)

// The ports of every node. Nodes differ by their addresses.
const (
	grpcPort   = 7070
	PeerPort   = 7071
	httpPort   = 7072
	GossipPort = 7946
)

// A Place is the addresses of a node.
type Place struct {
	Clients    netip.Addr // it listens there for clients
	Peers      netip.Addr // it listens there for other nodes
	Advertised netip.Addr // other nodes dial this one
}

// A Spec says how a node is run.
type Spec struct {
	ID string
	Place
	Args  []string // of the binary
	Env   []string // NAME=value
	Later bool     // it does not found the cluster
}

// A Link is one direction between two nodes.
type Link struct{ From, To *Spec }

// A Driver runs nodes and breaks the network between them. Clients always reach a node that runs.
type Driver interface {
	// Place returns the addresses of the i-th node, counted from 0.
	Place(i int) Place
	// Open prepares to run nodes. Each of them must find cfg.Dir under that path.
	Open(ctx context.Context, cfg Config, nodes []*Spec) error
	// Command returns a command that runs a node, prints its log, and ends as the node does.
	Command(node *Spec) *exec.Cmd
	// Signal sends a signal to a node. command is the process of its Command.
	Signal(node *Spec, command *os.Process, s syscall.Signal) error
	// Cut stops all traffic over some links, without telling either end.
	Cut(ctx context.Context, links []Link) error
	// Unplug takes a node off the network of the nodes.
	Unplug(ctx context.Context, node *Spec) error
	// Mend ends all faults of the network.
	Mend(ctx context.Context) error
	// Close removes all that Open made, also if Open failed.
	Close() error
}
