package peer

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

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

// offered returns the versions that the sender of a greeting speaks. v0.2.0 names only one.
func offered(in *weirv1.HelloRequest) Protocols {
	return Protocols{in.GetProtocol(), max(in.GetProtocol(), in.GetNewestProtocol())}
}

// Speaks returns the versions of the peer protocol that this node speaks.
func (i *Identity) Speaks() Protocols {
	return cmp.Or(i.Protocols, Protocols{format.OldestProtocol, format.NewestProtocol})
}

// Protocol returns the newest version of the protocol that this node and the peer both speak, 0 before the
// peer has answered a greeting.
func (p *Peer) Protocol() uint32 { return p.greeted.agreed.Load() }

// Mismatch returns the error of the peer's refusal if the two have no protocol in common, else nil. It stays set when the
// peer stops, because only another process can run another release.
func (p *Peer) Mismatch() *MismatchError { return p.greeted.mismatch.Load() }

// A MismatchError says that other nodes have no version of the peer protocol in common with this one.
type MismatchError struct {
	Nodes []string // their ids
	Newer bool     // they run a newer release than this node, and not an older one
}

// Error names the releases, and both ways to finish the upgrade.
func (e *MismatchError) Error() string {
	subject := strings.Join(e.Nodes, ", ") + " run"
	if len(e.Nodes) == 1 {
		subject += "s"
	}
	if e.Newer {
		return subject + " a much newer release, whose nodes cannot run beside those of this one: " +
			"upgrade one release at a time, or stop all nodes and start them with the newer release"
	}
	return fmt.Sprintf("%s a release older than %[2]s, whose nodes cannot run beside those of the new release: "+
		"upgrade all nodes to %[2]s first, or stop all nodes and start them with the new release", subject, format.OldestRelease)
}

// mismatchRefusal returns the refusal for a caller with which this node has no protocol in common. The caller shows it too.
func (i *Identity) mismatchRefusal(caller string, theirs Protocols) error {
	mismatch := &MismatchError{Nodes: []string{caller}, Newer: theirs.Oldest > i.Speaks().Newest}
	return fmt.Errorf("%s speaks peer protocol %s, %s speaks %s: %w", caller, theirs, i.Process.ID, i.Speaks(), mismatch)
}

// mismatchText matches the start of such a refusal, which all releases word alike. Its group is the oldest protocol of the
// node that refuses.
var mismatchText = regexp.MustCompile(` speaks peer protocol .*? speaks (\d+)( to \d+)?: `)

// mismatchIn returns the error of a greeting that was refused for its protocols, else nil.
func (i *Identity) mismatchIn(out *weirv1.HelloResponse) *MismatchError {
	match := mismatchText.FindStringSubmatch(out.GetRefused())
	if match == nil {
		return nil
	}
	oldest, _ := strconv.ParseUint(match[1], 10, 32) // a number that is too large gives the largest
	return &MismatchError{Nodes: []string{out.GetReceiver().GetNodeId()}, Newer: oldest > uint64(i.Speaks().Newest)}
}
