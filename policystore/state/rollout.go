package state

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/document"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// CanaryStage names the stage in which one node compares the candidate and it decides nothing.
const CanaryStage = "canary"

// Rollout returns the newest rollout of a domain, which may have ended; nil if it never had one.
func (st *State) Rollout(domain string) *weirv1.StoredRollout {
	if i, there := st.findRollout(domain); there {
		return st.Rollouts[i]
	}
	return nil
}

// Running returns the rollouts that have not ended, sorted by domain.
func (st *State) Running() []*weirv1.StoredRollout {
	return slices.DeleteFunc(slices.Clone(st.Rollouts), func(r *weirv1.StoredRollout) bool { return !runs(r) })
}

func runs(r *weirv1.StoredRollout) bool {
	return r.GetRollout().GetState() == weirv1.Rollout_STATE_RUNNING
}

// Candidate returns the candidate of a domain's newest rollout if it has this version, else nil.
func (st *State) Candidate(domain string, version bucket.PolicyVersion) *Version {
	r := st.Rollout(domain)
	if r == nil || r.GetRollout().GetVersion() != uint64(version) {
		return nil
	}
	return versionOf(r.GetCandidate())
}

func (st *State) findRollout(domain string) (int, bool) {
	return slices.BinarySearchFunc(st.Rollouts, domain, func(r *weirv1.StoredRollout, domain string) int {
		return strings.Compare(r.GetRollout().GetDomain(), domain)
	})
}

// putRollout makes a rollout the newest of its domain.
func (st *State) putRollout(r *weirv1.StoredRollout) {
	st.Rollouts = slices.Clone(st.Rollouts)
	if i, there := st.findRollout(r.GetRollout().GetDomain()); there {
		st.Rollouts[i] = r
	} else {
		st.Rollouts = slices.Insert(st.Rollouts, i, r)
	}
}

// startRollout starts a rollout for each document. All candidates have the version of the change.
func (st *State) startRollout(o Origin, c *weirv1.StartRollout) Result {
	if made, again := st.Made(o.ID); again {
		return made
	}
	domains := domainsOf(c.GetPolicies())
	if refused := st.check(&o, false, domains); refused.Err() != nil {
		return refused
	}
	stages := c.GetTerms().GetStages()
	if len(domains) == 0 || len(stages) == 0 || !slices.IsSorted(stages) || slices.Max(stages) > 100 {
		return st.Refuse(ErrInvalid, "a rollout needs a document and stages that rise to at most 100")
	}
	before := st.Version
	// An entry that an older version of weir kept is applied late, maybe after newer documents.
	if refused := st.stale(&before, domains); refused.Err() != nil {
		return refused
	}
	plan := o.Plan
	o.Plan = append([]string{"start rollout at stage " + stageName(stages[0])}, plan...)
	st.record(&o, &Revision{Kind: weirv1.ChangeKind_CHANGE_KIND_ROLLOUT, Domains: domains})
	for _, d := range c.GetPolicies().GetDocuments() {
		d.Version, d.Actor, d.ChangeReason, d.TimeNanos = uint64(st.Version), o.Actor, o.Reason, o.Time
		// The limits keep their version when the promotion takes another, so no count converts twice.
		d.LimitHistory = document.PinHistory(d.GetLimitHistory(), st.Version)
		own := slices.DeleteFunc(slices.Clone(plan), func(line string) bool { return !strings.Contains(line, " "+d.GetDomain()+"/") })
		st.putRollout(&weirv1.StoredRollout{Candidate: d, Plan: own, Rollout: &weirv1.Rollout{
			Domain: d.GetDomain(), Version: d.GetVersion(), BaseVersion: uint64(cmp.Or(st.changed(d.GetDomain()), before)), Terms: c.GetTerms(),
			State: weirv1.Rollout_STATE_RUNNING, Stage: stageName(stages[0]), Percent: stages[0], SinceNanos: o.Time, Why: o.Reason,
		}})
	}
	return st.result()
}

func stageName(percent uint32) string {
	if percent == 0 {
		return CanaryStage
	}
	return strconv.Itoa(int(percent))
}

