package accuracy

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var totalsTopic = fanout.LegacyTopic("watch.accuracy.totals", fanout.Verbatim[string](), fanout.Proto[*weirv1.Accuracy]())

// A tally counts the checks of one round.
type tally struct {
	judged, over, under int64
	leftOut             [reasons]int64
	example             rule // of a wrong decision
}

// Each window has stepsOfWindow whole steps and one that grows, so it is up to a step longer than its name.
const stepsOfWindow = 12

// A step is the counts of a span of time.
type step struct {
	number                       int64 // of such spans since the Unix epoch
	judged, over, under, leftOut int64
}

func stepAt(w watch.Window, now int64) int64 {
	return int64(time.Duration(now) / (w.Length / stepsOfWindow))
}

// A ledger has what this node has counted as the judge.
type ledger struct {
	judged, over, under prometheus.Counter
	leftOut             [reasons]prometheus.Counter

	mu    sync.Mutex
	steps map[watch.Window][]step // guarded by mu: the oldest first
}

func newLedger(metrics prometheus.Registerer) *ledger {
	judged := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "weir_accuracy_judged_total", Help: "Checks of sampled keys that were evaluated for accuracy, at all nodes.",
	})
	wrong := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_accuracy_wrong_total", Help: "Evaluated checks that were admitted (over) or denied (under) wrongly.",
	}, []string{"kind"})
	leftOut := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_accuracy_left_out_total", Help: "Checks of sampled keys that could not be evaluated.",
	}, []string{"reason"})
	metrics.MustRegister(judged, wrong, leftOut)
	l := &ledger{
		judged: judged, over: wrong.WithLabelValues("over"), under: wrong.WithLabelValues("under"),
		steps: map[watch.Window][]step{watch.Minute: nil, watch.TenMinutes: nil, watch.Hour: nil, watch.Day: nil, watch.Week: nil},
	}
	for r := byStart; r < reasons; r++ {
		l.leftOut[r] = leftOut.WithLabelValues(reasonNames[r])
	}
	return l
}

func (l *ledger) add(now int64, t *tally) {
	l.judged.Add(float64(t.judged))
	l.over.Add(float64(t.over))
	l.under.Add(float64(t.under))
	var leftOut int64
	for r := byStart; r < reasons; r++ {
		l.leftOut[r].Add(float64(t.leftOut[r]))
		leftOut += t.leftOut[r]
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for w, steps := range l.steps {
		number := stepAt(w, now)
		if len(steps) == 0 || steps[len(steps)-1].number < number {
			steps = append(slices.DeleteFunc(steps, func(s step) bool { return s.number < number-stepsOfWindow }), step{number: number})
		}
		s := &steps[len(steps)-1]
		s.judged, s.over, s.under, s.leftOut = s.judged+t.judged, s.over+t.over, s.under+t.under, s.leftOut+leftOut
		l.steps[w] = steps
	}
}

func (l *ledger) sum(w watch.Window, now int64) *weirv1.Accuracy {
	l.mu.Lock()
	defer l.mu.Unlock()
	sum := &weirv1.Accuracy{}
	for _, s := range l.steps[w] {
		if s.number >= stepAt(w, now)-stepsOfWindow {
			addTo(sum, &weirv1.Accuracy{Judged: uint64(s.judged), Over: uint64(s.over), Under: uint64(s.under), LeftOut: uint64(s.leftOut)})
		}
	}
	return sum
}

func addTo(sum, a *weirv1.Accuracy) {
	sum.Judged += a.GetJudged()
	sum.Over += a.GetOver()
	sum.Under += a.GetUnder()
	sum.LeftOut += a.GetLeftOut()
}

// answerTotals returns this node's counts in the window that is named.
func (m *Meter) answerTotals(_ context.Context, window string) (*weirv1.Accuracy, error) {
	w, err := watch.ParseWindow(window, watch.TenMinutes, watch.Week)
	if err != nil {
		return nil, err
	}
	return m.ledger.sum(w, m.cfg.Clock.Now()), nil
}

// Totals returns the counts of all members that answer.
func (m *Meter) Totals(ctx context.Context, w watch.Window) *weirv1.Accuracy {
	sum := &weirv1.Accuracy{}
	answers, _ := watch.Ask(ctx, m.asker, totalsTopic, w.Name) // a text needs no encoding
	for _, a := range answers.Of {
		addTo(sum, a)
	}
	return sum
}
