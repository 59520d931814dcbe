package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/bucket"
)

// A Policies says which policies a node applies. Nodes that follow one log have equal hashes at equal
// versions.
type Policies struct {
	Version     bucket.PolicyVersion
	Hash        string   // of all documents
	Kinds       uint64   // of log entries that the node knows, a bit each; a leader of v0.11.0 reads them
	Quarantined []string // documents that it cannot put in force, each as DOMAIN@VERSION
}

// firstQuarantined returns as many quarantined documents as a ping carries.
func (p Policies) firstQuarantined() []string { return p.Quarantined[:min(len(p.Quarantined), 16)] }

// Quarantined returns the first 16 documents that a member could not put in force at its last answer,
// each as DOMAIN@VERSION.
func (n *Node) Quarantined(id string) []string {
	if id == n.cfg.Self.ID {
		return n.cfg.Policies().firstQuarantined()
	}
	if p := n.peer(id); p != nil {
		return strings.Fields(p.State().Quarantined)
	}
	return nil
}

// conflicting returns the nodes that have other policies than this one at the same version, and how
// many have the same.
func (n *Node) conflicting() (others []string, same int) {
	own := n.cfg.Policies()
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, p := range n.peers {
		switch s := p.State(); {
		case !s.Answers || s.PolicyVersion != own.Version || s.PolicyHash == "" || own.Hash == "":
		case s.PolicyHash == own.Hash:
			same++
		default:
			others = append(others, id)
		}
	}
	slices.Sort(others)
	return others, same
}

// policyConflict returns an error if as many nodes or more have other policies than this one at the
// same version as have the same: an acknowledged change was lost here.
func (n *Node) policyConflict() error {
	others, same := n.conflicting()
	if len(others) == 0 || len(others) < same+1 {
		return nil
	}
	return fmt.Errorf("this node has other policies than %s at the same version %d: stop it, move its data directory away and start it again, so that it gets the log from the others",
		strings.Join(others, ", "), n.cfg.Policies().Version)
}
