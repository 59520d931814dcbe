package alert

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/notify"
)

// Config is what an Alerter is made of.
type Config struct {
	NodeID    string
	Members   watch.Members
	Table     func() []Member
	Leader    func() string // returns the id of the leader, "" if this node knows none
	Cluster   func() string // returns the id of the cluster
	Notes     func() Notes  // returns this node's notes for a diagnosis; nil = it has none
	Receivers []notify.Receiver
	Transport http.RoundTripper // to the receivers; nil = the network
	Dir       statefile.Dir
	Registry  Registry
	Clock     clock.Clock
	Logger    *slog.Logger
	// Stateless says that a dead member cannot return, and has no data directory.
	Stateless bool
}

// A Registry takes the metrics of notifications, and provides those that the rules read.
type Registry interface {
	prometheus.Registerer
	prometheus.Gatherer
}

// roundEvery is the time between two rounds.
const roundEvery = 5 * time.Second

// A pacer is a clock that gives alerts their own rounds and date. With it, a test of real nodes lets minutes pass for
// alerts alone.
type pacer interface {
	AlertRound() time.Duration
	AlertDate() int64
}

// quietRounds is how many rounds a member waits for a judge before it asks whether it is the judge itself.
const quietRounds = 3

// askTime is how long members may take to answer.
const askTime = 2 * time.Second

// An Alerter is one node's part in judging alerts.
type Alerter struct {
	cfg       Config
	round     time.Duration
	date      func() int64
	asker     *fanout.Asker
	notifier  *notify.Notifier
	delivered chan struct{} // holds one element after a receiver has taken a message
	file      *statefile.File
	changed   chan struct{} // holds one element if the state may differ from the file

	saving sync.Mutex // guards saved, and orders the writes of file
	saved  []byte     // the essence of the state in file

	sampling sync.Mutex // guards the next five
	history  history
	sampled  time.Time
	readings readings
	fresh    readings // those of readFresh
	freshAt  time.Time

	mu       sync.Mutex // guards the rest
	state    *state     // the newest that this node has made or was handed; never nil
	own      bool       // this node has made it, so its notifier may know what no other does
	judging  bool
	quiet    int // rounds since a judge was heard
	silences silences
}

// New returns an Alerter, and has it answer other members.
func New(cfg Config) *Alerter {
	a := &Alerter{cfg: cfg, delivered: make(chan struct{}, 1), state: &state{}}
	a.round, a.date = roundEvery, cfg.Clock.Now
	if p, ok := cfg.Clock.(pacer); ok {
		a.round, a.date = p.AlertRound(), p.AlertDate
	}
	a.asker = fanout.NewAsker(cfg.Members, cfg.Logger)
	a.notifier = notify.New(notify.Config{
		Receivers: cfg.Receivers, Cluster: cfg.Cluster, Transport: cfg.Transport, Clock: cfg.Clock, Metrics: cfg.Registry,
		Logger: cfg.Logger, Delivered: func() {
			select {
			case a.delivered <- struct{}{}:
			default:
			}
		},
	})
	a.file, a.changed = cfg.Dir.File("alerts", format.Alerts), make(chan struct{}, 1)
	a.file.Load(a.restore)
	silenceTopic.Handle(cfg.Members, a.takeSilence)
	askTopic.Handle(cfg.Members, a.answer)
	handTopic.Handle(cfg.Members, a.take)
	return a
}

// SetReceivers replaces the receivers of notifications.
func (a *Alerter) SetReceivers(receivers []notify.Receiver) { a.notifier.SetReceivers(receivers) }

// Run samples, judges and notifies until ctx ends.
func (a *Alerter) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer a.save()
	defer wg.Wait()
	wg.Go(func() { a.keepSaved(ctx) })
	wg.Go(func() { a.notifier.Run(ctx) })
	for beat := clock.Beat(a.round); ; {
		select {
		case <-ctx.Done():
			return
		case <-a.delivered:
		case <-beat:
			if a.read(); a.due() {
				a.judge(ctx)
			}
			beat = clock.Beat(a.round)
		}
		a.hand(ctx)
	}
}

func (a *Alerter) now() time.Time { return time.Unix(0, a.date()).UTC() }

// corrected returns a time of the node by the corrected clock, which the ends of silences follow.
func (a *Alerter) corrected(now time.Time) time.Time { return now.Add(-clock.Lead(a.cfg.Clock)) }

func (a *Alerter) leads() bool { return a.cfg.Leader() == a.cfg.NodeID }

// read returns the readings of this node, from a new sample if one is due. It is due half a round early, so that
// members whose clocks differ a little sample in the same round.
func (a *Alerter) read() readings {
	a.sampling.Lock()
	defer a.sampling.Unlock()
	if now := a.now().Add(a.round / 2).Truncate(sampleEvery); now.After(a.sampled) {
		families, _ := a.cfg.Registry.Gather() // with an error, it returns the metrics that it could collect
		a.sampled, a.readings = now, a.history.sample(now, families, queries)
	}
	return a.readings
}

// due counts a round, and reports whether this node may be its judge.
func (a *Alerter) due() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.quiet++
	return a.judging || a.quiet >= quietRounds || a.leads()
}

// answer answers a question.
func (a *Alerter) answer(_ context.Context, q *question) (*answer, error) {
	if q.Fresh {
		out := &answer{Leads: a.leads(), Readings: a.readFresh(), Notes: &Notes{}}
		if a.cfg.Notes != nil {
			*out.Notes = a.cfg.Notes()
		}
		out.Notes.Leader = a.cfg.Leader()
		return out, nil
	}
	out := answer{Leads: a.leads(), Readings: a.read(), Listeners: a.notifier.ListenerStatuses()}
	a.mu.Lock()
	out.Silences = a.silences
	if q.Asker != a.cfg.NodeID {
		if q.Leads && !out.Leads {
			a.resignLocked()
		}
		if a.own {
			out.State = a.ownStateLocked()
		} else if a.state.Serial > q.Has {
			out.State = a.state
		}
	}
	a.mu.Unlock()
	return &out, nil
}

func (a *Alerter) resignLocked() {
	a.judging = false
	a.notifier.Resign()
}

// ownStateLocked returns the state with what this node's receivers have heard by now.
func (a *Alerter) ownStateLocked() *state {
	s := *a.state
	s.Told, s.Receivers = a.notifier.State(), a.notifier.Statuses()
	return &s
}

// hand gives the state to all members, if this node judges. One that misses it gets that of the next round.
func (a *Alerter) hand(ctx context.Context) {
	a.mu.Lock()
	if !a.judging {
		a.mu.Unlock()
		return
	}
	s := a.ownStateLocked()
	s.Serial++
	s.Silences = a.silences
	a.saveSoon()
	a.state = s
	a.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	if _, err := handTopic.Gather(ctx, a.asker, s); err != nil {
		a.cfg.Logger.Warn("the state of alerts was not handed to the members", "err", err, condition.Repeats)
	}
}

// take takes the state that a judge hands out. A node that has judged keeps its own until that judge has heard it.
func (a *Alerter) take(_ context.Context, s *state) (fanout.None, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.silences = a.silences.with(a.now(), s.Silences)
	a.saveSoon()
	if s.Serial > a.state.Serial && (!a.own || slices.Contains(s.Heard, a.cfg.NodeID)) {
		a.resignLocked()
		a.state, a.own, a.quiet = s, false, 0
	}
	return fanout.None{}, nil
}

// Listeners returns the receivers of events that are no alerts.
func (a *Alerter) Listeners() []*notify.Listener { return a.notifier.Listeners() }
