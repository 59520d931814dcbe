package peer

import (
	"time"

	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/cluster/internal/wire"
)

const (
	// answeringTime is for how long after an answer a peer counts as working through its frames.
	answeringTime = 100 * time.Millisecond
	// fewCharges is the size up to which a call is queued whatever the backlog.
	fewCharges = 64
)

// timeAnswerLocked records that an answer has come.
func (o *outbox) timeAnswerLocked() {
	now := o.now()
	o.answeredAt.Store(int64(now))
	o.unansweredSince = 0
	if o.sentAt != 0 {
		o.frameTime += (now - o.sentAt - o.frameTime) / 4
		o.sentAt = 0
	}
}

// Answering reports whether the peer has answered a frame more recently than a silent one would have.
func (p *Peer) Answering() bool { return p.out.sinceAnswer() < silentTime }

// Delayed reports whether the peer was alive a moment ago, and it or this node is overloaded. Even its pings may be late
// then, although it has not failed.
func (p *Peer) Delayed(overloadedHere bool) bool {
	if !overloadedHere && !p.overloaded.Load() {
		return false
	}
	return !p.refuses.Load() && p.State().Agrees && min(time.Since(p.lastHeard()), p.out.sinceAnswer()) < redialTime
}

func (o *outbox) sinceAnswer() time.Duration { return o.now() - time.Duration(o.answeredAt.Load()) }

// Backlogged reports whether the peer answers, but the full frames that wait for it will take more than half of a
// large call's time. Refusing such calls keeps the queue short enough for all others to be answered.
func (p *Peer) Backlogged(c *exchange.Call) bool {
	if len(c.Charges) <= fewCharges {
		return false
	}
	o := p.out
	o.mu.Lock()
	defer o.mu.Unlock()
	wait := time.Duration(o.box.Size()/wire.MaxCharges) * o.frameTime
	return wait > c.Hop/2 && o.sinceAnswer() < answeringTime+o.frameTime
}
