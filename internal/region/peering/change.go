package peering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/spending"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// changeTime bounds a change, which may have to wait for one of policies. Without a leader it fails within 2 s.
const changeTime = time.Minute

// RemoveRegion removes a peer on this side.
func (p *Peering) RemoveRegion(ctx context.Context, in *weirv1.RemoveRegionRequest) (*weirv1.RemoveRegionResponse, error) {
	remove := func(r *weirv1.StoredRegions) error {
		if err := removePeer(r, in.GetName()); err != nil || in.GetForce() {
			return err
		}
		return p.checkBalances(in.GetName())
	}
	if _, err := p.change(ctx, originOf(in), policystore.RemoveRegion, remove); err != nil {
		return nil, err
	}
	return &weirv1.RemoveRegionResponse{}, nil
}

// checkBalances refuses the removal of a region that has spent some of a global prepaid balance, which would come back.
func (p *Peering) checkBalances(name string) error {
	var amounts []string
	ofRegion := func(region uint64) bool { return region == uint64(bucket.RegionOf(name)) }
	checkpoints, seen := p.cfg.Store.State().Spending, map[bucket.Hash]bool{}
	for _, policy := range p.cfg.Store.Policies().Policies {
		for _, l := range policy.Limits {
			if !l.Rule.Global || !l.Rule.Limit.IsBalance() || seen[l.Rule.Hash] {
				continue
			}
			seen[l.Rule.Hash] = true
			if spent := checkpoints.Sum(spending.LimitOf(l.Rule.Hash.Hi), ofRegion); spent > 0 {
				amounts = append(amounts, fmt.Sprintf("%d %s of balance %s/%s/%s",
					spent, cmp.Or(l.Cost.Attribute, "hits"), policy.Domain, policy.Spec().ID, l.Name))
			}
		}
	}
	if len(amounts) == 0 {
		return nil
	}
	return conflict("clients would get back what they have spent in region %s, which is %.2000s: "+
		"if that is meant, repeat the command with --force", name, strings.Join(amounts, ", and "))
}

// change is [policystore.Store.ChangeRegions] with a deadline, and with statuses of gRPC as errors.
func (p *Peering) change(
	ctx context.Context, o policystore.Origin, action string, edit func(*weirv1.StoredRegions) error,
) (*weirv1.StoredRegions, error) {
	ctx, cancel := context.WithTimeout(ctx, changeTime)
	defer cancel()
	r, err := p.cfg.Store.ChangeRegions(ctx, o, action, edit)
	switch _, isStatus := status.FromError(err); {
	case isStatus:
		return r, err
	case errors.Is(err, policystore.ErrInvalid):
		return nil, invalid("%v", err)
	case errors.Is(err, policystore.ErrUnknown):
		return nil, conflict("%v", err)
	}
	return nil, status.Error(codes.Unavailable, err.Error())
}

// An authored request says who makes a change, and why.
type authored interface {
	GetActor() string
	GetChangeReason() string
}

func originOf(in authored) policystore.Origin {
	return policystore.Origin{Actor: in.GetActor(), Reason: in.GetChangeReason()}
}

// asPeer returns this region as others store it.
func (p *Peering) asPeer(r *weirv1.StoredRegions) *weirv1.RegionPeer {
	return &weirv1.RegionPeer{Name: r.GetName(), Addresses: r.GetAddresses(), PublicKey: publicKey(r), ClusterId: p.cfg.Store.ClusterID()}
}
