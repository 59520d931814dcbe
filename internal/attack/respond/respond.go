// Package respond proposes an answer to an incident, and simulates it on the last minutes.
//
// A proposal is the document of an emergency. Allowed clients and allow lists pass all policies, so it never
// touches them. The package is pure: it starts no goroutine, reads no clock and applies nothing.
package respond

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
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
	// floodUnseen is how long a flood is taken to have lasted when it is detected, unless its start is seen.
	floodUnseen = time.Minute
)

// Why a proposal may hit more clients than it has counted.
const (
	unknownSample = "only a sample of the requests was simulated"
	unknownPeople = "requests without a user do not show how many people share an address"
	unknownTries  = "the user names that are tried do not show how many people share an address"
	unknownKeys   = "keys that first came with the attack are taken for the attacker's"
)

// Propose returns the answer to an incident, simulated on the [Window] before now. A proposal that is
// refused has a reason and no document. One that is proposed has a reason if
// only an operator may apply it.
func (r *Recent) Propose(domain string, in *detect.Incident, now time.Time) *weirv1.Proposal {
	var mask uint32
	var partial bool
	for s := range r.window(now) {
		mask, partial = mask|s.mask, partial || s.partial
	}
	p := propose(domain, in, r.Events(now), func(c client) bool { return c.hash()&mask == 0 })
	if mask != 0 || partial {
		p.OthersUnknown = new(unknownSample)
	}
	return p
}

func propose(domain string, whole *detect.Incident, events []detect.Event, sampled func(client) bool) *weirv1.Proposal {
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
	p := mildest(r, t)
	switch {
	case t.matching(func(r request) bool { return r.User == "" }):
		p.OthersUnknown = new(unknownPeople)
	case t.rotation:
		p.OthersUnknown = new(unknownKeys)
	case t.guesses && t.matching(func(request) bool { return true }):
		p.OthersUnknown = new(unknownTries)
	}
	if why := t.needsOperator(in, p); why != "" && p.GetState() == Proposed {
		p.Reason = "it waits for an operator, since " + why
	}
	return p
}

// mildest tries a limit that fits the ordinary clients of the target, one that fits those among the subjects, and a
// denial. It returns the first one that hits the fewest others and, if any does, stops most of the attack.
func mildest(r *rule, t *traffic) *weirv1.Proposal {
	busier := t.others / 2 // than the client that the limit must fit
	if t.wide {
		busier = t.tolerated()
	}
	all := []*weirv1.Proposal{limit(r, t, max(t.usualPeak(true, busier), t.usualPeak(false, 0)))}
	if p := all[0]; p.GetState() == Proposed && p.GetOthersHit() == 0 && shortfall(p) == 0 {
		return p
	}
	all = append(all, limit(r, t, t.usualPeak(false, t.tolerated())))
	// A denial would close a path to everyone, and shut out any ordinary client among those of a distributed flood.
	if r.attribute != detect.Path && (!t.wide || all[1].GetState() == Refused && t.knowsBefore()) {
		r.key = ""
		all = append(all, try(r, t, Deny, 0))
	}
	last := all[len(all)-1]
	if all = slices.DeleteFunc(all, func(p *weirv1.Proposal) bool { return p.GetState() == Refused }); len(all) == 0 {
		return last
	}
	return slices.MinFunc(all, func(a, b *weirv1.Proposal) int {
		return cmp.Or(cmp.Compare(a.GetOthersHit(), b.GetOthersHit()), cmp.Compare(shortfall(a), shortfall(b)))
	})
}

// shortfall returns how many more requests a proposal must deny to stop four fifths of the attack.
func shortfall(p *weirv1.Proposal) uint64 {
	return max(p.GetAttackChecks()*4/5, p.GetAttackDenied()) - p.GetAttackDenied()
}

// needsOperator returns why a proposal must not be applied automatically, or "".
func (t *traffic) needsOperator(in *detect.Incident, p *weirv1.Proposal) string {
	switch {
	case in.Severity == detect.Info:
		return "no harm was seen, and ordinary clients can look the same"
	case !in.Automatic:
		return "this rule never responds automatically"
	case t.matching(func(r request) bool { return r.Internal() }):
		return "it covers a private address or the path of a probe"
	case t.carriedMost():
		return "its subjects carried most of the served traffic before the incident"
	case p.GetOthersHit() > 0:
		return "it would hit other clients"
	case t.wide && p.GetAction() == Deny:
		return "it denies many addresses that each send little"
	}
	return ""
}

// limit proposes twice a peak of requests in a minute.
func limit(r *rule, t *traffic, peak uint64) *weirv1.Proposal {
	r.key = t.key()
	p := try(r, t, Limit, max(leastLimit, 2*peak))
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
	case p.GetOthersHit() > t.tolerated()+t.known && !t.rotation:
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
