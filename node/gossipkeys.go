package node

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/weir-io/weir/internal/security/gossipkeys"
	"github.com/weir-io/weir/internal/security/keyring"
)

// gossipKeysTopic carries the steps of a rotation of gossip keys.
const gossipKeysTopic = "gossip-keys"

// openGossipKeys reads the file of GossipKeys, and returns what gives its present keys: nil without one.
func (n *Node) openGossipKeys() (keys func() []keyring.Key, err error) {
	if n.cfg.GossipKeys == "" {
		return nil, nil
	}
	if sameFile(n.cfg.GossipKeys, n.cfg.DataKey) {
		return nil, errors.New("--gossip-keys: it is the file of --data-key too, whose keys a rotation would delete: give each its own file")
	}
	if n.gossipKeys, err = gossipkeys.Open(n.cfg.GossipKeys, n.log); err != nil {
		return nil, fmt.Errorf("--gossip-keys: %w", err)
	}
	return n.gossipKeys.Keys, nil
}

func sameFile(a, b string) bool {
	one, err := os.Stat(a)
	if err != nil {
		return false
	}
	other, err := os.Stat(b)
	return err == nil && os.SameFile(one, other)
}

// cannotRotate returns why this node takes no part in rotations, nil if it does.
func (n *Node) cannotRotate() error {
	switch {
	case n.gossipKeys == nil:
		return errors.New("gossip is not encrypted: start all nodes with --gossip-keys")
	case n.cfg.TLSCert == "":
		return errors.New("the new key would travel in the clear: start all nodes with --tls-cert, or rotate by editing the files of --gossip-keys")
	}
	return nil
}

// rotateGossipKeys gives all members a new gossip key, and returns their ids.
func (n *Node) rotateGossipKeys(ctx context.Context) ([]string, error) {
	if err := n.cannotRotate(); err != nil {
		return nil, err
	}
	return gossipkeys.Rotate(ctx, n.gatherGossipKeys)
}

// gatherGossipKeys puts a step of a rotation to the table's members. A node that has stopped in order, or is joining,
// is only in raft. It counts as one that does not answer, since it would be left with a key that nobody accepts.
func (n *Node) gatherGossipKeys(ctx context.Context, question []byte) (answers map[string][]byte, failed map[string]error) {
	servers, err := n.store.Servers()
	if err != nil {
		return nil, map[string]error{n.self.ID: err}
	}
	answers, failed = n.cluster.Gather(ctx, gossipKeysTopic, question)
	for _, s := range servers {
		if _, ok := answers[s.ID]; !ok && failed[s.ID] == nil {
			failed[s.ID] = errors.New("it has stopped, or is still joining")
		}
	}
	return answers, failed
}

// answerGossipKeys takes one step of a rotation. A refusal is the answer, as in [gossipkeys.File.Answer].
func (n *Node) answerGossipKeys(_ context.Context, question []byte) ([]byte, error) {
	if why := n.cannotRotate(); why != nil {
		return []byte(why.Error()), nil
	}
	var members []string
	for _, m := range n.cluster.Table().Members {
		members = append(members, m.ID)
	}
	return n.gossipKeys.Answer(question, n.self.ID, members), nil
}
