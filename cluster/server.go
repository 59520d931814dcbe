package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/lead"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/base/bounds"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// Limits of a peer's connection.
const (
	maxPeerMessage = bounds.MaxChange + 2<<20 // a change on its way to the leader
	maxPeerStreams = 256
	maxPeerHeader  = 16 << 10
	peerHandshake  = 5 * time.Second
	minPeerPing    = 10 * time.Second
	peerIdle       = 10 * time.Second // a connection silent for so long is pinged
	peerPingTime   = 5 * time.Second  // without an answer it is closed, and its streams end
)

// A server answers peers. It is registered with the peer listener only.
type server struct {
	weirv1.UnimplementedPeerServer
	node *Node
}

var _ weirv1.PeerServer = (*server)(nil)

// newServer returns the server of the peer listener.
func newServer(n *Node) *grpc.Server {
	g := grpc.NewServer(
		grpc.ForceServerCodecV2(grpccodec.New()), // for the strict service below
		grpc.MaxRecvMsgSize(maxPeerMessage), grpc.MaxConcurrentStreams(maxPeerStreams), grpc.MaxHeaderListSize(maxPeerHeader),
		grpc.ConnectionTimeout(peerHandshake), grpc.Creds(peer.Credentials()),
		grpc.InitialWindowSize(peer.Window), grpc.InitialConnWindowSize(peer.Window),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPeerPing, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: peerIdle, Timeout: peerPingTime}),
		grpc.WaitForHandlers(true),
	)
	g.RegisterService(grpccodec.Strict(&weirv1.Peer_ServiceDesc, maxPeerMessage), &server{node: n})
	n.control.Register(g)
	return g
}

// stopServer ends what peers have open and waits for it. Their streams to a node that goes
// would never end by themselves.
func (n *Node) stopServer(ctx context.Context) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		var wg sync.WaitGroup
		wg.Go(n.server.GracefulStop)
		wg.Go(n.cfg.Listener.FinishStreams)
		wg.Wait()
	}()
	late := time.NewTimer(min(timeLeft(ctx), finishTime))
	defer late.Stop()
	select {
	case <-done:
	case <-late.C:
	}
	n.server.Stop()
	n.cfg.Listener.CloseStreams()
	<-done
}

// finishTime is how long peers may take to end their streams.
const finishTime = 250 * time.Millisecond

// Ping tells that this node lives.
func (s *server) Ping(ctx context.Context, in *weirv1.PingRequest) (*weirv1.PingResponse, error) {
	if sender := in.GetSender(); sender != nil {
		if err := peer.CheckSender(ctx, sender.GetNodeId()); err != nil {
			return nil, err
		}
	}
	n := s.node
	policies := n.cfg.Policies()
	filling, lag := n.ownReplicas()
	now := n.control.Now()
	return &weirv1.PingResponse{
		Receiver: n.nodeBoot(), Epoch: uint64(n.Table().Epoch), WallNanos: now.Wall, DecisionNanos: now.Now, PolicyVersion: uint64(policies.Version), PolicyHash: policies.Hash,
		SnapshotLagSeconds: n.ownSnapshotLag(), Filling: filling, ReplicaLagMillis: lag, Version: n.cfg.Version,
		CommandKinds: policies.Kinds, Quarantined: strings.Join(policies.firstQuarantined(), " "),
		Cold: n.cold.Load(), Overloaded: n.forwarder.Overloaded(), Leased: new(n.Leased()),
	}, nil
}

// Propose hands a command to this node's log, if it leads.
func (s *server) Propose(ctx context.Context, in *weirv1.ProposeRequest) (*weirv1.ProposeResponse, error) {
	result, err := s.node.cfg.Proposer.ProposeLocal(ctx, in.GetCommand())
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return &weirv1.ProposeResponse{Result: result}, nil
}

// relayedKey marks a call that was passed on to the leader once: it is not passed on
// again.
const relayedKey = "weir-relayed"

