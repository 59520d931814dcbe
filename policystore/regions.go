package policystore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/base/broadcast"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// RemoveRegion is the action of [Store.ChangeRegions] that no member of an unknown release holds up.
const RemoveRegion = "regions.remove"

// Regions returns this region and its peers, nil if there never were any. After a restart they are those of the
// last-good bundle, until the log brings newer ones. The caller must not change them.
func (s *Store) Regions() *weirv1.StoredRegions { return s.regions.Load() }

// AwaitRegions waits a few seconds at most until this node has a version of the regions.
func (s *Store) AwaitRegions(ctx context.Context, version uint64) error {
	ctx, cancel := context.WithTimeout(ctx, followWait)
	defer cancel()
	return s.await(ctx, func() bool { return s.Regions().GetVersion() >= version })
}

// useRegions puts regions in force if they are newer.
func (s *Store) useRegions(r *weirv1.StoredRegions) {
	if r.GetVersion() > s.Regions().GetVersion() {
		s.regions.Store(r)
		broadcast.Notify(s.recompile)
		broadcast.Notify(s.unsaved)
	}
}

// namingInForce reports whether the policies in force, if there are any, were compiled with the newest naming key.
func (s *Store) namingInForce() bool {
	st := s.force.Load().State
	return st.Version == 0 || st.Naming() == st.WithNewerRegions(s.Regions()).Naming()
}

// ChangeRegions has edit change a copy of the cluster's newest regions, and commits the copy if it differs. It calls
// edit again if another change came first, and not at all if the leader would take no change. It returns the copy once
// that is in force here. action is for the audit log. Errors are those of edit, or as in [Store.ChangePrincipals].
func (s *Store) ChangeRegions(
	ctx context.Context, o Origin, action string, edit func(*weirv1.StoredRegions) error,
) (*weirv1.StoredRegions, error) {
	var next *weirv1.StoredRegions // the first round has none: the leader refuses it as stale, and tells its index
	for {
		res, err := s.applyUnversioned(ctx, &Change{Origin: o, Regions: &weirv1.ChangeRegions{Regions: next, Action: action}})
		if err != nil && !errors.Is(err, ErrStale) {
			return nil, err
		}
		if err := s.awaitIndex(ctx, res.Index); err != nil {
			return nil, err
		}
		if err == nil {
			s.awaitRecord(ctx, res)
			return next, s.await(ctx, func() bool { return s.Regions().GetVersion() >= next.GetVersion() && s.namingInForce() })
		}
		st := s.applied.Load()
		if next = proto.CloneOf(st.Regions); next == nil {
			naming := st.Naming()
			next = &weirv1.StoredRegions{NamingKey: naming[:]}
		}
		if err := edit(next); err != nil {
			return nil, err
		}
		if proto.Equal(next, st.Regions) {
			return next, nil
		}
		next.Version++
	}
}

func (s *Store) awaitIndex(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, followWait)
	defer cancel()
	if s.await(ctx, func() bool { return s.applied.Load().Index >= index }) != nil {
		return fmt.Errorf("%w: repeat the command at another node", ErrLags)
	}
	return nil
}

// regions describes the peers that a change adds, alters or removes, or else this region. It names no secret.
func (s *summary) regions(was *weirv1.StoredRegions, c *weirv1.ChangeRegions) (action string) {
	now := c.GetRegions()
	for _, p := range slices.Concat(was.GetPeers(), now.GetPeers()) {
		before, after := peerWords(was, p.GetName()), peerWords(now, p.GetName())
		if before != after && !slices.Contains(s.objects, p.GetName()) {
			s.add(p.GetName(), before, after)
		}
	}
	if len(s.objects) == 0 || !slices.Equal(was.GetAddresses(), now.GetAddresses()) {
		s.add(now.GetName(), regionWords(was), regionWords(now))
	}
	return c.GetAction()
}

func peerWords(r *weirv1.StoredRegions, name string) string {
	for _, p := range r.GetPeers() {
		if p.GetName() == name {
			return fmt.Sprintf("public key %x at %s", p.GetPublicKey(), strings.Join(p.GetAddresses(), ","))
		}
	}
	return "none"
}

func regionWords(r *weirv1.StoredRegions) string {
	if r == nil {
		return "none"
	}
	return fmt.Sprintf("region %s at %s, invitations %d", r.GetName(), strings.Join(r.GetAddresses(), ","), len(r.GetInvitations()))
}
