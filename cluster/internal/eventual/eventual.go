// Package eventual decides which checks of policies with `consistency: eventual` may pass without waiting for their owners.
//
// For a bucket of another node, R is what remains by the owner's response to this node's newest call, and at most the limit.
// R is the whole limit if nothing is known, or if that response's reset time has passed. An error or a degraded response makes
// it 0 for one window. With N members, a request passes at once if R ≥ 4 N, and if the unconfirmed hits, with its own, are at
// most max(1, R ÷ 20 N). Hits are unconfirmed until their report has ended.
//
// Once a bucket is empty, each node can therefore add at most max(1, limit ÷ 20 N) hits before it learns that. Together they
// add 5 % of the limit, or one hit for each member. Nothing is ever denied here.
//
// A [Table] is safe for concurrent use. It is handed the time, does no I/O and starts no goroutine.
package eventual

import (
	"errors"
	"math"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter/charge"
)

const (
	// leastPerMember is how many hits must remain for each member. With fewer, the owner decides.
	leastPerMember = 4
	// allowanceDivisor divides what remains. The result is what all members together may leave unconfirmed.
	allowanceDivisor = 20
)

// A Moment is what the rule depends on besides the table.
type Moment struct {
	Now     int64 // by the clock of limits, in nanoseconds since the Unix epoch
	Members int64 // N; at least 1
}

// A Call is one exchange with owners that has ended.
type Call struct {
	Moment               // at its end
	Began  time.Duration // by a monotonic clock; it orders the calls of this node
}

// An entry is what this node knows of one bucket, and what it has admitted.
type entry struct {
	rule *bucket.Rule // the newest that was charged; nil if the entry is free
	// remaining is R until reset, by the response to the call that began at began.
	remaining, reset int64
	began            time.Duration
	// unconfirmed counts the hits whose report has not ended. unsent counts those of them that are in no report yet.
	unconfirmed, unsent int64
}

// left returns R for a limit of most hits.
func (e *entry) left(now, most int64) int64 {
	if now >= e.reset {
		return most
	}
	return min(e.remaining, most)
}

// isPinned reports whether forgetting the entry would lose hits, or let a key near its limit pass again.
func (e *entry) isPinned(m Moment) bool {
	return e.unconfirmed > 0 || e.left(m.Now, math.MaxInt64) < leastPerMember*m.Members
}

// hold adds the hits of a charge to the unconfirmed ones and estimates its status, if the rule lets them pass.
func (e *entry) hold(m Moment, c *bucket.Charge, status *bucket.Status) bool {
	l := &c.Rule.Limit
	most := l.Most()
	left := e.left(m.Now, most)
	allowance := min(max(1, left/(allowanceDivisor*m.Members)), bounds.MaxHits) // one report carries no more
	if left < leastPerMember*m.Members || c.Hits > allowance-e.unconfirmed {
		return false
	}
	e.rule = c.Rule
	e.unconfirmed += c.Hits
	reset := time.Duration(e.reset - m.Now)
	if reset <= 0 {
		reset = resetOfUnused(l, m.Now, e.unconfirmed)
	}
	*status = bucket.Status{Allowed: true, Limit: most, Remaining: left - e.unconfirmed, Reset: reset}
	status.Round(0)
	return true
}

// resetOfUnused returns the reset time of an unused key that takes some hits.
func resetOfUnused(l *bucket.Limit, now, hits int64) time.Duration {
	if l.Holds() {
		return l.Window(now)
	}
	var status bucket.Status
	var unused limit.State
	l.Step(&status, &unused, nil, now, hits, true)
	return status.Reset
}

// learn takes the outcome of a call. A response that a newer one has overtaken can only lower R.
func (e *entry) learn(call Call, c *bucket.Charge, status *bucket.Status, err error) {
	remaining, reset := status.Remaining, call.Now+int64(status.Reset)
	if err != nil || status.Degraded != 0 || status.Cold {
		remaining, reset = 0, call.Now+int64(c.Rule.Limit.Window(call.Now))
	}
	if call.Began > e.began || remaining < e.left(call.Now, math.MaxInt64) {
		e.remaining, e.reset, e.began = remaining, reset, max(call.Began, e.began)
	}
}

// applies reports whether the table may hold the bucket of a charge. A document cannot combine eventual consistency with the
// kinds of limits that are left out here, but a client's record can change its limits.
func applies(c *bucket.Charge, members int64) bool {
	return c.Eventual && c.Rule.Limit.Most() >= leastPerMember*members && c.Traits().Within(bucket.EventualTraits)
}

// Admit lets the charges of one plain check pass and sets their statuses, or reports false and changes no count.
func (t *Table) Admit(m Moment, charges []bucket.Charge, statuses []bucket.Status) bool {
	for i := range charges {
		// A repeat goes to the owner, which may have counted its first attempt.
		if c := &charges[i]; !applies(c, m.Members) || c.Hits == 0 || c.CheckAge != 0 {
			return false
		}
	}
	held, last := 0, len(charges)-1
	for held <= last && t.hold(m, &charges[held], &statuses[held], held == last) {
		held++
	}
	admitted := held > last
	for i := range min(held, last) {
		t.finishHold(&charges[i], admitted)
	}
	return admitted
}

// hold is [entry.hold] for the entry of a charge. If the charge is the last of its check, its hits are then due to be reported.
func (t *Table) hold(m Moment, c *bucket.Charge, status *bucket.Status, isLast bool) bool {
	s := t.lock(c)
	defer s.mu.Unlock()
	at, ok := s.findOrAdd(m, c)
	if !ok || !s.entry(at).hold(m, c, status) {
		return false
	}
	if isLast {
		s.addUnsent(at, c.Hits)
	}
	return true
}

// finishHold makes held hits due to be reported, or drops them.
func (t *Table) finishHold(c *bucket.Charge, admitted bool) {
	s := t.lock(c)
	defer s.mu.Unlock()
	at, _ := s.find(c) // its hits pin the entry
	if admitted {
		s.addUnsent(at, c.Hits)
	} else {
		s.entry(at).unconfirmed -= c.Hits
	}
}

// Learn takes the outcome of a charge that has waited for its owner. err is that of its item.
func (t *Table) Learn(call Call, c *bucket.Charge, status *bucket.Status, err error) {
	if !applies(c, call.Members) {
		return
	}
	s := t.lock(c)
	defer s.mu.Unlock()
	if at, ok := s.findOrAdd(call.Moment, c); ok {
		s.entry(at).learn(call, c, status, err)
	}
}

// Confirm takes the outcome of a report of [Table.TakeReports]. It reports true if the hits are due again, because the queue
// to their owner had no room for them.
func (t *Table) Confirm(call Call, report *bucket.Charge, status *bucket.Status, err error) (isDueAgain bool) {
	s := t.lock(report)
	defer s.mu.Unlock()
	at, _ := s.find(report) // its hits pin the entry
	s.entry(at).learn(call, report, status, err)
	if errors.Is(err, charge.ErrShed) {
		s.addUnsent(at, report.Hits)
		return true
	}
	s.entry(at).unconfirmed -= report.Hits
	return false
}
