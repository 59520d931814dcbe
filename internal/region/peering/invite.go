package peering

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// InviteRegion makes a token.
func (p *Peering) InviteRegion(ctx context.Context, in *weirv1.InviteRegionRequest) (*weirv1.InviteRegionResponse, error) {
	secret, now := newSecret(), p.cfg.Clock.Now()
	r, err := p.change(ctx, originOf(in), "regions.invite", func(r *weirv1.StoredRegions) error {
		if err := identify(r, in.GetName(), in.GetAddresses()); err != nil {
			return err
		}
		addInvitation(r, secret, now)
		return nil
	})
	if err != nil {
		return nil, err
	}
	token, err := encodeToken(&weirv1.RegionToken{Inviter: p.asPeer(r), Secret: secret, Version: r.GetVersion()})
	if err != nil {
		return nil, err
	}
	expires := timestamppb.New(time.Unix(0, now).Add(invitationTime))
	return &weirv1.InviteRegionResponse{Token: token, Expires: expires, Region: r.GetName(), Listens: p.cfg.Listens}, nil
}

// invitations is the service weir.v1.RegionInvitations.
type invitations struct {
	weirv1.UnimplementedRegionInvitationsServer
	*Peering
}

// errOtherNaming ends the change of a Redeem whose caller cannot adopt this region's naming key.
var errOtherNaming = conflict("the naming keys differ")

// Redeem makes the caller a peer. Without a valid secret, it neither dials nor asks the leader.
func (p invitations) Redeem(ctx context.Context, in *weirv1.RedeemRequest) (*weirv1.RedeemResponse, error) {
	says, key, now := in.GetJoiner(), callerKey(ctx), p.cfg.Clock.Now()
	joiner := &weirv1.RegionPeer{Name: says.GetName(), Addresses: says.GetAddresses(), ClusterId: says.GetClusterId(), PublicKey: key}
	_ = p.cfg.Store.AwaitRegions(ctx, in.GetVersion()) // if the version does not come, the invitation is not found
	_, err := findInvitation(p.cfg.Store.Regions(), in.GetSecret(), key, now)
	if err = cmp.Or(err, checkPeer(joiner)); err != nil {
		return nil, err
	}
	if err := p.reach(ctx, peerOf(joiner)); err != nil {
		return nil, err
	}
	o := policystore.Origin{Actor: "region:" + joiner.GetName(), Credential: "invitation"}
	if from, ok := peer.FromContext(ctx); ok {
		o.Address = from.Addr.String()
	}
	r, err := p.change(ctx, o, "regions.accept", func(r *weirv1.StoredRegions) error {
		invitation, err := findInvitation(r, in.GetSecret(), key, now)
		if err != nil {
			return err
		}
		if kept := in.GetNamingHash(); len(kept) > 0 && !bytes.Equal(kept, hash(r.GetNamingKey())) {
			return errOtherNaming
		}
		invitation.RedeemedBy = key
		return putPeer(r, joiner)
	})
	if err != nil && !errors.Is(err, errOtherNaming) {
		return nil, err
	}
	return &weirv1.RedeemResponse{NamingKey: r.GetNamingKey()}, nil
}
