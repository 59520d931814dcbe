//go:build slow

package swarm

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
)

// A span is some time on the swarm's clock.
type span struct{ from, to time.Time }

func (s span) overlaps(o span) bool { return !s.from.After(o.to) && !o.from.After(s.to) }

// A deal is one request of a client, with its settlement or its cancellation. The books' mutex guards it.
type deal struct {
	// estimate is what its first call asks for, and cost is what it must add to its row in the end.
	estimate, cost int
	// calls has the time of each attempt.
	calls []span
	// troubled is set if a call has failed or was degraded, and late if the request took so long that it may have timed out.
	troubled, late bool
	// cold is set if an owner without its records may have taken a repeated call for the first, or missed a reservation.
	cold bool
	// unanswered is set if the request got no answer and cannot be cancelled, so it may count.
	unanswered bool
}

func (d *deal) during(s span) bool { return slices.ContainsFunc(d.calls, s.overlaps) }

// An incident is what one event does. The books' mutex guards it.
type incident struct {
	damage damage
	// span is the time from the event's beginning until the cluster is at rest.
	span
	// fault is the time of which a lossy event may lose calls. All copies have the earlier ones, and it ends when the last
	// node was killed or the network was mended.
	fault span
	// total is set if partitions have lost all their copies, and so all earlier calls.
	total bool
}

