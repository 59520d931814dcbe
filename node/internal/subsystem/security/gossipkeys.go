package security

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

// openGossipKeys reads the file of gossip keys, if there is one.
func (s *Security) openGossipKeys() (err error) {
	if s.cfg.KnownGossipKeys != nil {
		s.gossipKeys = gossipkeys.Resume(s.cfg.GossipKeys, s.cfg.KnownGossipKeys, s.cfg.Log)
		return nil
	}
	if s.cfg.GossipKeys == "" {
		return nil
	}
	if sameFile(s.cfg.GossipKeys, s.cfg.DataKey) {
		return errors.New("--gossip-keys: it is the file of --data-key too, whose keys a rotation would delete: give each its own file")
	}
	if s.gossipKeys, err = gossipkeys.Open(s.cfg.GossipKeys, s.cfg.Log); err != nil {
		return fmt.Errorf("--gossip-keys: %w", err)
	}
	return nil
}

// GossipKeys returns a function that gives the current gossip keys, or nil if gossip is not encrypted.
func (s *Security) GossipKeys() func() []keyring.Key {
	if s.gossipKeys == nil {
		return nil
	}
	return s.gossipKeys.Keys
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
func (s *Security) cannotRotate() error {
	switch {
	case s.gossipKeys == nil:
		return errors.New("gossip is not encrypted: start all nodes with --gossip-keys")
	case s.cfg.GossipKeys == "":
		return errors.New("the keys come from WEIR_GOSSIP_KEYS_TEXT or from the secret of an embedded node, and not from a file: " +
			"deploy the nodes with other keys")
	case s.Certs == nil:
		return errors.New("the new key would travel in the clear: start all nodes with --tls-cert, or rotate by editing the files of --gossip-keys")
	}
	return nil
}

// RotateGossipKeys gives all members a new gossip key, and returns their ids.
func (s *Security) RotateGossipKeys(ctx context.Context) ([]string, error) {
	if err := s.cannotRotate(); err != nil {
		return nil, err
	}
	return gossipkeys.Rotate(ctx, s.gatherGossipKeys)
}

// gatherGossipKeys puts a step of a rotation to the table's members. A node that has stopped in order, or is joining,
// is only in raft. It counts as one that does not answer, since it would be left with a key that nobody accepts.
func (s *Security) gatherGossipKeys(ctx context.Context, question []byte) (answers map[string][]byte, failed map[string]error) {
	servers, err := s.member.Store.Servers()
	if err != nil {
		return nil, map[string]error{s.member.Self.ID: err}
	}
	answers, failed = s.member.Cluster.Gather(ctx, gossipKeysTopic, question)
	for _, server := range servers {
		if _, ok := answers[server.ID]; !ok && failed[server.ID] == nil {
			failed[server.ID] = errors.New("it has stopped, or is still joining")
		}
	}
	return answers, failed
}

// answerGossipKeys takes one step of a rotation. A refusal is the answer, as in [gossipkeys.File.Answer].
func (s *Security) answerGossipKeys(_ context.Context, question []byte) ([]byte, error) {
	if why := s.cannotRotate(); why != nil {
		return []byte(why.Error()), nil
	}
	var members []string
	for _, m := range s.member.Cluster.Table().Members {
		members = append(members, m.ID)
	}
	return s.gossipKeys.Answer(question, s.member.Self.ID, members), nil
}
