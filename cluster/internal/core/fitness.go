package core

import (
	"slices"
	"time"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/skew"
	"github.com/weir-io/weir/ring"
)

// A Standing is the leader's judgement of whether a member that holds a lease should own rows.
type Standing uint8

// The standings, from best to worst.
const (
	Fit        Standing = iota
	Returned            // it lost its rows by force a short time ago, and gets none yet
	ClockOff            // its skew is above [skew.Hold]: it gets no further rows
	ClockWrong          // its skew is above [skew.Drain]: it is drained
	Gray                // it renews its lease but answers no checks in time: it is drained
	Fenced              // it is gray and did not hand its rows over: its lease is not renewed
)

// String returns the standing as a label of metrics, as "clock_off".
func (s Standing) String() string {
	return [...]string{"fit", "returned", "clock_off", "clock_wrong", "gray", "fenced"}[s]
}

// drains reports whether the rows of a member of this standing move to others.
func (s Standing) drains() bool { return s >= ClockWrong }

const (
	returnWait = 10 * time.Second // a member that was silent renews for so long before it gets rows, at first
	skewWait   = time.Second      // a clock is wrong for so long before its member is drained
	lagWait    = 5 * time.Second  // after an outage, replicas have so long to catch up before their lag counts
	apartFor   = 30 * time.Second // an owner sends no copies to a member that did not keep up

	grayReporters = 2                // so many peers report a member as slow,
	grayWait      = 3 * time.Second  // for so long, before it is gray
	fenceWait     = 10 * time.Second // a gray member has so long to hand its rows over
	reportLasts   = 2 * time.Second  // a report of a broken link counts for so long, unless the next renewal replaces it
	renewalLasts  = 4 * time.Second  // a member whose last renewal is older is about to be silent: it is neither gray nor a reporter

	// A member without rows gets no checks, so only new rows show whether it has recovered. It gets them
	// after a rest. The first rest of a gray member is grayRest, and that of a silent one returnWait.
	grayRest = 30 * time.Second
	// A rest grows by restFactor each time that the member loses its rows again, up to maxRest.
	restFactor = 4
	maxRest    = 32 * time.Minute
	// forgiveAfter is how long a member must be fit for its next rest to be the first again.
	forgiveAfter = 10 * time.Minute
)

// A streak measures for how long a condition has held without a break.
type streak struct {
	on    bool
	since int64 // monotonic time
}

// lasted notes whether the condition holds now, and reports whether it has done so for d.
func (s *streak) lasted(now event.Time, holds bool, d time.Duration) bool {
	if holds && !s.on {
		s.since = now.Mono
	}
	s.on = holds
	return holds && now.Mono-s.since >= int64(d)
}

// A record is what the leader knows of the fitness of one member. Times are monotonic.
type record struct {
	who      event.Process
	standing Standing
	since    int64 // from when on this leader has seen it renew

	slow     []event.Process         // the peers that this member reported in its latest renewal
	cutOff   []event.Process         // the members that it reported as cut off from the leader
	reported int64                   // when that renewal came
	apart    map[event.Process]int64 // until when this member sends no copies to a peer

	wrong, accused, gray, fit streak
	grayUntil, heldUntil      int64
	rest                      time.Duration // of the latest time that the member lost its rows
	owned                     bool          // it owned rows when it was last judged
}

// A fitness has a record for each member. It is not replicated: a new leader begins without records,
// and learns from pings and renewals within seconds what still holds.
type fitness struct {
	records []*record // in the order of the list of members that was judged last

	// owns is the result of owners for table.
	table *ring.Table
	owns  map[string]bool
}

// find returns the record of a process, nil if it is no member.
func (f *fitness) find(p event.Process) *record {
	if i := slices.IndexFunc(f.records, func(r *record) bool { return r.who == p }); i >= 0 {
		return f.records[i]
	}
	return nil
}

// report notes what a renewal says about other members. The word of a process without a lease does not
// count: it was probably cut off or paused itself.
func (f *fitness) report(now event.Time, from event.Process, m *Renew) {
	r := f.find(from)
	if r == nil || !m.Leased {
		return
	}
	r.slow, r.cutOff, r.reported = m.Slow, m.CutOff, now.Mono
	for _, p := range m.Lagging {
		if o := f.find(p); o != nil && now.Mono-max(r.since, o.since) > int64(lagWait) {
			r.apart[p] = now.Mono + int64(apartFor)
		}
	}
}

// judge gives each member its standing, and returns a [Judged] for each standing that has changed.
func (f *fitness) judge(now event.Time, members []ring.Member, t *ring.Table, clocks skew.Survey) (news []Effect) {
	records := make([]*record, len(members))
	for i, m := range members {
		who := event.Process{ID: m.ID, Boot: m.Boot}
		if records[i] = f.find(who); records[i] == nil {
			records[i] = &record{who: who, since: now.Mono, apart: map[event.Process]int64{}}
		}
	}
	f.records = records
	if clocks.Split() {
		clocks = skew.Survey{}
	}
	standings, takers, owns := make([]Standing, len(members)), false, f.owners(t)
	for i, r := range records {
		if members[i].State == ring.Silent {
			f.silence(now, r)
		}
		r.owned = members[i].State != ring.Silent && owns[r.who.ID]
		f.accuse(now, r)
		standings[i] = r.judge(now, t, clocks)
		if r.fit.lasted(now, standings[i] == Fit, forgiveAfter) {
			r.rest = 0
		}
		takers = takers || members[i].State == ring.Up && !standings[i].drains()
	}
	for i, r := range records {
		if !takers || members[i].State == ring.Silent && standings[i] == Returned {
			standings[i] = Fit // an unfit owner is better than none, and a silent one has not returned
		}
		if r.standing != standings[i] {
			r.standing = standings[i]
			news = append(news, r.judged())
		}
	}
	return news
}

