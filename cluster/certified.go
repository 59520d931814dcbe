package cluster

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/cluster/peer"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// checkJoin returns an error unless a request to join comes from the node that it names, or is relayed by a member,
// which has checked that.
func (n *Node) checkJoin(ctx context.Context, in *weirv1.JoinRequest) error {
	if len(metadata.ValueFromIncomingContext(ctx, relayedKey)) > 0 {
		return n.checkMember(ctx)
	}
	return peer.CheckSender(ctx, in.GetNode().GetNodeId())
}

// checkLeave returns an error unless a node asks to leave itself, or a member passes an operator's request on,
// which names no boot.
func (n *Node) checkLeave(ctx context.Context, in *weirv1.LeaveRequest) error {
	if in.GetNode().GetBoot() == 0 && !in.GetResign() {
		return n.checkMember(ctx)
	}
	return peer.CheckSender(ctx, in.GetNode().GetNodeId())
}

// checkMember returns an error if a call came with the certificate of a node that is neither in the table nor in raft.
func (n *Node) checkMember(ctx context.Context) error {
	id := peer.Certified(ctx)
	if id == "" || n.Table().Find(id) >= 0 {
		return nil
	}
	servers, err := n.cfg.Quorum.Servers()
	if err != nil {
		return statusOf(err)
	}
	if !slices.ContainsFunc(servers, func(s ring.Server) bool { return s.ID == id }) {
		return status.Errorf(codes.PermissionDenied, "%s is not a member, so it cannot speak for another node", id)
	}
	return nil
}

// uncertified reports whether a node that gossip hears must not be counted among the founders of a cluster: with TLS,
// until it has answered with its certificate. Otherwise a gossip key alone would make a voter. Nodes that have a log
// always count, since a cluster that is overlooked would be founded a second time.
func (n *Node) uncertified(other nodeinfo.Info) bool {
	return n.cfg.Identity.TLS != nil && other.ID != n.cfg.Self.ID && other.Fresh && other.ClusterID == "" &&
		!n.peerState(other.Process()).Agrees
}