// beginIncident begins the incident of an event. Before a lossy one, it waits until the replicas and the disks have what
// was admitted so far, so that the bounds hold on a machine of any speed.
func (s *swarm) beginIncident(d damage) {
	now := s.date()
	i := &incident{damage: d, span: span{now, now.Add(24 * time.Hour)}, fault: span{now, now}}
	if d == lossy {
		s.awaitCopies(now)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.incidents = append(s.incidents, i)
}

// awaitCopies waits until the replicas and the disks have all changes from before a time.
func (s *swarm) awaitCopies(before time.Time) {
	for _, place := range usualNodes {
		poll.Eventually(s.t, "the copies of "+s.machines[place].NodeID, poll.True(func() bool {
			since := s.date().Sub(before).Seconds()
			return since > s.metric(place, "weir_replica_lag_seconds") && since > s.metric(place, "weir_local_copy_lag_seconds")
		}))
	}
}

// metric returns the value of a node's series.
func (s *swarm) metric(place int, series string) float64 {
	s.t.Helper()
	page, err := s.Get(s.machines[place], "/metrics")
	s.Must(err)
	_, rest, _ := strings.Cut(page, "\n"+series+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	if err != nil {
		s.t.Fatalf("%s has no %s", s.machines[place].NodeID, series)
	}
	return value
}

// changeIncident changes the incident of the present event.
func (s *swarm) changeIncident(change func(*incident)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.incidents) > 0 {
		change(s.incidents[len(s.incidents)-1])
	}
}

// extendFault records that calls may have been lost until now.
func (s *swarm) extendFault() { s.changeIncident(func(i *incident) { i.fault.to = s.date() }) }

// suffered reports whether a day or a month has had an incident of at least some damage. mu is held.
func (b *books) suffered(period string, d damage) bool {
	return slices.ContainsFunc(b.incidents, func(i *incident) bool {
		day := i.from.Format(time.DateOnly)
		return i.damage >= d && (strings.HasPrefix(day, period) || (i.total && period < day))
	})
}

// noCopy is the cause of a loss that has no beginning.
const noCopy = "no-copy"

// A loss is one that a row names.
type loss struct {
	cause string
	span
}

// reachesBack reports whether a loss may be that of a partition without a recent copy.
func (l loss) reachesBack() bool { return l.cause == noCopy || l.cause == "restore" }

// parseLosses reads the column losses.
func parseLosses(cell string) (losses []loss, _ error) {
	for text := range strings.SplitSeq(cell, "; ") {
		words := strings.Fields(text)
		if len(words) == 0 {
			continue
		}
		l, err := loss{cause: words[0]}, fmt.Errorf("has the loss %q without a time", text)
		if len(words) == 3 && l.cause == noCopy {
			l.to, err = time.Parse(time.RFC3339, words[2])
		} else if len(words) == 3 {
			length, _ := time.ParseDuration(words[2]) // a loss of no length excuses nothing
			l.from, err = time.Parse(time.RFC3339, words[1])
			l.to = l.from.Add(length)
		}
		if err != nil {
			return nil, err
		}
		losses = append(losses, l)
	}
	return losses, nil
}

// excuses are what a row says of itself.
type excuses struct {
	losses   []loss
	degraded bool
}

// anyTime stands for the excuses of a figure that has no marks, such as a quota.
var anyTime = excuses{[]loss{{noCopy, span{to: time.Unix(1<<40, 0)}}}, true}

// mayBeLost reports whether a fault may have hit a deal, at a time that one of some losses names. mu is held.
func (b *books) mayBeLost(d *deal, losses []loss) bool {
	for _, i := range b.incidents {
		for _, l := range losses {
			fault := i.fault
			if i.total && l.reachesBack() {
				fault.from = time.Time{}
			}
			if i.damage == lossy && d.during(fault) && d.during(l.span) {
				return true
			}
		}
	}
	return false
}

// bounds returns the least and the most that some deals may add up to. Only those around a fault may differ from their
// costs, and those that may have timed out. mu is held.
func (b *books) bounds(deals []*deal, e excuses) (least, most int) {
	for _, d := range deals {
		low, high := d.cost, d.cost
		if b.mayBeLost(d, e.losses) { // the request may count without its settlement, or the other way round
			low, high = min(0, d.cost, d.cost-d.estimate), max(0, d.cost, d.estimate)
		}
		if d.cold && e.degraded {
			change := d.cost - d.estimate
			low, high = low+min(change, 0), high+max(change, 0)
			if d.cost == 0 { // the cancel may have had no effect
				high += d.estimate
			}
		}
		interrupted := d.troubled && slices.ContainsFunc(b.incidents, func(i *incident) bool { return i.damage == lossy && d.during(i.fault) })
		if d.unanswered || (e.degraded && (d.late || interrupted)) { // the owner may have counted it too
			high += d.estimate
		}
		least, most = least+low, most+high
	}
	return least, most
}

// exposure returns how many faults may have lost one of some deals, and how much the settlements and cancels of those deals
// give back. mu is held.
func (b *books) exposure(deals []*deal) (faults, givenBack int) {
	for _, i := range b.incidents {
		met := slices.ContainsFunc(deals, func(d *deal) bool { return i.total || d.during(i.span) })
		if i.damage == lossy && met {
			faults++
		}
	}
	for _, d := range deals {
		if b.mayBeLost(d, anyTime.losses) {
			givenBack += max(d.estimate-d.cost, 0)
		}
	}
	return faults, givenBack
}

// How far the span of a loss may reach beyond its fault. The product adds 5 s at both ends, and rounds to seconds. An owner
// records once a minute that it runs, and a node every two seconds.
const (
	beforeFault = 70 * time.Second
	afterFault  = 9 * time.Second
)

// explains reports whether an incident may be the reason of a loss, and of its length.
func (i *incident) explains(l loss) bool {
	end := i.to
	switch {
	case l.cause == "crash":
		end = i.fault.to
	case i.total: // a partition that waits for a copy allows for a whole minute after its owner's last record
		end = i.to.Add(time.Minute)
	}
	begins := l.from.After(i.from.Add(-beforeFault)) || (i.total && l.reachesBack())
	return i.damage == lossy && begins && l.overlaps(i.span) && l.to.Before(end.Add(afterFault))
}

// continuesAfterTotalLoss reports whether a deal began before its partition lost all copies, and has a call after that.
// The owner cannot tell whether that call is a repeat. mu is held.
func (b *books) continuesAfterTotalLoss(d *deal, losses []loss) bool {
	for _, i := range b.incidents {
		named := slices.ContainsFunc(losses, func(l loss) bool { return l.reachesBack() && i.explains(l) && d.during(l.span) })
		if i.total && named && d.calls[0].from.Before(i.from) && d.calls[len(d.calls)-1].from.After(i.from) {
			return true
		}
	}
	return false
}

// needlessMark says which mark of a row has no reason, or returns "". mu is held.
func (b *books) needlessMark(a account, r row, losses []loss) string {
	for _, l := range losses {
		if !slices.ContainsFunc(b.incidents, func(i *incident) bool { return i.explains(l) }) {
			return "names a loss for " + l.cause + " at a time that no fault explains"
		}
	}
	disturbed := func(d *deal) bool {
		duringIncident := slices.ContainsFunc(b.incidents, func(i *incident) bool { return i.damage != calm && d.during(i.span) })
		return d.troubled || duringIncident || b.continuesAfterTotalLoss(d, losses)
	}
	for mark := range strings.FieldsSeq(r.marks) {
		var explained bool
		switch mark {
		case "lost":
			explained = len(losses) > 0 && b.suffered(a.period, lossy)
		case "unnamed":
			explained = len(losses) > 0
		case "degraded":
			explained = a.key == "" || (b.bookings[a] != nil && slices.ContainsFunc(b.bookings[a].deals, disturbed))
		}
		if !explained {
			return "has the mark " + mark + ", which nothing explains"
		}
	}
	return ""
}

// maxDescription is in bytes.
const maxDescription = 2000

// describe returns what the books have of an account, with the deals that faults have met. mu is held.
func (b *books) describe(a account) string {
	want := b.bookings[a]
	if want == nil {
		return "nothing"
	}
	text := fmt.Sprintf("used %d, denied %d, unsettled %d", want.used(), want.denied, want.unsettled)
	for _, d := range want.deals {
		if len(text) > maxDescription {
			return text + "\n\tand so on"
		}
		if d.troubled || b.mayBeLost(d, anyTime.losses) {
			text += fmt.Sprintf("\n\testimate %d, cost %d, troubled %t, late %t, unanswered %t, may be lost %t, calls at",
				d.estimate, d.cost, d.troubled, d.late, d.unanswered, b.mayBeLost(d, anyTime.losses))
			for _, c := range d.calls {
				text += c.from.Format(" 01-02 15:04:05.000") + c.to.Format("..05.000")
			}
		}
	}
	return text
}

// logStrictness logs how many deals the judge would have let differ.
func (s *swarm) logStrictness() {
	s.mu.Lock()
	defer s.mu.Unlock()
	all, excused := 0, 0
	for a, b := range s.bookings {
		for _, d := range b.deals {
			if a.period != monthOf(a.period) {
				continue // each deal is booked in its day too
			}
			all++
			if least, most := s.bounds([]*deal{d}, anyTime); least != most {
				excused++
			}
		}
	}
	s.t.Logf("%d of %d deals had to count exactly", all-excused, all)
}
