package notify

import (
	"context"
	"time"
)

// A Listener is a receiver as the target of events of severity info, which any node sends and which are never resolved.
// The caller remembers what it has told. A Listener belongs to one goroutine at a time.
type Listener struct {
	notifier *Notifier
	sender   sender
	failures int
	next     time.Time // is the earliest time of the next attempt
}

// Listeners returns the receivers that want severity info, in the order of their file.
func (n *Notifier) Listeners() []*Listener {
	n.mu.Lock()
	defer n.mu.Unlock()
	var all []*Listener
	for _, s := range n.senders {
		if s.least > 0 {
			continue
		}
		if s.listener == nil {
			s.listener = &Listener{notifier: n, sender: sender{Receiver: s.Receiver, keys: keysOf(&s.Receiver)}}
		}
		all = append(all, s.listener)
	}
	return all
}

// Tell sends one message with the first of some events, and returns how many of them the receiver has taken. After a
// failure it sends nothing for a time.
func (l *Listener) Tell(ctx context.Context, events []Alert) int {
	if len(events) == 0 || time.Now().Before(l.next) {
		return 0
	}
	var g group
	for _, e := range events[:min(len(events), kinds[l.sender.Type].size)] {
		g.entries = append(g.entries, entry{Alert: e, ID: e.id()})
	}
	n := l.notifier
	err := n.send(ctx, &l.sender, g)
	if err == nil {
		l.failures = 0
		n.outcomes.WithLabelValues(l.sender.Name, "sent").Inc()
		return len(g.entries)
	}
	if l.failures == 0 && ctx.Err() == nil {
		n.cfg.Logger.Warn("a notification failed and will be sent again", "receiver", l.sender.Name, "alert", events[0].Name, "err", err)
	}
	n.outcomes.WithLabelValues(l.sender.Name, "failed").Inc()
	l.failures++
	l.next = time.Now().Add(pauseAfter(l.failures, err))
	return 0
}
