package forward

import (
	"sync"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/cluster/peer"
)

// inboxes guards the memory of all senders' frames.
type inboxes struct {
	mu      sync.Mutex
	all     exchange.Inboxes // guarded by mu, with every inbox in it
	ignored int              // guarded by mu: cancels that had no effect
}

func (s *inboxes) cancelsIgnored() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ignored
}

func (s *inboxes) open(from event.Process) *exchange.Inbox {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all.Open(from)
}

func (s *inboxes) close(b *exchange.Inbox) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all.Close(b)
}

func (s *inboxes) age(b *exchange.Inbox, sent, now time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return b.Age(sent, now)
}

// begin notes a frame that has arrived, and returns how long it was on its way beyond the quickest.
func (s *inboxes) begin(b *exchange.Inbox, f *wire.Frame, now time.Duration, out *peer.Stream) (r *exchange.Received, fate exchange.Fate, parts [][]byte, age time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	age = b.Age(f.Sent, now)
	if r, fate, parts = b.Begin(&f.Header, now, out); fate == exchange.New {
		s.ignored += b.Cancel(f, now)
	}
	return r, fate, parts, age
}

// cancel marks the items of a frame that were cancelled while they waited.
func (s *inboxes) cancel(b *exchange.Inbox, f *wire.Frame, now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b.Cancel(f, now)
}

// share says that items of a frame are answered later.
func (s *inboxes) share(r *exchange.Received) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.Share()
}

// hold records a part of an answer that is added later.
func (s *inboxes) hold(r *exchange.Received, part []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.Hold(part)
}

// add notes a part of an answer and returns where to send it.
func (s *inboxes) add(b *exchange.Inbox, r *exchange.Received, part []byte) *peer.Stream {
	s.mu.Lock()
	defer s.mu.Unlock()
	b.Add(r, part)
	return r.Stream.(*peer.Stream)
}
