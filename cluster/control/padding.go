package control

import (
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/controlmsg"
	"github.com/weir-io/weir/cluster/internal/core"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// padAfter is the lag of replicas from which on requests for a lease are padded. With a lease on top, it stays below
// the age at which a copy is cold.
const padAfter = 500 * time.Millisecond

// padding is larger than a jumbo frame. It is never written.
var padding = make([]byte, 10<<10)

// encodeLocked returns the note for a message. While replicas lag, it pads the notes that this node's lease depends on.
// A node that cannot send large packets then loses its lease while its replicas are still warm. mu is held.
func (p *Plane) encodeLocked(now event.Time, m core.Message) *weirv1.Note {
	encoded := controlmsg.Encode(m)
	switch m.(type) {
	case *core.Renew, *core.Confirm:
		if p.core.Rows().Lag(now) > padAfter+p.RoundTrip() {
			encoded.Padding = padding
		}
	}
	return encoded
}
