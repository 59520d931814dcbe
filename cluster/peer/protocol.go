package peer

import (
	"cmp"
	"fmt"

	"github.com/weir-io/weir/internal/base/format"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Protocols is a range of versions of the peer protocol, both ends included. Versions begin at 1.
type Protocols struct{ Oldest, Newest uint32 }

// String returns the range as "3 to 4", or as "3" if it has one version.
func (r Protocols) String() string {
	if r.Oldest == r.Newest {
		return fmt.Sprint(r.Oldest)
	}
	return fmt.Sprintf("%d to %d", r.Oldest, r.Newest)
}

// agree returns the newest version that is in both ranges, 0 if there is none.
func (r Protocols) agree(other Protocols) uint32 {
	if newest := min(r.Newest, other.Newest); newest >= max(r.Oldest, other.Oldest) {
		return newest
	}
	return 0
}

// offered returns the versions that the sender of a greeting speaks. Release 6bfe06e names one.
func offered(in *weirv1.HelloRequest) Protocols {
	return Protocols{in.GetProtocol(), max(in.GetProtocol(), in.GetNewestProtocol())}
}

// Speaks returns the versions of the peer protocol that this node speaks.
func (i *Identity) Speaks() Protocols {
	return cmp.Or(i.Protocols, Protocols{format.OldestProtocol, format.NewestProtocol})
}

// Protocol returns the newest version of the protocol that this node and the peer both speak, 0 before the
// peer has answered a greeting.
func (p *Peer) Protocol() uint32 { return p.agreed.Load() }
