// Package broadcast wakes all goroutines that wait for news.
//
// A notification carries no value; woken goroutines read the state again. So notifications never
// queue, and none is missed, however many there are and wherever they come from.
package broadcast

import "sync"

// A Broadcast wakes all that wait for news. The zero Broadcast is ready. It is safe for
// concurrent use.
type Broadcast struct {
	mu sync.Mutex
	ch chan struct{} // guarded by mu; closed by Send; nil = no goroutine waits
}

// Next returns a channel that is closed by the next Send. Take it first, then read
// what the news may be about, then wait: whatever comes after the reading closes it.
func (b *Broadcast) Next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

// Send wakes all that wait. It does not block.
func (b *Broadcast) Send() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}

// Notify signals on a channel with room for one signal, which stands for any number: the one goroutine
// that receives them reads the state again. It does not block.
func Notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
