package advertise

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func addrs(list string) (parsed []netip.Addr) {
	for text := range strings.FieldsSeq(list) {
		parsed = append(parsed, netip.MustParseAddr(text))
	}
	return parsed
}

func TestChoose(t *testing.T) {
	for _, c := range []struct {
		name, gossip, peer, own, sources, want string
	}{
		{name: "one address", own: "10.0.0.2", want: "10.0.0.2"},
		{name: "IPv6 only", own: "fd00::2", want: "fd00::2"},
		{name: "two interfaces", own: "172.17.0.1 10.0.0.2", sources: "10.0.0.2", want: "10.0.0.2"},
		{name: "two interfaces and no seed", own: "172.17.0.1 10.0.0.2", want: "172.17.0.1"},
		{name: "both families and no seed", own: "fd00::2 10.0.0.2", want: "10.0.0.2"},
		{name: "both families and seeds of IPv6", own: "10.0.0.2 fd00::2", sources: "fd00::2", want: "fd00::2"},
		{name: "a public address comes first", own: "203.0.113.2 10.0.0.2", want: "10.0.0.2"},
		{name: "public seeds", own: "172.17.0.1 203.0.113.2", sources: "203.0.113.2", want: "203.0.113.2"},
		{name: "global IPv6 only", own: "2001:db8::2", sources: "2001:db8::2", want: "2001:db8::2"},
		{name: "public and private seeds", own: "2001:db8::2 10.0.0.2", sources: "2001:db8::2 10.0.0.2", want: "10.0.0.2"},
		{name: "the node's own name is loopback", own: "172.17.0.1 10.0.0.2", sources: "127.0.0.1 10.0.0.2", want: "10.0.0.2"},
		{name: "link-local seeds", own: "fd00::2 fd01::2", sources: "fe80::2", want: "fd00::2"},
		{name: "peers have an address", peer: "10.0.0.2", own: "172.17.0.1 10.0.0.2", want: "10.0.0.2"},
		{name: "peers are on loopback", peer: "127.0.0.1", own: "10.0.0.2", want: "10.0.0.2"},
		{name: "gossip has an address of IPv6", gossip: "fd01::2", own: "fd00::2 fd01::2", want: "fd01::2"},
		{name: "gossip is on loopback of IPv6", gossip: "::1", own: "fd00::2", want: "fd00::2"},
		{name: "as in v0.8.0", gossip: "10.0.0.2", own: "172.17.0.1 10.0.0.2", sources: "10.0.0.2", want: "172.17.0.1"},
		{name: "as in v0.8.0, on loopback", gossip: "127.0.0.1", peer: "10.0.0.2", own: "172.17.0.1 10.0.0.2", want: "172.17.0.1"},
		{name: "a public address and no seed", own: "203.0.113.2"},
		{name: "loopback only", sources: "127.0.0.1"},
	} {
		var n Node
		n.Gossip, _ = netip.ParseAddr(c.gossip) // "" gives the zero address
		n.Peer, _ = netip.ParseAddr(c.peer)
		got, err := choose(n, addrs(c.own), func() ([]netip.Addr, bool) { return addrs(c.sources), false })
		switch {
		case c.want == "" && !errors.Is(err, ErrNoAddress):
			t.Errorf("%s: got %v and %v, want %v", c.name, got, err, ErrNoAddress)
		case c.want != "" && (err != nil || got.Addr.String() != c.want):
			t.Errorf("%s: got %v and %v, want %s", c.name, got, err, c.want)
		}
	}
}

func TestSeedsThatDoNotResolveMakeTheChoiceAGuess(t *testing.T) {
	for sources, want := range map[string]bool{"": true, "10.0.0.2": false} {
		got, err := choose(Node{Seeds: []string{"weir:7946"}}, addrs("172.17.0.1 10.0.0.2"), func() ([]netip.Addr, bool) { return addrs(sources), false })
		if err != nil || got.Guessed != want {
			t.Errorf("with the sources %q: got %+v and %v, want Guessed %t", sources, got, err, want)
		}
	}
}

func TestANodeWithSeedsNeedsNoPrivateAddress(t *testing.T) {
	for own, wantGuess := range map[string]bool{"100.64.0.2": false, "100.64.0.2 2001:db8::2": true} {
		got, err := choose(Node{Seeds: []string{"weir:7946"}}, addrs(own), func() ([]netip.Addr, bool) { return nil, false })
		if err != nil || got.Addr.String() != "100.64.0.2" || got.Guessed != wantGuess {
			t.Errorf("with the addresses %q: got %+v and %v, want 100.64.0.2 and Guessed %t", own, got, err, wantGuess)
		}
	}
}

func TestEarlierAddressIsKeptWhileTheMachineHasIt(t *testing.T) {
	own := addrs("172.17.0.1 10.0.0.2")
	for name, c := range map[string]struct {
		choice        Choice
		earlier, want string
	}{
		"a guess":             {Choice{Addr: own[0], Guessed: true}, "10.0.0.2", "10.0.0.2"},
		"an indirect route":   {Choice{Addr: own[0], Indirect: true}, "10.0.0.2", "10.0.0.2"},
		"a direct route":      {Choice{Addr: own[0]}, "10.0.0.2", "172.17.0.1"},
		"the address is gone": {Choice{Addr: own[0], Indirect: true}, "10.0.0.9", "172.17.0.1"},
	} {
		if got := preferEarlier(c.choice, netip.MustParseAddr(c.earlier), own); got.Addr.String() != c.want {
			t.Errorf("%s: got %+v, want %s", name, got, c.want)
		}
	}
}

func TestOneAddressNeedsNoLookup(t *testing.T) {
	_, err := choose(Node{}, addrs("10.0.0.2"), func() ([]netip.Addr, bool) {
		t.Error("the seeds were looked up")
		return nil, false
	})
	if err != nil {
		t.Error(err)
	}
}

func TestSourcesLeaveOutSeedsThatDoNotResolve(t *testing.T) {
	got, _ := sources(t.Context(), []string{"file:" + t.TempDir() + "/missing", "127.0.0.1:9"}, nil)
	if want := addrs("127.0.0.1"); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
