package peer

import (
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
)

const (
	// A ping is late if it takes lateBy longer than the fastest one, or longer than any promised round trip.
	lateBy      = 150 * time.Millisecond
	slowestPing = 300 * time.Millisecond
	// A peer is late from lateFrom of its last 64 pings on, and until they are fewer than half as many.
	lateFrom = 8
)

// A lateness finds a peer that answers, but often late or not at all. Such a peer is rarely silent when one looks.
type lateness struct {
	fastest time.Duration // used by pingAll alone, as is recent
	// recent has a bit for each of the last pings, which is set if that ping was late or failed.
	recent uint64
	late   atomic.Bool
}

// notePing records how a ping has ended, and logs if the peer has become late.
func (p *Peer) notePing(took time.Duration, answered bool) {
	l := &p.lateness
	if answered && (l.fastest == 0 || took < l.fastest) {
		l.fastest = took
	}
	if l.fastest == 0 {
		return // it may still be starting
	}
	l.recent <<= 1
	if !answered || took >= min(l.fastest+lateBy, slowestPing) {
		l.recent |= 1
	}
	switch late := bits.OnesCount64(l.recent); {
	case late < lateFrom/2:
		l.late.Store(false)
	case late >= lateFrom && answered && !l.late.Load():
		l.late.Store(true)
		p.log.Warn("node has responded to many of its last pings late, or not at all", "addr", p.cfg.Addr,
			condition.While(l.late.Load), condition.Alert("ForwardsSlow"))
	}
}
