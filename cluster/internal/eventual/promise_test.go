package eventual

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
)

const period = time.Second

// A model is a cluster without faults in simulated time, with one key. Node 0 owns it, in a real store. Requests of one node
// reach the owner in order, and responses may overtake each other.
type model struct {
	t      *testing.T
	random *rand.Rand
	rule   *bucket.Rule
	owner  *chargetest.Buckets
	nodes  []modelNode
	events []event // the next one last
	now    time.Duration

	admitted          map[time.Duration]int64 // hits, by the start of the period in which they were asked for
	denied, estimated int
}

type modelNode struct {
	table       Table
	isDue       bool
	lastArrival time.Duration
}

type event struct {
	at time.Duration
	do func()
}

func newModel(t *testing.T, seed uint64, members int, l bucket.Limit) *model {
	return &model{
		t: t, random: rand.New(rand.NewPCG(seed, 1)), rule: &bucket.Rule{Limit: l, FailMode: bucket.FailLocal},
		owner: chargetest.New(0), nodes: make([]modelNode, members), admitted: map[time.Duration]int64{},
	}
}

func (m *model) moment() Moment {
	return Moment{Now: start + int64(m.now), Members: int64(len(m.nodes))}
}

func (m *model) at(at time.Duration, do func()) {
	i := sort.Search(len(m.events), func(i int) bool { return m.events[i].at <= at })
	m.events = slices.Insert(m.events, i, event{at, do})
}

func (m *model) runUntil(end time.Duration) {
	for len(m.events) > 0 && m.events[len(m.events)-1].at <= end {
		e := m.events[len(m.events)-1]
		m.events, m.now = m.events[:len(m.events)-1], e.at
		e.do()
	}
	m.now = end
}

func (m *model) decide(c bucket.Charge) bucket.Status {
	m.owner.Time.Store(m.moment().Now)
	b := charge.Batch{Items: []charge.Item{{End: 1}}, Charges: []bucket.Charge{c}, Statuses: make([]bucket.Status, 1)}
	m.owner.Decide(m.t.Context(), &b)
	return b.Statuses[0]
}

// call sends a charge to the owner, and passes its response to ended.
func (m *model) call(n *modelNode, c bucket.Charge, ended func(Call, *bucket.Status)) {
	delay := func() time.Duration {
		return 100*time.Microsecond + time.Duration(m.random.Int64N(int64(2*time.Millisecond)))
	}
	began := m.now
	n.lastArrival = max(n.lastArrival, m.now+delay())
	m.at(n.lastArrival, func() {
		status := m.decide(c)
		m.at(m.now+delay(), func() { ended(Call{Moment: m.moment(), Began: began}, &status) })
	})
}

func (m *model) request(node int, hits int64) {
	n, charges := &m.nodes[node], []bucket.Charge{{Rule: m.rule, Hits: hits, Eventual: true}}
	count := func(allowed bool, at time.Duration) {
		if allowed {
			m.admitted[at.Truncate(period)] += hits
		} else {
			m.denied++
		}
	}
	switch {
	case node == 0:
		count(m.decide(charges[0]).Allowed, m.now)
	case n.table.Admit(m.moment(), charges, make([]bucket.Status, 1)):
		count(true, m.now)
		m.estimated++
		if !n.isDue {
			n.isDue = true
			m.at(m.now+10*time.Millisecond, func() { m.report(n) })
		}
	default:
		m.call(n, charges[0], func(call Call, status *bucket.Status) {
			n.table.Learn(call, &charges[0], status, nil)
			count(status.Allowed, call.Began)
		})
	}
}

func (m *model) report(n *modelNode) {
	n.isDue = false
	for _, report := range n.table.TakeReports(nil) {
		m.call(n, report, func(call Call, status *bucket.Status) { n.table.Confirm(call, &report, status, nil) })
	}
}

func limitsOf(count int64) []bucket.Limit {
	return []bucket.Limit{
		{Algorithm: bucket.FixedWindow, Count: count, Period: period},
		{Algorithm: bucket.SlidingWindow, Count: count, Period: period},
		{Algorithm: bucket.SlidingLog, Count: count, Period: period},
		{Algorithm: bucket.TokenBucket, Count: count, Burst: count, Period: period},
	}
}

// Bursts of random sizes come at one node or at all. They end 20 ms before each period does, so every hit counts in its own.
func TestAKeyGetsAtMostFivePercentMore(t *testing.T) {
	estimated := 0
	for seed := range uint64(120) {
		members, count := []int{2, 3, 10, 30}[seed%4], []int64{5, 20, 130, 400, 2000}[seed%5]
		l := limitsOf(count)[seed/20%4]
		m := newModel(t, seed, members, l)
		periods := 1
		if l.Algorithm == bucket.FixedWindow {
			periods = 3
		}
		for p := range periods {
			m.runUntil(time.Duration(p) * period)
			m.sendBursts(m.now+period-20*time.Millisecond, count)
		}
		lastRequest := m.now
		m.runUntil(time.Hour)
		most := count + max(count/20, int64(members))
		if count < leastPerMember*int64(members) {
			most = count
		}
		if l.Algorithm == bucket.TokenBucket {
			most += count * int64(lastRequest+15*time.Millisecond) / int64(period)
		}
		for began, admitted := range m.admitted {
			if admitted > most {
				t.Errorf("seed %d, %d members, %+v: %d hits were admitted from %v on, want at most %d", seed, members, l, admitted, began, most)
			}
		}
		estimated += m.estimated
	}
	if estimated < 2000 {
		t.Errorf("only %d requests passed at once", estimated)
	}
}

func (m *model) sendBursts(until time.Duration, count int64) {
	for range 6 {
		only, gap := m.random.IntN(2*len(m.nodes)), time.Duration(m.random.Int64N(int64(period)/count/2))>>m.random.IntN(12)
		for range m.random.Int64N(count + 1) {
			if m.now+gap > until {
				return
			}
			m.runUntil(m.now + gap)
			node := only
			if only >= len(m.nodes) {
				node = m.random.IntN(len(m.nodes))
			}
			m.request(node, 1+m.random.Int64N(4)/3*m.random.Int64N(5))
		}
		m.runUntil(min(m.now+time.Duration(m.random.IntN(30))*time.Millisecond, until))
	}
}

func TestSteadyTraffic(t *testing.T) {
	const count, periods = 400, 5
	for _, members := range []int{3, 10} {
		for _, l := range limitsOf(count) {
			t.Run(fmt.Sprint(members, " members, algorithm ", l.Algorithm), func(t *testing.T) {
				run := func(members, percent int) (admitted int64, denied int) {
					m := newModel(t, 1, members, l)
					for i := range periods * count * percent / 100 {
						m.runUntil(time.Duration(i) * period * 100 / time.Duration(count*percent))
						m.request(m.random.IntN(members), 1)
					}
					m.runUntil(time.Hour)
					for _, hits := range m.admitted {
						admitted += hits
					}
					return admitted, m.denied
				}
				if _, denied := run(members, 90); denied > 0 {
					t.Errorf("at 90 %% of the limit, %d requests were denied", denied)
				}
				got, _ := run(members, 200)
				if exact, _ := run(1, 200); 100*got > 101*exact {
					t.Errorf("at twice the limit, %d requests were admitted, and %d by the owner alone: want at most 1 %% more", got, exact)
				}
			})
		}
	}
}