// silence notes that a member has lost its lease. That explains why copies from and to it fell behind.
func (f *fitness) silence(now event.Time, r *record) {
	if r.owned && now.Mono >= r.grayUntil { // a gray member has its rest already
		r.lengthenRest(returnWait)
	}
	r.since, r.heldUntil = now.Mono, now.Mono+int64(max(returnWait, r.rest))
	clear(r.apart)
	for _, o := range f.records {
		delete(o.apart, r.who)
	}
}

// extendRests keeps each resting member without rows until it has answered the leader's pings for returnWait. With rows,
// a member that still loses packets would lose its lease again, and borrow the shares that the others need for its keys.
func (f *fitness) extendRests(now event.Time, leader event.Process, alive []event.Process) {
	for _, r := range f.records {
		rests := now.Mono < max(r.grayUntil, r.heldUntil)
		if rests && r.who != leader && !slices.Contains(alive, r.who) {
			r.heldUntil = max(r.heldUntil, now.Mono+int64(returnWait))
		}
	}
}

// accuse makes a member gray if enough peers have reported it for long enough. Only one member is gray at
// a time: if many are slow, the cluster is overloaded, and fewer owners would make that worse.
func (f *fitness) accuse(now event.Time, r *record) {
	reporters, taken := 0, false
	for _, o := range f.records {
		if o != r && o.renews(now) && slices.Contains(o.slow, r.who) {
			reporters++
		}
		taken = taken || now.Mono < o.grayUntil
	}
	accused := r.accused.lasted(now, r.owned && reporters >= grayReporters, grayWait)
	if accused && r.renews(now) && !taken {
		r.lengthenRest(grayRest)
		r.grayUntil = now.Mono + int64(r.rest)
	}
}

// renews reports whether the member has lately renewed a lease that it held.
func (r *record) renews(now event.Time) bool { return now.Mono-r.reported < int64(renewalLasts) }

func (r *record) judged() Judged {
	j := Judged{Member: r.who, Standing: r.standing}
	if r.standing == Returned && r.rest > returnWait {
		j.Rest = r.rest
	}
	return j
}

// lengthenRest sets the rest that follows a loss of the member's rows.
func (r *record) lengthenRest(first time.Duration) {
	r.rest = min(max(first, restFactor*r.rest), maxRest)
}

// owners returns the ids of the members that own rows in a table.
func (f *fitness) owners(t *ring.Table) map[string]bool {
	if f.table != t {
		f.table, f.owns = t, map[string]bool{}
		for _, m := range t.Members {
			f.owns[m.ID] = t.Owned(m.ID) > 0
		}
	}
	return f.owns
}

// reportsBrokenLink reports whether a voter has lately reported a member that is cut off from this leader.
func (f *fitness) reportsBrokenLink(now event.Time, voters []string) bool {
	return slices.ContainsFunc(f.records, func(r *record) bool {
		return len(r.cutOff) > 0 && now.Mono-r.reported < int64(reportLasts) && slices.Contains(voters, r.who.ID)
	})
}

// judge returns the worst standing that applies to the member.
func (r *record) judge(now event.Time, t *ring.Table, clocks skew.Survey) Standing {
	off, _ := clocks.Of(r.who.ID)
	wrong := r.wrong.lasted(now, off.Abs() > skew.Drain, skewWait)
	gray := now.Mono < r.grayUntil
	switch {
	case r.gray.lasted(now, gray, fenceWait) && t.Owned(r.who.ID) > 0:
		return Fenced
	case gray:
		return Gray
	case wrong:
		return ClockWrong
	case off.Abs() > skew.Hold:
		return ClockOff
	case now.Mono < r.heldUntil:
		return Returned
	}
	return Fit
}

// restrict returns the members that were judged last as placement is to see them, and what the plan is
// to avoid.
func (f *fitness) restrict(now event.Time, members []ring.Member) (placed []ring.Member, avoid ring.Avoid) {
	placed = slices.Clone(members)
	for i, r := range f.records {
		if r.standing.drains() && placed[i].State == ring.Up {
			placed[i].State = ring.Leaving
		}
		if r.standing != Fit {
			avoid.Owners = append(avoid.Owners, int16(i))
		}
		for j, o := range f.records {
			if now.Mono < r.apart[o.who] {
				avoid.Copies = append(avoid.Copies, ring.Copy{From: int16(i), To: int16(j)})
			}
		}
	}
	return placed, avoid
}

// fenced returns the processes whose leases are not renewed.
func (f *fitness) fenced() (fenced []event.Process) {
	for _, r := range f.records {
		if r.standing == Fenced {
			fenced = append(fenced, r.who)
		}
	}
	return fenced
}

// Unfit returns the members that are not [Fit]. Only the leader knows any.
func (n *Node) Unfit() (unfit []Judged) {
	for _, r := range n.lead.fitness.records {
		if r.standing != Fit {
			unfit = append(unfit, r.judged())
		}
	}
	return unfit
}
