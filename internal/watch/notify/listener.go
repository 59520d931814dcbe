package notify

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
)

// A Listener is a receiver as the target of events of severity info, which any node sends and which are never resolved.
// The caller remembers what it has told. A Listener belongs to one goroutine at a time.
type Listener struct {
	notifier *Notifier
	sender   sender
	failures int
	// next is the earliest time of the next attempt.
	next time.Time
	// gone is set once the receiver has answered 410. It then gets nothing until its file is read again.
	gone bool

	// status is how the receiver fares with events. Notifier.mu guards it and rejectedAt.
	status Status
	// rejectedAt is when the receiver last rejected an event.
	rejectedAt time.Time
}

// Listeners returns the receivers that want severity info, in the order of their names.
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
			s.listener.status = Status{Name: s.Name, Type: s.Type}
		}
		all = append(all, s.listener)
	}
	slices.SortStableFunc(all, func(a, b *Listener) int { return cmp.Compare(a.sender.Name, b.sender.Name) })
	return all
}

// rejectionShown is for how long the status of a receiver shows that it has rejected an event.
const rejectionShown = 24 * time.Hour

// ListenerStatuses returns how the receivers fare that have failed to take an event from this node.
func (n *Notifier) ListenerStatuses() (failing []Status) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.senders {
		l := s.listener
		if l != nil && l.status.Failure != "" && (l.status.Waiting > 0 || n.now().Sub(l.rejectedAt) < rejectionShown) {
			failing = append(failing, l.status)
		}
	}
	return failing
}

// Tell offers the first of some events to the receiver, and returns with how many of them it is done: the receiver has taken
// them, or has rejected them for good. After any other failure it sends nothing for a time.
func (l *Listener) Tell(ctx context.Context, events []Alert) (done int) {
	if len(events) == 0 || l.gone || time.Now().Before(l.next) {
		return 0
	}
	done, err := l.offer(ctx, events[:min(len(events), kinds[l.sender.Type].size)])
	if err == nil {
		l.failures = 0
		l.setStatus(func(s *Status) { s.Waiting = 0 })
		return done
	}
	l.gone = refusedWith(err, http.StatusGone)
	switch log := l.notifier.cfg.Logger.With("receiver", l.sender.Name, "alert", events[0].Name, "err", err); {
	case l.gone:
		log.Error("a receiver rejected a notification; correct the file of receivers and send SIGHUP",
			condition.While(l.fails), condition.Alert("NotificationsFail"))
	case l.failures == 0 && ctx.Err() == nil:
		log.Warn("a notification failed and will be sent again", condition.While(l.fails), condition.Alert("NotificationsFail"))
	}
	l.failures++
	l.next = time.Now().Add(pauseAfter(l.failures, err))
	l.setStatus(func(s *Status) { s.Waiting, s.Failure = len(events)-done, err.Error() })
	return done
}

// offer sends events in one message, and returns with how many it is done. If the receiver rejects the message, offer
// halves it, so that one event holds up no other.
func (l *Listener) offer(ctx context.Context, events []Alert) (done int, _ error) {
	var g group
	for _, e := range events {
		g.entries = append(g.entries, entry{Alert: e, ID: e.id()})
	}
	n := l.notifier
	err := n.send(ctx, &l.sender, g)
	if err == nil {
		n.outcomes.WithLabelValues(l.sender.Name, "sent").Inc()
		return len(events), nil
	}
	n.outcomes.WithLabelValues(l.sender.Name, "failed").Inc()
	switch half := len(events) / 2; {
	case !isRejection(err):
		return 0, err
	case half > 0:
		if done, err = l.offer(ctx, events[:half]); err != nil {
			return done, err
		}
		done, err = l.offer(ctx, events[half:])
		return half + done, err
	}
	n.cfg.Logger.Error("a receiver rejected a notice, which is not sent again", "receiver", l.sender.Name, "notice", events[0].Summary, "err", err,
		condition.Event)
	l.setStatus(func(s *Status) { s.Failure, l.rejectedAt = "it rejected a notice of a quota: "+err.Error(), n.now() })
	return 1, nil
}

func (l *Listener) setStatus(change func(*Status)) {
	l.notifier.mu.Lock()
	defer l.notifier.mu.Unlock()
	change(&l.status)
}

// fails reports whether the receiver is still configured, and does not take notices.
func (l *Listener) fails() bool {
	return slices.ContainsFunc(l.notifier.ListenerStatuses(), func(s Status) bool { return s.Name == l.sender.Name })
}
