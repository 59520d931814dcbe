package peer

import (
	"errors"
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
		{Protocols{3, 3}, Protocols{4, 6}, 0, "n2 speaks peer protocol 3, n1 speaks 4 to 6: upgrade"},
		{Protocols{5, 6}, Protocols{3, 4}, 0, "n2 speaks peer protocol 5 to 6, n1 speaks 3 to 4: upgrade"},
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
