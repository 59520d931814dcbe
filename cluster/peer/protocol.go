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
	spoken := cmp.Or(i.Protocols, Protocols{format.OldestProtocol, format.NewestProtocol})
	if i.Required != nil {
		spoken.Oldest = min(max(spoken.Oldest, i.Required()), spoken.Newest)
	}
	return spoken
}

// Protocol returns the newest version of the protocol that this node and the peer both speak, 0 before the
// peer has answered a greeting.
func (p *Peer) Protocol() uint32 { return p.greeted.agreed.Load() }

// Mismatch returns the error of the peer's refusal if the two have no protocol in common, else nil. It stays set when the
// peer stops, because only another process can run another release.
func (p *Peer) Mismatch() *MismatchError { return p.greeted.mismatch.Load() }

// A Release says how the release of a node relates to this one, if the two have no protocol in common.
type Release uint8

// The releases that a node refuses.
const (
	Older    Release = iota // older than the previous one
	Previous                // refused only once all nodes of the cluster have been upgraded
	Newer
)

// releaseOf classifies a node that speaks some versions, of which this node speaks none.
func (i *Identity) releaseOf(theirs Protocols) Release {
	switch {
	case theirs.Oldest > i.Speaks().Newest:
		return Newer
	case theirs.Newest >= cmp.Or(i.Protocols.Oldest, format.OldestProtocol):
		return Previous
	}
	return Older
}

// A MismatchError says that other nodes have no version of the peer protocol in common with this one.
type MismatchError struct {
	Nodes   []string // their ids
	Release Release  // that they run
}

// Error names the releases, and says what to do.
func (e *MismatchError) Error() string {
	subject := strings.Join(e.Nodes, ", ") + " run"
	if len(e.Nodes) == 1 {
		subject += "s"
	}
	switch e.Release {
	case Newer:
		return subject + " a newer release, and that cluster does not accept nodes of this one: start this node with the newer " +
			"release; if that skips a release, upgrade one release at a time, or stop all nodes and start them with the newer one"
	case Previous:
		return fmt.Sprintf("%s %s, which this cluster refuses since all its nodes were upgraded: start every node with the new "+
			"release, or stop all nodes and restore the backup from before the upgrade", subject, format.OldestRelease)
	}
	return fmt.Sprintf("%s a release older than %[2]s, whose nodes cannot run beside those of the new release: "+
		"upgrade all nodes to %[2]s first, or stop all nodes and start them with the new release", subject, format.OldestRelease)
}

// mismatchRefusal returns the refusal for a caller with which this node has no protocol in common. The caller shows it too.
func (i *Identity) mismatchRefusal(caller string, theirs Protocols) error {
	mismatch := &MismatchError{Nodes: []string{caller}, Release: i.releaseOf(theirs)}
	return fmt.Errorf("%s speaks peer protocol %s, %s speaks %s: %w", caller, theirs, i.Process.ID, i.Speaks(), mismatch)
}

// mismatchText matches the start of such a refusal, which all releases word alike. Its groups are the oldest and the newest
// protocol of the node that refuses.
var mismatchText = regexp.MustCompile(` speaks peer protocol .*? speaks (\d+)(?: to (\d+))?: `)

// mismatchIn returns the error of a greeting that was refused for its protocols, else nil.
func (i *Identity) mismatchIn(out *weirv1.HelloResponse) *MismatchError {
	match := mismatchText.FindStringSubmatch(out.GetRefused())
	if match == nil {
		return nil
	}
	oldest, _ := strconv.ParseUint(match[1], 10, 32) // a number that is too large gives the largest
	newest, _ := strconv.ParseUint(cmp.Or(match[2], match[1]), 10, 32)
	theirs := Protocols{Oldest: uint32(oldest), Newest: uint32(newest)}
	return &MismatchError{Nodes: []string{out.GetReceiver().GetNodeId()}, Release: i.releaseOf(theirs)}
}
