package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/shortcut"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/limiter/denial"
)

// The defaults of production: how long a check may take, and one hop of it.
const (
	deadline = 500 * time.Millisecond
	hop      = 250 * time.Millisecond
)

var errGone = errors.New("the caller has gone")

// A caller waits for a machine of package route, as a goroutine with its context does.
type caller struct {
	deadline time.Duration // on the clock of node.since; 0 = none
	ended    error
	wake     func() // ends the wait at hand; nil if there is none
}

// leave makes the caller stop waiting, as a cancelled context does.
func (c *caller) leave() {
	if c.ended = errGone; c.wake != nil {
		c.wake()
	}
}

// moment returns the node's current route.Moment.
func (n *node) moment() route.Moment {
	now := n.clock()
	return route.Moment{
		Time: now, View: n.view, Since: n.since(), Leased: n.leased(), Tenure: n.published.Tenure, Alone: n.alone,
		Rights: n.published.Rights, Reach: n.published.Reach, RoundTrip: n.published.RoundTrip,
	}
}

// momentOf returns the node's current route.Moment for a caller.
func (n *node) momentOf(c *caller) route.Moment {
	m := n.moment()
	if m.Deadline, m.Ended = c.deadline, c.ended; c.deadline != 0 && m.Since >= c.deadline {
		m.Ended = errGone
	}
	return m
}

// decide decides a batch, as package forward does. done gets how many takes may stay counted without a verdict
// that rests on them.
func (n *node) decide(b *charge.Batch, c *caller, done func(unsure int)) {
	first, done := n.moment(), n.inTime(done)
	c.deadline = first.Since + n.checkTime()
	var rest []int32
	n.interrupt(func() { rest = n.routing.TakeOwn(first.View, first.Leased, first.Now, b, nil) }, func() {
		withheld := 0
		if len(rest) < len(b.Items) {
			later := n.momentAfter(&first)
			rest, withheld = route.ConfirmOwn(tenure(&first), tenure(&later), b, rest)
		}
		for i, it := range b.Items {
			if !slices.Contains(rest, int32(i)) {
				n.judgeOwner(&first, b.Charges[it.First:it.End])
			}
		}
		shortcuts := n.shortcuts
		if n.w.cfg.Broken == refundNotSeen && b.Charges[0].Intent == bucket.Return {
			shortcuts = shortcut.New(new(denial.Table), n.routing.Overlay)
		}
		pass := &shortcut.Pass{Table: first.View.Table, Now: first.Now, Since: n.since(), Leased: first.Leased, Withheld: withheld > 0}
		if rest = shortcuts.Before(pass, b, rest); pass.Estimated {
			n.reportSoon()
		}
		finish := func(unsure int) {
			shortcuts.After(pass, n.clock().Now, b, rest)
			done(withheld + unsure)
		}
		if len(rest) == 0 {
			finish(0)
			return
		}
		r := new(route.Batch)
		var carryOut func(route.Todo)
		carryOut = func(todo route.Todo) {
			if todo.Done {
				finish(r.Unsure())
				return
			}
			n.do(todo, c, func() { carryOut(r.Step(n.momentOf(c))) })
		}
		carryOut(r.Take(&n.routing, n.momentOf(c), b, rest))
	})
}

// do does what a machine asks for, and then calls next.
func (n *node) do(todo route.Todo, c *caller, next func()) {
	if todo.Again {
		n.preempt(next)
		return
	}
	over, open, until := false, len(todo.Calls), todo.Wait
	wake := func() {
		if over {
			return
		}
		over, c.wake = true, nil
		for _, call := range todo.Calls {
			n.end(call, c)
		}
		next()
	}
	for _, call := range todo.Calls {
		p := call.To.(*peer)
		call.End, until = route.Abandoned, max(until, call.Patience)
		call.Waiter = func() {
			if !over {
				call.End = route.Answered
			}
			if open--; open == 0 {
				wake()
			}
		}
		p.finish(p.out.Put(&call.Call))
		p.pump()
	}
	if todo.Wait > 0 {
		n.parked = append(n.parked, wake)
	}
	if c.wake = wake; c.ended != nil {
		until = 0
	}
	n.after(max(until-n.since(), 0), func() {
		m := n.momentOf(c)
		for _, call := range todo.Calls {
			if over || c.ended != nil || call.End == route.Answered {
				continue
			}
			if call.Extend(call.To.(*peer).out.Due(&call.Call)) {
				until = max(until, call.Patience)
			}
			if grace := call.Grace(&m, until); grace > 0 && !call.Goes {
				until = m.Since + grace
			}
		}
		if left := until - n.since(); left > 0 {
			n.after(left, wake)
		} else {
			wake()
		}
	})
}

// end ends the waiting for a call.
func (n *node) end(call *route.Call, c *caller) {
	w, p := n.w, call.To.(*peer)
	if call.End != route.Answered {
		if call.Goes {
			call.End = route.Left
			return
		}
		if p.out.Abandon(&call.Call, n.since()); !p.linked() {
			w.reach(cancelLost)
		}
		p.pump()
	}
	answered, missed := call.Score(&n.routing, c.ended != nil)
	p.breaker.Note(n.since(), answered, missed)
	p.misses.Add(n.since(), answered, missed)
	for i := range call.Items {
		it := &call.Items[i]
		switch {
		case it.Outcome == wire.NotOwner:
			w.reach(itemRedirected)
		case it.Outcome == wire.Behind:
			w.reach(receiverBehind)
		case it.Outcome == wire.Decided && it.Kind == wire.Take && it.Via == wire.PassOn:
			w.reach(passedOn)
		}
		if w.trace != nil && (it.Outcome != wire.Decided || it.Via != wire.Direct) {
			w.show("%v to %v, partition %d: %+v has outcome %d", n.self, p.to.self, call.Charges[it.First].Hash.Partition(), it.Ask, it.Outcome)
		}
	}
}
