package clustercmd

import (
	"context"
	"strings"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type keysCmd struct {
	Rotate rotateCmd `cmd:"" set:"timeout=30s" help:"Give all members a new gossip key, and drop the old ones."`
}

type rotateCmd struct{ nodes.Flags }

// Help is shown by --help.
func (rotateCmd) Help() string {
	return "Makes a new gossip key and sends it to all members over TLS. All accept it, then all encrypt with it, then all " +
		"drop their other keys. Each node rewrites its file of --gossip-keys, and checks continue meanwhile. It is refused if a " +
		"member does not respond or cannot write its file. An interrupted rotation leaves the cluster working: run it again." + `

A node that is not a member at that time needs a copy of a member's file before it starts.

Example:

  weir cluster keys rotate --tls-ca ca.crt --key-file admin.key`
}

// Run rotates the gossip keys.
func (c *rotateCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.RotateGossipKeys, &weirv1.RotateGossipKeysRequest{})
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"node_ids": r.GetNodeIds()})
	}
	s.Printf("the gossip key is rotated on %s: any other node needs a copy of their file\n", strings.Join(r.GetNodeIds(), ", "))
	return nil
}