// atLeader calls here if this node leads, else there at the leader.
func (n *Node) atLeader(ctx context.Context, here func() error, there func(context.Context, weirv1.PeerClient) error) error {
	if n.cfg.Log.Leading() {
		return here()
	}
	id, _ := n.cfg.Proposer.Leader()
	p := n.peer(id)
	if md, ok := metadata.FromIncomingContext(ctx); p == nil || ok && len(md.Get(relayedKey)) > 0 {
		return status.Errorf(codes.Unavailable, "%s does not lead; it believes that %q is the leader", n.cfg.Self.ID, id)
	}
	return there(metadata.AppendToOutgoingContext(ctx, relayedKey, "1"), p.Control())
}

// Join lets a node follow the log.
func (s *server) Join(ctx context.Context, in *weirv1.JoinRequest) (*weirv1.JoinResponse, error) {
	n := s.node
	if err := n.checkJoin(ctx, in); err != nil {
		return nil, err
	}
	if err := n.noLeader(); err != nil {
		return nil, statusOf(err)
	}
	out := &weirv1.JoinResponse{}
	err := n.atLeader(ctx, func() error {
		out.ClusterId = n.cfg.Founder.ClusterID()
		if err := n.keeper.join(ctx, in.GetNode().GetNodeId(), in.GetPeerAddr()); err != nil {
			return err
		}
		n.oneWay.hear(event.Process{ID: in.GetNode().GetNodeId(), Boot: ring.Boot(in.GetNode().GetBoot())}, in.GetPeerAddr())
		return nil
	}, func(ctx context.Context, leader weirv1.PeerClient) (err error) {
		out, err = leader.Join(ctx, in)
		return err
	})
	if err != nil {
		return nil, statusOf(err)
	}
	return out, nil
}

// Leave takes a node out of the table, or back in.
func (s *server) Leave(ctx context.Context, in *weirv1.LeaveRequest) (*weirv1.LeaveResponse, error) {
	if err := s.node.checkLeave(ctx, in); err != nil {
		return nil, err
	}
	epoch, err := s.node.leave(ctx, in)
	if err != nil {
		return nil, statusOf(err)
	}
	return &weirv1.LeaveResponse{Epoch: uint64(epoch)}, nil
}

// statusOf converts an error to a gRPC status, unless it is one. FAILED_PRECONDITION means that any
// leader would refuse the request; all other codes may be retried.
func statusOf(err error) error {
	if _, ok := status.FromError(err); ok {
		return err
	}
	code := codes.Unavailable
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		code = codes.DeadlineExceeded
	case errors.Is(err, context.Canceled):
		code = codes.Canceled
	case errors.Is(err, errNoMember):
		code = codes.NotFound
	case errors.Is(err, errLastUp), errors.Is(err, errAnswers), errors.Is(err, errLost), errors.Is(err, errNotLeaving), errors.Is(err, lead.ErrNameTaken):
		code = codes.FailedPrecondition
	}
	return status.Error(code, err.Error())
}

// askJoin asks a member of a cluster to let this node follow its log.
func (n *Node) askJoin(ctx context.Context, member string) error {
	if err := n.gossip.Load().Conflict(); err != nil {
		return err
	}
	p := n.peer(member)
	if known, _ := n.gossip.Load().Find(member); p == nil || p.Process() != known.Process() { // p may be of another cluster
		return errors.New("it cannot be dialled")
	}
	_, err := p.Control().Join(ctx, &weirv1.JoinRequest{
		Node: n.nodeBoot(), PeerAddr: n.cfg.Self.PeerAddr, Durable: n.cfg.Durable,
	})
	if err != nil {
		return errors.New(status.Convert(err).Message()) // founding says who was asked
	}
	return nil
}

// Propose hands an encoded log entry to a node, which is known to lead, and returns its
// encoded result.
func (n *Node) Propose(ctx context.Context, leader string, entry []byte) ([]byte, error) {
	p := n.peer(leader)
	if p == nil {
		return nil, fmt.Errorf("propose to the leader %s: no connection to it", leader)
	}
	res, err := p.Control().Propose(ctx, &weirv1.ProposeRequest{Command: entry})
	if err != nil {
		return nil, fmt.Errorf("propose to %s at %s: %w", p.Process().ID, p.Addr(), err)
	}
	return res.GetResult(), nil
}
