package shed

import (
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// maxCallers is how many pairs of domain and caller have a series of their own.
	maxCallers = 32
	// callerTime is how long such a series is kept after its last refusal.
	callerTime = 10 * time.Minute
	// overloadTime is how long a node counts as overloaded after the last sign of it.
	overloadTime = time.Second
)

var callersDesc = prometheus.NewDesc("weir_overload_refused_total",
	"Calls that were refused because the node could not start them in time, by their domain and caller.",
	[]string{"domain", "caller"}, nil)

// start is the zero of the monotonic times in this file.
var start = time.Now()

type caller struct{ domain, name string }

type refusals struct {
	count int64
	last  time.Duration
}

// callers counts the refusals of the queue by who was refused.
type callers struct {
	mu sync.Mutex
	by map[caller]refusals // guarded by mu
}

// Refuse counts a call that the queue has refused. The queue is fair, so its caller is one of those that cause the
// overload. The names must be valid UTF-8.
func (c *Counts) Refuse(domain, name string) {
	if c == nil {
		return
	}
	c.Add(Queue)
	c.MarkOverloaded()
	c.callers.mu.Lock()
	defer c.callers.mu.Unlock()
	if c.callers.by == nil {
		c.callers.by = map[caller]refusals{}
	}
	by, who := c.callers.by, caller{domain, name}
	if by[who].count == 0 && len(by) >= maxCallers {
		who.name = "_other"
	}
	if by[who].count == 0 && len(by) >= 2*maxCallers {
		who.domain = "_other"
	}
	by[who] = refusals{by[who].count + 1, time.Since(start)}
}

// MarkOverloaded records that calls have to wait for their turn.
func (c *Counts) MarkOverloaded() {
	if c != nil {
		c.overloadedUntil.Store(int64(time.Since(start) + overloadTime))
	}
}

// Overloaded reports whether calls had to wait, or were refused by the queue, within the last second.
func (c *Counts) Overloaded() bool {
	if c == nil {
		return false
	}
	until := c.overloadedUntil.Load()
	return until != 0 && int64(time.Since(start)) < until // in virtual time, the time since start may be negative
}

func (c *callers) collect(ch chan<- prometheus.Metric) {
	c.mu.Lock()
	maps.DeleteFunc(c.by, func(_ caller, r refusals) bool { return time.Since(start)-r.last > callerTime })
	by := maps.Clone(c.by)
	c.mu.Unlock()
	for who, r := range by {
		ch <- prometheus.MustNewConstMetric(callersDesc, prometheus.CounterValue, float64(r.count), who.domain, who.name)
	}
}
