package state

import (
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/security/auth"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Principals have a version of their own. A change of them takes no policy version and is not in the history.

// maxPrincipalChanges is among how many of the newest changes of principals one that is proposed again is looked for.
const maxPrincipalChanges = 256

// noPrincipals are the principals of a new state.
var noPrincipals = &auth.Table{}

// WithoutPrincipals returns the state of a cluster that has never had principals.
func (st *State) WithoutPrincipals() *State {
	bare := *st
	bare.Principals, bare.principalChanges = noPrincipals, nil
	return &bare
}

// tryPrincipals returns the principals after a change, or its refusal.
func (st *State) tryPrincipals(o *Origin, c *auth.Change) (*auth.Table, Result) {
	if refused := st.check(o, false, nil); refused.Err() != nil {
		return nil, refused
	}
	if o.ID != (ID{}) && slices.Contains(st.principalChanges, o.ID) {
		return st.Principals, st.result()
	}
	after, err := st.Principals.Apply(c, o.Time)
	switch {
	case errors.Is(err, auth.ErrNotFound):
		return nil, st.Refuse(auth.ErrNotFound, "%v", err)
	case errors.Is(err, auth.ErrConflict):
		return nil, st.Refuse(auth.ErrConflict, "%v", err)
	case err != nil:
		return nil, st.Refuse(ErrInvalid, "%v", err)
	}
	return after, st.result()
}

func (st *State) changePrincipals(m *weirv1.ChangePrincipals) Result {
	o := originOf(m.GetOrigin())
	after, res := st.tryPrincipals(&o, principalChangeOf(m))
	if res.Err() != nil || after == st.Principals {
		return res
	}
	st.Principals = after
	st.principalChanges = append(slices.Clone(st.principalChanges[max(0, len(st.principalChanges)-maxPrincipalChanges+1):]), o.ID)
	return st.result()
}

// principalsCommand returns the entry of a change of principals. Its origin lies inside the kind: a version that
// does not know the kind would else count a policy version for it.
func (c *Change) principalsCommand() *weirv1.Command {
	p := c.Principals
	return &weirv1.Command{Kind: &weirv1.Command_Principals{Principals: &weirv1.ChangePrincipals{
		Origin: c.proto(), Action: uint32(p.Action), Name: p.Name, Roles: uint32(p.Roles), Domains: p.Scope,
		LifetimeNanos: int64(p.Lifetime), OverlapNanos: int64(p.Overlap), KeyId: p.KeyID, KeyHash: p.KeyHash[:],
	}}}
}

func principalChangeOf(m *weirv1.ChangePrincipals) *auth.Change {
	return &auth.Change{
		Action: auth.Action(m.GetAction()), Name: m.GetName(), Roles: rolesOf(m.GetRoles()), Scope: m.GetDomains(),
		Lifetime: time.Duration(m.GetLifetimeNanos()), Overlap: time.Duration(m.GetOverlapNanos()),
		KeyID: m.GetKeyId(), KeyHash: keyHashOf(m.GetKeyHash()),
	}
}

func rolesOf(bits uint32) auth.Roles { return auth.Roles(bits & 0xff) }

func keyHashOf(b []byte) (h auth.Hash) {
	copy(h[:], b)
	return h
}

// principalsProto returns the principals as a snapshot holds them.
func (st *State) principalsProto() *weirv1.StoredPrincipals {
	t := st.Principals
	m := &weirv1.StoredPrincipals{Version: t.Version, Bootstrapped: t.Bootstrapped}
	for _, p := range t.Principals {
		stored := &weirv1.StoredPrincipal{Name: p.Name, Roles: uint32(p.Roles), Domains: p.Scope, ExpiresNanos: p.Expires, HadKey: p.HadKey}
		for _, k := range p.Keys {
			stored.Keys = append(stored.Keys, &weirv1.StoredKey{Id: k.ID, Hash: k.Hash[:], CreatedNanos: k.Created, ExpiresNanos: k.Expires})
		}
		m.Principals = append(m.Principals, stored)
	}
	for _, k := range t.Ended {
		m.Ended = append(m.Ended, &weirv1.StoredKey{Id: k.ID, Hash: k.Hash[:], Revoked: k.Revoked, Principal: k.Principal})
	}
	for _, id := range st.principalChanges {
		m.ChangeIds = append(m.ChangeIds, id[:])
	}
	return m
}

// addPrincipals reads a snapshot's record of the principals.
func (st *State) addPrincipals(payload []byte) error {
	var m weirv1.StoredPrincipals
	if err := proto.Unmarshal(payload, &m); err != nil {
		return err
	}
	c := auth.Contents{Version: m.GetVersion(), Bootstrapped: m.GetBootstrapped()}
	for i, stored := range m.GetPrincipals() {
		if i > 0 && c.Principals[i-1].Name >= stored.GetName() {
			return errors.New("principals are not sorted by name")
		}
		p := &auth.Principal{
			Name: stored.GetName(), Roles: rolesOf(stored.GetRoles()), Scope: stored.GetDomains(),
			Expires: stored.GetExpiresNanos(), HadKey: stored.GetHadKey(),
		}
		for _, k := range stored.GetKeys() {
			p.Keys = append(p.Keys, auth.Key{ID: k.GetId(), Hash: keyHashOf(k.GetHash()), Created: k.GetCreatedNanos(), Expires: k.GetExpiresNanos()})
		}
		c.Principals = append(c.Principals, p)
	}
	for _, k := range m.GetEnded() {
		c.Ended = append(c.Ended, auth.EndedKey{
			ID: k.GetId(), Hash: keyHashOf(k.GetHash()), Revoked: k.GetRevoked(), Principal: k.GetPrincipal(),
		})
	}
	st.Principals, st.principalChanges = auth.NewTable(c), make([]ID, len(m.GetChangeIds()))
	for i, id := range m.GetChangeIds() {
		copy(st.principalChanges[i][:], id)
	}
	return nil
}
