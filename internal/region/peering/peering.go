// Package peering joins the clusters of regions, and authenticates the connections between them.
//
// All nodes of a region share one Ed25519 key, which the replicated log holds. A token carries the inviter's public key
// and a secret, and the joiner shows its own key when it redeems the secret. From then on each side accepts exactly
// the key that it has stored, so no certificate authority is involved.
//
// All types are safe for concurrent use. Only a [Server] has goroutines that outlast a call.
package peering

import (
	"context"
	"crypto/tls"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Peer is a region that this one has joined.
type Peer struct {
	Name      string
	Addresses []string

	key, ownKey string // the public keys of the peer and of this region
}

// Equal reports whether name, addresses and keys are the same, so that connections to p also serve for other.
func (p Peer) Equal(other Peer) bool {
	return p.Name == other.Name && p.key == other.key && p.ownKey == other.ownKey && slices.Equal(p.Addresses, other.Addresses)
}

// Config configures a Peering.
type Config struct {
	Store   *policystore.Store
	Clock   clock.Clock
	Listens bool // this node has a region_addr
}

// A Peering is a node's knowledge of the regions. It also is the service weir.v1.Peering, whose callers it does not check.
type Peering struct {
	weirv1.UnimplementedPeeringServer
	cfg    Config
	cached atomic.Pointer[view]
}

// A view is what is derived from one version of the stored regions.
type view struct {
	stored      *weirv1.StoredRegions
	peers       []Peer
	certificate func() (*tls.Certificate, error)
}

// New returns the Peering of a node.
func New(cfg Config) *Peering { return &Peering{cfg: cfg} }

func (p *Peering) view() *view {
	stored := p.cfg.Store.Regions()
	if v := p.cached.Load(); v != nil && v.stored == stored {
		return v
	}
	v, own := &view{stored: stored}, string(publicKey(stored))
	v.certificate = sync.OnceValues(func() (*tls.Certificate, error) { return certificate(stored.GetSeed()) })
	for _, m := range stored.GetPeers() {
		peer := peerOf(m)
		peer.ownKey = own
		v.peers = append(v.peers, peer)
	}
	p.cached.Store(v)
	return v
}

// Self returns the name of this region, which is empty until it first invites or tries to join another.
func (p *Peering) Self() string { return p.cfg.Store.Regions().GetName() }

// Peers returns the peers, sorted by name. The caller must not change them.
func (p *Peering) Peers() []Peer { return p.view().peers }

// Caller returns the region that makes a call at a [Server], or a status error if that is not a peer now.
func (p *Peering) Caller(ctx context.Context) (region string, err error) {
	if peer := peerWithKey(p.cfg.Store.Regions(), callerKey(ctx)); peer != nil {
		return peer.GetName(), nil
	}
	return "", status.Error(codes.PermissionDenied, notListed+": join them again, or run weir regions remove on both sides")
}
