package state

import (
	"testing"

	"github.com/weir-io/weir/internal/policy"
)

func TestPinnedInlineHashNeverChanges(t *testing.T) {
	secret := policy.Secret{1}
	for pinned, want := range map[InlineHash]policy.Secret{InlineKeyed: secret, InlineUnkeyed: {}} {
		st := New()
		st.Identity = Identity{Cluster: "c", Secret: secret}
		for _, h := range []InlineHash{pinned, InlineKeyed, InlineUnkeyed} {
			st, _ = st.Apply(Position{Index: st.Index + 1}, must(t)(h.Entry()))
		}
		for ; st.Version < 2; st.Version++ {
			stored, err := Decode(must(t)(st.Encode()))
			if err != nil || stored.InlineSecret() != want {
				t.Errorf("pinned %d, version %d: %+v, %v; want the secret %x", pinned, st.Version, stored, err, want)
			}
		}
	}
}
