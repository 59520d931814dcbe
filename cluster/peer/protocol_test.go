package peer

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestPeersAgreeOnAProtocol(t *testing.T) { bubble.Run(t, testPeersAgreeOnAProtocol) }

func testPeersAgreeOnAProtocol(t *testing.T) {
	for _, tt := range []struct {
		dialler, listener Protocols
		want              uint32
		refusal           string
	}{
		{Protocols{3, 3}, Protocols{3, 3}, 3, ""},
		{Protocols{3, 5}, Protocols{3, 3}, 3, ""},
		{Protocols{3, 3}, Protocols{3, 5}, 3, ""},
		{Protocols{3, 5}, Protocols{4, 6}, 5, ""},
		{Protocols{4, 6}, Protocols{3, 5}, 5, ""},
		{Protocols{3, 3}, Protocols{4, 6}, 0, "n1 runs a newer release"},
		{Protocols{5, 6}, Protocols{3, 4}, 0, "n1 runs a release older than"},
	} {
		self, other := identity("n1", "c1"), identity("n2", "c1")
		self.Protocols, other.Protocols = tt.listener, tt.dialler
		l, err := Listen("127.0.0.1:0", self)
		if err != nil {
			t.Fatal(err)
		}
		c, got, err := other.connect(within(t), l.Addr().String(), event.Process{}, forRaft)
		if c != nil {
			_ = c.Close()
		}
		refused := errors.Is(err, errRefused) && tt.refusal != "" && strings.Contains(err.Error(), tt.refusal)
		if got != tt.want || err != nil && !refused {
			t.Errorf("%s dials %s: protocol %d, %v; want %d, %q", tt.dialler, tt.listener, got, err, tt.want, tt.refusal)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestGreetingThatNamesOneProtocol(t *testing.T) {
	if got, want := offered(&weirv1.HelloRequest{Protocol: 3}), (Protocols{3, 3}); got != want {
		t.Errorf("a greeting of 6bfe06e offers %s, want %s", got, want)
	}
}

func TestRefusalsForTheProtocol(t *testing.T) {
	self := &Identity{Process: event.Process{ID: "n1"}, Required: func() uint32 { return 14 }}
	for theirs, want := range map[Protocols]string{
		{3, 12}: "n2 speaks peer protocol 3 to 12, n1 speaks 14: n2 runs a release older than v0.11.0, whose nodes cannot run " +
			"beside those of the new release: upgrade all nodes to v0.11.0 first, or stop all nodes and start them with the new release",
		{12, 13}: "n2 speaks peer protocol 12 to 13, n1 speaks 14: n2 runs v0.11.0, which this cluster refuses since all its nodes " +
			"were upgraded: start every node with the new release, or stop all nodes and restore the backup from before the upgrade",
	} {
		if got := self.mismatchRefusal("n2", theirs).Error(); got != want {
			t.Errorf("a node that speaks %s is told %q, want %q", theirs, got, want)
		}
	}
	runs := func(r Release) *MismatchError { return &MismatchError{Nodes: []string{"n2"}, Release: r} }
	for refusal, want := range map[string]*MismatchError{
		"n1 speaks peer protocol 14, n2 speaks 3: run versions that follow each other":                   runs(Older), // v0.2.0
		"n1 speaks peer protocol 14, n2 speaks 3 to 11: upgrade through a release that speaks with both": runs(Older), // v0.9.0
		"n1 speaks peer protocol 14, n2 speaks 12 to 13: n1 runs a much newer release":                   runs(Previous),
		"n1 speaks peer protocol 14, n2 speaks 15 to 16: n1 runs a release older than v0.13.0":           runs(Newer),
		"n1 places partitions by other settings than n2: run the same build":                             nil,
		"": nil,
	} {
		got := self.mismatchIn(&weirv1.HelloResponse{Receiver: &weirv1.NodeBoot{NodeId: "n2"}, Refused: refusal})
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %v, want %v", refusal, got, want)
		}
	}
}
