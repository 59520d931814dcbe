// Package respond proposes an answer to an incident, and simulates it on the last minutes.
//
// A proposal is the document of an emergency. Allowed clients and allow lists pass all policies, so it never
// touches them. The package is pure: it starts no goroutine, reads no clock and applies nothing.
package respond

import (
	"fmt"
	"regexp"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Lasts is how long a response lasts unless it is ended.
const Lasts = time.Hour

// EmergencyPrefix begins the name of a response's emergency. The incident's id follows.
const EmergencyPrefix = "incident-"

var responseName = regexp.MustCompile("^" + EmergencyPrefix + "[0-9a-f]{12}(-b)?$")

// IsResponse reports whether the name of an emergency has the form that responses use.
func IsResponse(name string) bool { return responseName.MatchString(name) }

// The actions of a proposal, and the states that [Recent.Propose] gives it.
const (
	Deny     = "deny"
	Limit    = "limit"
	Proposed = "proposed"
	Refused  = "refused"
)

const (
	shownHit   = 10 // other clients that a proposal names
	leastLimit = 10 // requests a minute
	// floodUnseen is how long a flood is taken to have lasted, at most, when it is detected.
	floodUnseen = time.Minute
)

// Propose returns the answer to an incident, simulated on the [Window] before now. It returns nil for an incident of
// severity info. A proposal that is refused has a reason and no document.
func (r *Recent) Propose(domain string, in *detect.Incident, now time.Time) *weirv1.Proposal {
	var mask uint32
	for s := range r.window(now) {
		mask |= s.mask
	}
	return propose(domain, in, r.Events(now), func(c client) bool { return c.hash()&mask == 0 })
}

func propose(domain string, whole *detect.Incident, events []detect.Event, sampled func(client) bool) *weirv1.Proposal {
	if whole.Severity == detect.Info {
		return nil
	}
	in := spare(whole, events, sampled)
	r, err := newRule(domain, in)
	if err != nil {
		return refuse(&weirv1.Proposal{Action: Deny}, err.Error())
	}
	r.spared = len(whole.Subjects) - len(in.Subjects)
	t := newTraffic(in, events)
	if reason := t.proxy(); reason != "" {
		return refuse(&weirv1.Proposal{Action: Deny}, reason)
	}
	if r.attribute == detect.Path { // a denial would close the path to everyone
		return limit(r, t)
	}
	if t.wide { // a limit does no harm to an ordinary client among the subjects
		slower := limit(r, t)
		if slower.GetState() == Proposed || !t.knowsBefore() {
			return slower
		}
		r.key = ""
		return try(r, t, Deny, 0)
	}
	denial := try(r, t, Deny, 0)
	if denial.GetOthersHit() > t.tolerated() {
		if slower := limit(r, t); slower.GetState() == Proposed {
			return slower
		}
	}
	return denial
}

// limit proposes twice what the other clients ask for in a minute, without the busiest 1 % of them.
func limit(r *rule, t *traffic) *weirv1.Proposal {
	r.key = t.key()
	p := try(r, t, Limit, max(leastLimit, 2*t.usualPeak()))
	if p.GetState() == Proposed && p.GetAttackDenied()*5 < p.GetAttackChecks() {
		return refuse(p, "a limit that ordinary clients stay under would deny less than a fifth of the attack")
	}
	return p
}

// try simulates a rule with a count of requests a minute.
func try(r *rule, t *traffic, action string, count uint64) *weirv1.Proposal {
	p := &weirv1.Proposal{
		Action: action, State: Proposed, Summary: r.summary(count), Emergency: EmergencyPrefix + r.id,
		Document: r.document(action, count), Seconds: uint32(Lasts / time.Second),
	}
	snapshot, err := r.compile(p.GetDocument())
	if err != nil {
		return refuse(p, err.Error())
	}
	t.simulate(snapshot, r.domain, count, p)
	switch {
	case p.GetOthersHit() > t.tolerated():
		return refuse(p, fmt.Sprintf("it would hit %d of the domain's %d other clients, which is more than 1 %%",
			p.GetOthersHit(), p.GetOtherClients()))
	case p.GetAttackChecks() == 0:
		return refuse(p, "the last minutes have no request that is of the attack alone, so it cannot be simulated")
	}
	return p
}

func refuse(p *weirv1.Proposal, reason string) *weirv1.Proposal {
	p.State, p.Reason, p.Document, p.Emergency = Refused, reason, "", ""
	return p
}
