package peering

import (
	"bytes"
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/printable"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// maxRefusal is how many characters of another region's error are passed on.
const maxRefusal = 1000

// JoinRegion makes this region and that of a token peers. The inviter commits first, after both sides have made all
// their checks.
func (p *Peering) JoinRegion(ctx context.Context, in *weirv1.JoinRegionRequest) (*weirv1.JoinRegionResponse, error) {
	token, err := decodeToken(in.GetToken())
	if err != nil {
		return nil, err
	}
	inviter := token.GetInviter()
	before, self, err := p.prepare(ctx, in, inviter)
	if err != nil {
		return nil, err
	}
	request := &weirv1.RedeemRequest{Joiner: self, Secret: token.GetSecret(), Version: token.GetVersion()}
	cannotAdopt := p.checkAdopts(before, inviter.GetName(), in.GetDiscardCounts())
	if cannotAdopt != nil {
		request.NamingHash = hash(before.GetNamingKey())
	}
	naming, err := p.redeem(ctx, peerOf(inviter), request)
	if err != nil {
		return nil, err
	}
	if cannotAdopt != nil && !bytes.Equal(naming, before.GetNamingKey()) {
		return nil, cannotAdopt
	}
	_, err = p.change(ctx, originOf(in), "regions.join", func(r *weirv1.StoredRegions) error {
		if !bytes.Equal(r.GetSeed(), before.GetSeed()) || len(r.GetPeers()) > 0 && !bytes.Equal(r.GetNamingKey(), naming) {
			return conflict("another join or a removal came between")
		}
		r.Addresses, r.NamingKey = self.GetAddresses(), naming
		return putPeer(r, inviter)
	})
	if err != nil {
		return nil, conflict("region %[1]s has accepted, but this region may not have stored that (%[2]s): repeat the command, "+
			"or run weir regions remove %[3]s in %[1]s", inviter.GetName(), status.Convert(err).Message(), self.GetName())
	}
	return &weirv1.JoinRegionResponse{Region: self.GetName(), Peer: inviter.GetName()}, nil
}

// prepare checks that the inviter can become a peer, and commits this region's name and key if they are new: its nodes
// need the key when the inviter tries their addresses.
func (p *Peering) prepare(
	ctx context.Context, in *weirv1.JoinRegionRequest, inviter *weirv1.RegionPeer,
) (stored *weirv1.StoredRegions, self *weirv1.RegionPeer, err error) {
	stored, err = p.change(ctx, originOf(in), "regions.prepare", func(r *weirv1.StoredRegions) error {
		if err := checkNotSelf(r, inviter); err != nil { // first, because a new name replaces the key
			return err
		}
		addresses := r.GetAddresses()
		if err := identify(r, in.GetName(), in.GetAddresses()); err != nil {
			return err
		}
		self = p.asPeer(r)
		r.Addresses = addresses // new ones are stored once they were reached
		return checkFits(r, inviter)
	})
	return stored, self, err
}

// checkAdopts returns the error of a join if the inviter turns out to have another naming key, or nil if this region
// may adopt that key.
func (p *Peering) checkAdopts(r *weirv1.StoredRegions, inviter string, discard bool) error {
	switch {
	case len(r.GetPeers()) > 0:
		return conflict("region %[1]s and its peers hash global keys differently from %[2]s: invite in %[1]s and join in %[2]s; "+
			"if both have peers, one of them must first remove all of its own", r.GetName(), inviter)
	case !discard && len(p.cfg.Store.Policies().GlobalRules()) > 0:
		return conflict("region %[1]s has global policies, whose counts start again from zero if it joins %[2]s: give --discard-counts, or "+
			"keep them by swapping the roles: invite in %[1]s and join in %[2]s", r.GetName(), inviter)
	}
	return nil
}

// redeem calls the inviter, and returns the naming key of its answer.
func (p *Peering) redeem(ctx context.Context, inviter Peer, in *weirv1.RedeemRequest) ([]byte, error) {
	if err := p.reach(ctx, inviter); err != nil {
		return nil, conflict("%s; if it does, the token is out of date", status.Convert(err).Message())
	}
	conn, err := p.Dial(inviter, inviter.Addresses[0])
	if err != nil {
		return nil, conflict("dial region %s: %v", inviter.Name, err)
	}
	defer func() { _ = conn.Close() }() // the answer is there, or there is none
	ctx, cancel := context.WithTimeout(ctx, redeemTime)
	defer cancel()
	out, err := weirv1.NewRegionInvitationsClient(conn).Redeem(ctx, in, grpc.WaitForReady(true))
	if err == nil {
		return out.GetNamingKey(), nil
	}
	why := printable.Cut(status.Convert(err).Message(), maxRefusal)
	if code := status.Code(err); code == codes.FailedPrecondition || code == codes.InvalidArgument {
		return nil, conflict("region %s refuses: %s", inviter.Name, why)
	}
	return nil, conflict("region %s has not confirmed the join (%s): repeat the command with the same token", inviter.Name, why)
}
