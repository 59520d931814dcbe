// Package notify tells receivers of alerts: signed webhooks, Slack, PagerDuty and Alertmanager.
//
// The node that judges alerts calls [Notifier.Update] with those that fire. For each receiver, a goroutine sends
// what that one has not heard yet, and tries again until it has. [Notifier.State] says what each has heard, so that
// another node can go on without repeating it. A message is sent at least once: twice if a node dies between the
// receiver's answer and the hand-over of its state.
package notify

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/netstack"
)

// Config is what a Notifier is made of.
type Config struct {
	Receivers []Receiver
	Cluster   func() string // returns the cluster's id, which tells its alerts from those of other clusters
	// Delivered is called after a receiver has taken a message, when State has changed. It must not block. May be nil.
	Delivered func()
	Transport http.RoundTripper // nil = one of its own, which heeds HTTPS_PROXY
	Clock     clock.Clock
	Metrics   prometheus.Registerer
	Logger    *slog.Logger
}

// The pause between two messages to a receiver. It doubles with each failure.
const (
	shortestPause = time.Second
	longestPause  = time.Minute
)

// A Notifier is safe for concurrent use.
type Notifier struct {
	cfg      Config
	client   *http.Client
	outcomes *prometheus.CounterVec
	up       *prometheus.GaugeVec
	reload   chan struct{} // holds one element after SetReceivers

	mu      sync.Mutex
	active  bool       // guarded by mu: this node judges
	senders []*sender  // guarded by mu; only Run replaces them
	next    []Receiver // guarded by mu: those of the latest SetReceivers
}

// A sender serves one receiver.
type sender struct {
	Receiver
	wake    chan struct{} // holds one element after a change
	ledger  ledger        // guarded by Notifier.mu
	failure string        // guarded by Notifier.mu: of the latest attempt
	gone    bool          // guarded by Notifier.mu: it has answered 410, and gets nothing more
	keys    [][]byte      // the first one signs; only its goroutine uses them

	listener *Listener // guarded by Notifier.mu; nil until it is asked for
}

// status returns how the receiver fares, and whether it has failed to get something. Notifier.mu is held.
func (s *sender) status(now time.Time) (_ Status, failing bool) {
	out := Status{s.Name, s.Type, len(s.ledger.due(now, kinds[s.Type].size, 0)), s.failure}
	failing = s.gone || s.failure != "" && out.Waiting > 0
	for _, e := range s.ledger {
		out.Failure, failing = cmp.Or(out.Failure, e.refusal), failing || e.refusal != ""
	}
	return out, failing
}

// New returns a Notifier that sends nothing before Update.
func New(cfg Config) *Notifier {
	if cfg.Transport == nil {
		cfg.Transport = &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: netstack.Dialer(), DisableKeepAlives: true}
	}
	n := &Notifier{cfg: cfg, outcomes: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_notifications_total", Help: "Messages to receivers of alerts, by outcome (sent, failed).",
	}, []string{"receiver", "outcome"})}
	// A redirect would turn the POST into a GET that succeeds, or carry a secret elsewhere.
	n.client = &http.Client{Transport: cfg.Transport, CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}}
	n.up = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "weir_receiver_up", Help: "0 if a receiver fails or has rejected an alert, else 1; at the node that sends.",
	}, []string{"receiver"})
	n.reload, n.next = make(chan struct{}, 1), cfg.Receivers
	n.replaceSenders()
	cfg.Metrics.MustRegister(n.outcomes, n.up)
	return n
}

// SetReceivers replaces the receivers once the messages in flight are answered. A receiver with a known name is not
// told again what it has heard, and is offered again what it has rejected.
func (n *Notifier) SetReceivers(receivers []Receiver) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.next = receivers
	select {
	case n.reload <- struct{}{}:
	default:
	}
}

// replaceSenders makes the senders of n.next. No sender runs meanwhile.
func (n *Notifier) replaceSenders() {
	n.mu.Lock()
	defer n.mu.Unlock()
	old := n.senders
	n.senders = nil
	n.up.Reset()
	for _, r := range n.next {
		s := &sender{Receiver: r, wake: make(chan struct{}, 1), ledger: ledger{}, keys: keysOf(&r)}
		if i := slices.IndexFunc(old, func(o *sender) bool { return o.Name == r.Name }); i >= 0 {
			s.ledger = old[i].ledger
		}
		for _, e := range s.ledger {
			e.refusal = ""
		}
		n.senders = append(n.senders, s)
		n.outcomes.WithLabelValues(r.Name, "sent") // a rate needs the zero before the first message
		n.outcomes.WithLabelValues(r.Name, "failed")
	}
}

func (n *Notifier) now() time.Time { return time.Unix(0, n.cfg.Clock.Now()).UTC() }

// Update says which alerts fire; the others are resolved. From now on this node sends.
func (n *Notifier) Update(firing []Alert) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.active = true
	for _, s := range n.senders {
		wanted := slices.DeleteFunc(slices.Clone(firing), func(a Alert) bool { return slices.Index(severities, a.Severity) < s.least })
		if dropped := s.ledger.update(n.now(), wanted); dropped > 0 {
			n.outcomes.WithLabelValues(s.Name, "failed").Add(float64(dropped))
		}
		up := 1.0
		if _, failing := s.status(n.now()); failing {
			up = 0
		}
		n.up.WithLabelValues(s.Name).Set(up)
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// Resign ends sending until the next Update: another node judges.
func (n *Notifier) Resign() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.active = false
	n.up.Reset()
}