// checkMove returns the refusal of a move that was made for another rollout or stage. An abort
// holds for any stage.
func (st *State) checkMove(o *Origin, c *weirv1.MoveRollout) Result {
	seen := c.GetSeen()
	switch r := st.Rollout(seen.GetDomain()); {
	case weirv1.Word(c.GetMove()) == "":
		return st.Refuse(ErrInvalid, "a rollout is moved by step, promote or abort")
	case !runs(r) || r.GetRollout().GetVersion() != seen.GetVersion():
		return st.Refuse(ErrRollout, "rollout %d of domain %s has ended: see weir policy rollout status", seen.GetVersion(), seen.GetDomain())
	case c.GetMove() == weirv1.RolloutMove_ROLLOUT_MOVE_STEP && r.GetRollout().GetPercent() != seen.GetPercent():
		return st.Refuse(ErrRollout, "rollout %d of domain %s has reached stage %s meanwhile", seen.GetVersion(), seen.GetDomain(), r.GetRollout().GetStage())
	}
	return st.check(o, false, nil)
}

// moveRollout takes a rollout to its next stage or ends it.
func (st *State) moveRollout(o Origin, c *weirv1.MoveRollout) Result {
	if made, again := st.Made(o.ID); again {
		return made
	}
	if refused := st.checkMove(&o, c); refused.Err() != nil {
		return refused
	}
	was := st.Rollout(c.GetSeen().GetDomain())
	r := proto.CloneOf(was.GetRollout())
	r.SinceNanos, r.Compared, r.Groups, r.Missing = o.Time, c.GetSeen().GetCompared(), c.GetSeen().GetGroups(), c.GetSeen().GetMissing()
	stages := r.GetTerms().GetStages()
	next := slices.IndexFunc(stages, func(percent uint32) bool { return percent > r.GetPercent() })
	switch {
	case c.GetMove() == weirv1.RolloutMove_ROLLOUT_MOVE_ABORT:
		st.restore(was, &o)
		r.State, r.Percent, r.Why = weirv1.Rollout_STATE_ABORTED, 0, cmp.Or(o.Reason, "aborted on request")
		o.Plan = []string{fmt.Sprintf("abort rollout %d at stage %s", r.GetVersion(), r.GetStage())}
	case c.GetMove() == weirv1.RolloutMove_ROLLOUT_MOVE_STEP && next >= 0:
		r.Stage, r.Percent = stageName(stages[next]), stages[next]
		o.Plan = []string{fmt.Sprintf("step rollout %d to stage %s", r.GetVersion(), r.GetStage())}
	default:
		o.Reason = cmp.Or(o.Reason, r.GetWhy())
		promoted := proto.CloneOf(was.GetCandidate())
		calendars := terms.ReadCalendars(promoted.GetCalendars())
		promoted.Calendars = calendars.Postpone(st.Calendars(r.GetDomain()), time.Unix(0, o.Time).UTC()).Encode()
		st.put([]*weirv1.StoredDocument{promoted}, st.Version+1, &o)
		r.State, r.Percent, r.Why = weirv1.Rollout_STATE_PROMOTED, 100, o.Reason
		o.Plan = append([]string{fmt.Sprintf("promote rollout %d", r.GetVersion())}, was.GetPlan()...)
	}
	st.record(&o, &Revision{Kind: weirv1.ChangeKind_CHANGE_KIND_ROLLOUT, Domains: []string{r.GetDomain()}})
	st.putRollout(&weirv1.StoredRollout{Rollout: r, Candidate: was.GetCandidate(), Plan: was.GetPlan()})
	return st.result()
}

// restore gives the current document of an aborted rollout the version of the abort. At a bucket
// the newer version wins, so the buckets that met the candidate would keep its numbers otherwise.
func (st *State) restore(r *weirv1.StoredRollout, o *Origin) {
	d := st.Domain(r.GetRollout().GetDomain())
	if d == nil || d.Newest().Untracked || r.GetRollout().GetPercent() == 0 {
		return
	}
	current := &weirv1.StoredDocument{Domain: d.Name, Packed: d.Newest().Text.Bytes(), File: d.Newest().File, LimitHistory: r.GetCandidate().GetAbortHistory()}
	current.LimitBirths, current.Calendars = []byte(d.Newest().LimitBirths), d.Newest().Calendars
	st.put([]*weirv1.StoredDocument{current}, st.Version+1, o)
}
