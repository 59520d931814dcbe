package region

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/internal/slots"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/billing/spending"
)

// A region that has lost counts says when, in the first updates of each series. The others then hold on to the states that
// it sent before, and send them back. It takes each as it would take a copy of unknown age: the higher count wins.

const (
	// backlogWait is how long a region waits before it sends the backlogs of token and leaky buckets, and between two such
	// rounds. They hold the hits of all regions, so they must come after the totals of all.
	backlogWait = int64(2 * time.Second)
	// backlogRounds is how often they are sent, since a region ignores them while it lacks a total.
	backlogRounds = 4
	// backlogTime is for how long after its loss a region says that it awaits them.
	backlogTime = int64(time.Minute)
	// noLoss is what a region says that has lost nothing.
	noLoss = 1
	// copyTime is for how long after a loss a copy of the partition may come.
	copyTime = int64(time.Hour)
)

// lostAt returns when the partition lost buckets that a global rule would still count, or noLoss.
func (r *regions) lostAt(p *Links, now int64) int64 {
	since := p.table.Cold().Since
	for _, rule := range r.rules {
		if rules.Remembers(rule, since, now) {
			return max(since, noLoss)
		}
	}
	return noLoss
}

// awaitsBacklogs reports whether the partition has lost buckets so lately that a region has yet to send them back.
func (l *link) awaitsBacklogs(p *Links, now int64) bool {
	since := p.table.Cold().Since
	return since != 0 && now-since < backlogTime && now-l.wholeSince < backlogWait+int64(Beat)
}

// holdOn reports whether a region's state is to be kept in place of one with so many hits, because the region has lost it.
// The state is then sent back.
func (p *Links) holdOn(l *link, foreign *record.Foreign, hits, now int64) bool {
	s, rule := foreign.Read()
	if rule == nil || !foreign.Held() && s.Last >= l.lost || p.table.Hits(&s, max(now, s.Last)) <= hits {
		return false
	}
	foreign.Hold()
	if len(l.owed) <= 2*p.table.Live() { // a longer list repeats names
		l.owed = append(l.owed, foreign.Bucket())
	}
	return true
}

// restoreBalances starts the global balances of a partition from their checkpoints, if both this region and that of a link
// have lost counts. Neither may have anything to send back then, and a balance without a bucket would not be sent.
func (p *Links) restoreBalances(l *link, r *regions, partition int, now int64) {
	if l.lost == 0 || p.table.Cold().Lost() == 0 {
		return
	}
	for _, stated := range r.rules {
		if !stated.Limit.IsBalance() {
			continue
		}
		rule := stated.With(stated.Limit)
		rule.Terms.Known = true
		if rule.PartitionMode == rules.PartitionStrict { // the client's grants are not known here, and it must stay denied
			rule.Limit.Count = limit.MaxCount
		}
		for _, e := range p.table.Checkpoints().In(partition) {
			name := rules.Hash(e.Bucket)
			if e.Region == 0 && e.Limit == spending.LimitOf(rule.Hash.Hi) && name.Xor(rule.Hash).Partition() == partition {
				p.table.Ensure(name, rule, now) // without memory, the next request of the client starts it
			}
		}
	}
}

// oweHeld makes a link send back all states that are held for its region.
func (p *Links) oweHeld(l *link, to RegionID) {
	l.owed = nil
	for foreign := range record.AllForeign(p.table, uint64(to)) {
		if foreign.Held() {
			l.owed = append(l.owed, foreign.Bucket())
		}
	}
}

// anotherHasLost reports whether another region has lost counts.
func (p *Links) anotherHasLost() bool {
	return slices.ContainsFunc(p.each, func(l link) bool { return l.lost != 0 })
}

// planBacklogs has the backlogs sent to all regions if one has lost counts. Its totals lack those hits for good, so a third
// region that has missed them gets them in no other way.
func (p *Links) planBacklogs(now int64) {
	for i := 0; i < len(p.each) && p.anotherHasLost(); i++ {
		p.each[i].backlogsAt, p.each[i].backlogRounds = now+backlogWait, backlogRounds
	}
}