// State returns what each receiver has heard, and has yet to hear.
func (n *Notifier) State() []byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	state := map[string]ledger{}
	for _, s := range n.senders {
		state[s.Name] = s.ledger
	}
	text, _ := json.Marshal(state) // texts and times of this era always have JSON
	return text
}

// Restore takes over the State of another node. Receivers are matched by name.
func (n *Notifier) Restore(text []byte) error { return n.read(text, true) }

// Merge adds the State of a node that has sent beside this one. What that node has told is not repeated, and the
// next Update resolves what only that node has seen.
func (n *Notifier) Merge(text []byte) error { return n.read(text, false) }

func (n *Notifier) read(text []byte, replace bool) error {
	var state map[string]ledger
	if err := json.Unmarshal(text, &state); err != nil {
		return fmt.Errorf("read the state of notifications: %w", err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.senders {
		if other, ok := state[s.Name]; ok {
			if replace {
				clear(s.ledger)
			}
			s.ledger.add(other)
		}
	}
	return nil
}

// A Status is how a receiver fares.
type Status struct {
	Name, Type string
	Waiting    int    // messages that it has yet to take
	Failure    string // why the latest attempt failed; empty if it did not
}

// Statuses returns how the receivers fare at this node.
func (n *Notifier) Statuses() (all []Status) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.senders {
		status, _ := s.status(n.now())
		all = append(all, status)
	}
	return all
}

// Run sends until ctx ends.
func (n *Notifier) Run(ctx context.Context) {
	for ctx.Err() == nil {
		var wg sync.WaitGroup
		running, stop := context.WithCancel(ctx)
		for _, s := range n.senders {
			wg.Go(func() { n.serve(ctx, running.Done(), s) })
		}
		select {
		case <-ctx.Done():
		case <-n.reload:
		}
		stop()
		wg.Wait()
		n.replaceSenders()
	}
}

// serve sends the messages of one receiver, one at a time, until stop is closed. After a failure it tries the next
// that is due, so that a message which the receiver refuses does not hold up the others.
func (n *Notifier) serve(ctx context.Context, stop <-chan struct{}, s *sender) {
	for failures := 0; ; {
		g, ok := n.due(s, failures)
		if !ok {
			select {
			case <-stop:
				return
			case <-s.wake:
				continue
			}
		}
		err := n.send(ctx, s, g)
		if ctx.Err() != nil && err != nil {
			return
		}
		n.note(s, g, err)
		if failures++; err == nil {
			failures = 0
		}
		select {
		case <-stop:
			return
		case <-time.After(pauseAfter(failures, err)):
		}
	}
}

// pauseAfter returns the time until the next message, after some failures in a row of which err is the last.
func pauseAfter(failures int, err error) time.Duration {
	pause := min(shortestPause<<min(max(failures-1, 0), 10), longestPause)
	if r, ok := errors.AsType[*refusal](err); ok {
		pause = max(pause, r.retryAfter)
	}
	return pause
}

// due returns one of the messages that this node owes a receiver, after skipping some.
func (n *Notifier) due(s *sender, skip int) (group, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	groups := s.ledger.due(n.now(), kinds[s.Type].size, kinds[s.Type].refresh)
	if !n.active || s.gone || len(groups) == 0 {
		return group{}, false
	}
	g := groups[skip%len(groups)]
	s.ledger.setSending(g, true)
	return g, true
}

// note records the outcome of an attempt.
func (n *Notifier) note(s *sender, g group, err error) {
	failure, outcome := "", "sent"
	if err != nil {
		failure, outcome = err.Error(), "failed"
	}
	cluster, gone := n.cfg.Cluster(), refusedWith(err, http.StatusGone)
	rejected := isRejection(err)
	n.mu.Lock()
	before := s.failure
	s.failure, s.gone = failure, gone
	s.ledger.setSending(g, false)
	if err == nil {
		s.ledger.told(n.now(), cluster, g)
	} else if rejected {
		s.ledger.rejected(g, failure)
	}
	n.mu.Unlock()
	n.outcomes.WithLabelValues(s.Name, outcome).Inc()
	switch {
	case gone, rejected:
		n.cfg.Logger.Error("a receiver rejected a notification; correct the file of receivers and send SIGHUP",
			"receiver", s.Name, "alert", g.entries[0].Name, "err", err,
			condition.While(func() bool { return n.fails(s.Name) }), condition.Alert("NotificationsFail"))
	case err != nil && before == "":
		n.cfg.Logger.Warn("a notification failed and will be sent again", "receiver", s.Name, "alert", g.entries[0].Name, "err", err,
			condition.While(func() bool { return n.fails(s.Name) }), condition.Alert("NotificationsFail"))
	case err == nil && before != "":
		n.cfg.Logger.Info("a receiver takes notifications again", "receiver", s.Name)
	}
	if err == nil && n.cfg.Delivered != nil {
		n.cfg.Delivered()
	}
}

// fails reports whether this node sends the alerts, and a receiver does not take them.
func (n *Notifier) fails(receiver string) bool {
	failing := slices.ContainsFunc(n.Statuses(), func(s Status) bool { return s.Name == receiver && s.Failure != "" })
	n.mu.Lock()
	defer n.mu.Unlock()
	return failing && n.active
}
