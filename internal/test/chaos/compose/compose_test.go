package compose

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/chaos/rig"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

// A cut drops one direction between two containers on the network of peers, and nothing else.
func TestRulesNameThePeersOnly(t *testing.T) {
	var d Driver
	a, b := &rig.Spec{Place: d.Place(0)}, &rig.Spec{Place: d.Place(4)}
	got := rules("t", []rig.Link{{From: a, To: b}})
	if want := "ip saddr " + a.Peers.String() + " ip daddr " + b.Peers.String() + " drop"; !strings.HasSuffix(got, want) || strings.Count(got, "drop") != 1 {
		t.Errorf("got %q, want the one rule %q", got, want)
	}
	if peers := netip.PrefixFrom(a.Peers, subnetBits); !peers.Contains(b.Peers) || peers.Contains(a.Clients) {
		t.Errorf("%v must hold %v and not %v", peers, b.Peers, a.Clients)
	}
}