// oweBacklogs makes a link send the backlogs, once they are due.
func (p *Links) oweBacklogs(l *link, now int64) {
	if l.backlogRounds == 0 || now < l.backlogsAt {
		return
	}
	l.backlogsAt, l.backlogRounds = now+backlogWait, l.backlogRounds-1
	for s, rule := range p.table.All() {
		if p.Backlog(&s, rule, max(now, s.Last)) > 0 {
			l.owed = append(l.owed, s.Name())
		}
	}
}

// appendOwed writes what this region knows of a bucket that another one has lost.
func (w *UpdateWriter) appendOwed(p *Links, name rules.Hash, to RegionID, r *regions, u *Update) {
	foreign := record.ForeignOf(p.table, name, uint64(to))
	s, rule := foreign.Read()
	var local *rules.Rule
	if foreign.Held() {
		local = r.ruleOfForeign(name, rule, u.Partition)
	} else if s, rule = p.table.Get(name); rule != nil && rule.Limit.Drains() {
		local = r.rules[rule.Hash]
	}
	if local == nil {
		return
	}
	var e slots.Entry
	w.cells = p.table.CopyReal(&e, &s, u.Time, w.cells[:0])
	if e.Rule != nil {
		w.begin(sentRule{e.Rule, local.Hash, true}, name)
		e.Gen, e.Until = 0, 0
		w.buf = e.Append(w.buf, w.cells, u.Time)
	}
}

// ruleOfForeign returns the global rule of a bucket of which only another region's state is known, or nil.
func (r *regions) ruleOfForeign(bucket rules.Hash, kept *rules.Rule, partition int) *rules.Rule {
	for hash, rule := range r.rules {
		if bucket.Xor(hash).Partition() == partition && record.IsForeignOf(kept, rule) {
			return rule
		}
	}
	return nil
}

// hasAllTotals reports whether the hits of all other regions have come. A backlog has those too, so they would count twice
// if they came after it.
func (p *Links) hasAllTotals(now int64) bool {
	return !slices.ContainsFunc(p.each, func(l link) bool { return !l.whole || now-l.current > backlogWait })
}

// takeBack gives a bucket the hits that another region has sent back, and reports whether memory has room.
func (p *Links) takeBack(e slots.Entry, cells []limit.Cell, now int64) bool {
	t := p.table
	own, has := t.Get(e.Name)
	wanted := t.Cold().Since != 0
	if e.Rule.Limit.Drains() {
		wanted = (wanted || p.anotherHasLost()) && p.hasAllTotals(now)
	}
	if !wanted || t.HoldsOther(e.Name, e.Rule.Hash) || own.Resets() > 0 {
		return true
	}
	theirs, given := e.Hits(cells, now), record.GivenOf(t, e.Name)
	if before, _ := given.Hits(now); t.AwaitsCopy() && theirs > before {
		given.Set(e.Rule.Domain, now, min(e.Rule.Limit.Forgets(now), now+copyTime), theirs, now)
	}
	switch {
	case has == nil:
		e.Gen, e.Last, e.Until = 0, min(e.Last, now), 0
		return t.Admit(e.Name, e.Rule, now) && t.Replace(&e, cells, now)
	case t.LacksCopy(&own) && !has.Limit.Drains():
		was := e.State
		if held := e.Cells(cells); len(held) > 0 && !t.Hold(&was, e.Rule, held) {
			return false
		}
		t.Amend(e.Name, &e.Rule.Limit, &was, now)
		return true
	case t.LacksCopy(&own):
		t.Amend(e.Name, &has.Limit, new(limit.State), now)
	}
	room := true
	t.Change(e.Name, func(s *slots.Slot, rule *rules.Rule) bool {
		s.Last = max(s.Last, now)
		missed := max(theirs-t.Hits(s, s.Last), 0)
		room = rule.Limit.Report(&s.State, &limit.Place{Heap: t.Heap()}, s.Last, missed)
		return missed > 0
	})
	return room
}
