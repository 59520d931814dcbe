package follow

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/state"
	"github.com/weir-io/weir/ring"
)

// Times in rounds.
const (
	// goneRounds is how long a member without a lease must have given no sign of life before it loses its say.
	goneRounds = 30
	// maxPollRounds is the longest pause between two polls of the members.
	maxPollRounds = 16
)

// A vote is what a stateless node remembers between its polls of the members.
type vote struct {
	round int
	// heardAt has the last round in which each member had a lease or gave a sign of life.
	heardAt map[string]int
	// unheldSince has the round from which no member was seen to have a domain of the log.
	unheldSince map[string]int

	// polled is what the last poll depended on. While that stays the same, the pauses between polls double.
	polled          pollInputs
	pause, nextPoll int
}

// pollInputs holds what a node can see change without a poll. If another member's files change, that member polls.
type pollInputs struct {
	version bucket.PolicyVersion
	digest  string
	epoch   ring.Epoch
	running int
}

// tick begins a round.
func (v *vote) tick(table *ring.Table, members Members) {
	v.round++
	heardAt, newestAt := make(map[string]int, len(table.Members)), map[string]ring.Boot{}
	for _, m := range table.Members {
		newestAt[m.PeerAddr] = max(newestAt[m.PeerAddr], m.Boot)
	}
	for _, m := range table.Members {
		last, known := v.heardAt[m.ID]
		switch {
		case m.State != ring.Up && m.Boot < newestAt[m.PeerAddr]: // a later process has its address, as in a crash loop
			last = v.round - goneRounds
		case !known || m.State == ring.Up || members.Hears(m.ID):
			last = v.round
		}
		heardAt[m.ID] = last
	}
	v.heardAt = heardAt
}

// isGone reports whether a member's process seems to have ended. It stays in the table for minutes, but cannot return.
func (v *vote) isGone(id string) bool {
	last, known := v.heardAt[id]
	return known && v.round-last >= goneRounds
}

// isDue reports whether to poll in this round, and schedules the next poll if so.
func (v *vote) isDue(now pollInputs) bool {
	for id := range v.heardAt {
		if !v.isGone(id) {
			now.running++
		}
	}
	if now != v.polled {
		v.polled, v.pause = now, 0
	} else if v.round < v.nextPoll {
		return false
	}
	v.pause = min(max(2*v.pause, 1), maxPollRounds)
	v.nextPoll = v.round + v.pause
	return true
}

// followDomains is the rest of a round of a stateless node whose files differ from the log.
func (f *Follower) followDomains(ctx context.Context, st *state.State) {
	table := f.cfg.Store.Table()
	if table.Find(f.cfg.NodeID) < 0 {
		f.now.waiting = waitForMembership
	} else if f.vote.isDue(pollInputs{version: st.Version, digest: f.now.good.digest, epoch: table.Epoch}) {
		f.poll(ctx, st)
	}
	if !f.now.inForce && f.now.waiting != "" {
		f.wait(f.now.waiting)
		f.now.outvoted = f.now.outvoted || (f.waited >= patienceRounds && f.now.waiting != waitForMembership)
	}
}

// poll asks the members for their files, and proposes what those that run agree on.
func (f *Follower) poll(ctx context.Context, st *state.State) {
	answers, silent := f.ask(ctx, nil)
	silent = slices.DeleteFunc(silent, f.vote.isGone)
	all := count(answers, silent, f.idle)
	f.noteOtherServices(answers)
	f.now.waiting, f.retryIn = "", 0 // the pauses between polls are the back-off
	if lags(st, answers) {
		f.now.waiting = waitForLog
	} else if agreed := f.agreedDomains(st, all, answers); len(agreed.docs) > 0 {
		agreed.postponeRollouts(st)
		f.propose(ctx, st, &agreed, "files of the nodes that have these domains")
	}
}

// noteOtherServices logs the members that have none of this node's domains. Services with the same secret form one cluster
// if a stale DNS response makes them meet.
func (f *Follower) noteOtherServices(answers map[string]answer) {
	var others []string
	for id, a := range answers {
		isShared := func(domain string) bool { return f.now.good.digests[domain] != "" }
		if a.Domains != nil && !slices.ContainsFunc(slices.Collect(maps.Keys(a.Domains)), isShared) {
			others = append(others, id)
		}
	}
	wasMixed := f.now.isMixed
	f.now.isMixed = len(others) > 0
	if f.now.isMixed && !wasMixed {
		slices.Sort(others)
		f.publish()
		f.log.Warn("members have no domain in common with this node: unless a deployment is renaming its domains, "+
			"they belong to another service, which needs its own secret",
			"members", some(others), condition.While(func() bool { return f.view.Load().isMixed }), condition.Note)
	}
}

