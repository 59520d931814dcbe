package state

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"slices"

	"github.com/weir-io/weir/internal/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Regions have a version of their own, as principals do. A change replaces them whole, as a compare-and-set on that
// version, so the rules of joining are not part of the state machine.

// maxRegionChanges is among how many of the newest changes of regions one that is proposed again is looked for.
const maxRegionChanges = 64

// Naming returns the key that hashes the keys of global policies.
func (st *State) Naming() policy.Secret {
	if st.Regions == nil {
		return st.Identity.Secret.Naming()
	}
	return policy.Secret(st.Regions.GetNamingKey())
}

// WithNewerRegions returns the state with r in place of its regions, if r is newer.
func (st *State) WithNewerRegions(r *weirv1.StoredRegions) *State {
	if r.GetVersion() <= st.Regions.GetVersion() {
		return st
	}
	next := *st
	next.Regions = r
	return &next
}

func (st *State) regionsChangedBy(id ID) bool {
	return slices.ContainsFunc(st.Regions.GetChangeIds(), func(made []byte) bool { return bytes.Equal(made, id[:]) })
}

func (st *State) checkRegions(o *Origin, c *weirv1.ChangeRegions) Result {
	if res := st.check(o, false, nil); res.Err() != nil || st.regionsChangedBy(o.ID) {
		return res
	}
	if c.GetRegions().GetVersion() != st.Regions.GetVersion()+1 {
		return st.Refuse(ErrStale, "another change of the regions came first: try again")
	}
	if err := checkRegionKeys(c.GetRegions()); err != nil {
		return st.Refuse(ErrInvalid, "%v", err)
	}
	return st.result()
}

func checkRegionKeys(r *weirv1.StoredRegions) error {
	if seed := len(r.GetSeed()); len(r.GetNamingKey()) != secretSize || seed != 0 && seed != ed25519.SeedSize {
		return errors.New("a key of the region has the wrong size")
	}
	return nil
}

func (st *State) changeRegions(c *weirv1.ChangeRegions) Result {
	o := originOf(c.GetOrigin())
	if res := st.checkRegions(&o, c); res.Err() != nil || st.regionsChangedBy(o.ID) {
		return res
	}
	made := st.Regions.GetChangeIds()
	st.Regions = c.GetRegions()
	st.Regions.ChangeIds = slices.Concat(made[max(0, len(made)-maxRegionChanges+1):], [][]byte{o.ID[:]})
	return st.result()
}

// regionsCommand returns the entry of a change of regions. Its origin lies inside the kind, as that of principals does.
func (c *Change) regionsCommand() *weirv1.Command {
	return &weirv1.Command{Kind: &weirv1.Command_Regions{Regions: &weirv1.ChangeRegions{
		Origin: c.proto(), Regions: c.Regions.GetRegions(), Action: c.Regions.GetAction(),
	}}}
}