// agreedDomains returns the part of the difference that this node is to propose. all has the members that follow files.
func (f *Follower) agreedDomains(st *state.State, all tally, answers map[string]answer) (agreed difference) {
	unheldSince := map[string]int{}
	for _, doc := range f.diff.docs {
		t, own := all.ofDomain(doc.Domain, answers), f.now.good.digests[doc.Domain]
		_, isEmptied := slices.BinarySearch(f.diff.emptied, doc.Domain)
		switch {
		case own == "":
			if len(t) > len(t.holders(noResponse)) {
				continue
			}
			since, known := f.vote.unheldSince[doc.Domain]
			if !known {
				since = f.vote.round
			}
			unheldSince[doc.Domain] = since
			// A member whose files are invalid or changing may be about to have the domain again.
			if len(t) > 0 || len(all.holders(invalidOrChanging)) > 0 || f.vote.round-since < emptyRounds {
				continue
			}
		case !t.accepts(own, st.Domain(doc.Domain)):
			f.now.waiting = fmt.Sprintf("most nodes that have the domain %s must have the same document: %s", doc.Domain, t)
			f.now.outvoted = f.now.outvoted || !hasPolicies(st.Domain(doc.Domain))
			continue
		case isEmptied && f.files.Steady < emptyRounds:
			continue
		}
		agreed.docs = append(agreed.docs, doc)
		if isEmptied {
			agreed.emptied = append(agreed.emptied, doc.Domain)
		}
	}
	f.vote.unheldSince = unheldSince
	return agreed
}

// postponeRollouts removes the domains that have a running rollout, unless no other would remain. The log refuses a change
// as a whole if it has such a domain.
func (d *difference) postponeRollouts(st *state.State) {
	inRollout := map[string]bool{}
	for _, r := range st.Running() {
		inRollout[r.GetRollout().GetDomain()] = true
	}
	others := slices.DeleteFunc(slices.Clone(d.docs), func(doc state.Document) bool { return inRollout[doc.Domain] })
	if len(others) > 0 {
		d.docs, d.emptied = others, slices.DeleteFunc(d.emptied, func(domain string) bool { return inRollout[domain] })
	}
}

// withoutFiles returns the document that a domain is to have if no files have it. That is an empty one, but a stateless
// cluster restores the manual document that files have replaced, so that an aborted release does not remove it.
func (f *Follower) withoutFiles(d *state.Domain) state.Document {
	if f.cfg.Stateless == nil {
		return state.Document{Domain: d.Name}
	}
	for _, v := range slices.Backward(d.Texts) {
		if v.Text.Empty() {
			break
		}
		if !policystore.ByFiles(v.Actor) {
			if text, err := v.Text.Unpack(); err == nil {
				return state.Document{Domain: d.Name, File: v.File, Text: text}
			}
		}
	}
	return state.Document{Domain: d.Name}
}

// ofDomain returns the tally of the members that have a domain, and of those that did not respond.
func (t tally) ofDomain(domain string, answers map[string]answer) tally {
	of := tally{}
	for id := range t {
		if a, responded := answers[id]; !responded {
			of[id] = noResponse
		} else if digest := a.Domains[domain]; digest != "" {
			of[id] = digest
		}
	}
	return of
}

// accepts reports whether the document with a digest is to replace the active one of a domain, which may be nil.
//
// Without a majority, the active document stays while a member has it, or may have it. Otherwise any member's document is
// better than that of nodes which have left, or than no limits at all.
func (t tally) accepts(digest string, active *state.Domain) bool {
	for held := range maps.Values(t) {
		if held != noResponse && t.agreesOn(held) {
			return held == digest
		}
	}
	if !hasPolicies(active) {
		return len(t.holders(digestOf(""))) == 0
	}
	text, err := active.Newest().Text.Unpack()
	return err == nil && len(t.holders(digestOf(text))) == 0 && len(t.holders(noResponse)) == 0
}

func hasPolicies(d *state.Domain) bool { return d != nil && !d.Newest().Text.Empty() }

// awaitedDomain returns an error if a stateless node is about to add a domain. Until then, its checks of that domain would
// find no policy and be allowed.
func (f *Follower) awaitedDomain(v *view, st *state.State) error {
	if f.cfg.Stateless == nil || v.outvoted || v.invalid != nil || v.refused != nil {
		return nil
	}
	for domain, doc := range v.good.docs {
		if doc.Text != "" && !hasPolicies(st.Domain(domain)) {
			return fmt.Errorf("the policies of %s for the domain %s are not active yet", f.cfg.Path, domain)
		}
	}
	return nil
}
