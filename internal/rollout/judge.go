package rollout

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/rollout/compare"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Matching a request takes less than a microsecond, so cache misses and preemption move its p99 by
// far more than any threshold. A slower candidate is aborted only if it stands out from that noise.
const (
	p99Floor = 20 * time.Microsecond // the least difference that counts
	minSlow  = 10                    // slow requests of the candidate, beyond twice those of the current arm
)

// A report is what one node knows of one rollout. Nodes send it to each other as JSON.
type report struct {
	Version     bucket.PolicyVersion `json:"version"`
	Loaded      bool                 `json:"loaded"`      // the node evaluates requests by the candidate
	Quarantined string               `json:"quarantined"` // why it cannot; empty if nothing failed
	Figures     *compare.Figures     `json:"figures"`
}

// A survey is a running rollout and the reports of all nodes about it.
type survey struct {
	rollout     *weirv1.Rollout
	figures     compare.Figures
	loaded      []string // nodes that have loaded the candidate
	loading     []string // nodes that answered and have not
	missing     []string // members that did not answer
	quarantined string   // a node that quarantined the candidate, and why; empty for none
}

// add takes in the report of a node. That of a node whose log lags may be about another rollout.
func (s *survey) add(node string, r report) {
	if uint64(r.Version) != s.rollout.GetVersion() {
		r = report{}
	}
	if r.Loaded {
		s.loaded = append(s.loaded, node)
	} else {
		s.loading = append(s.loading, node)
	}
	if r.Quarantined != "" {
		s.quarantined = fmt.Sprintf("node %s quarantined the candidate: %.500s", node, r.Quarantined)
	}
	if r.Figures != nil {
		s.figures.Merge(r.Figures)
	}
}

// breach returns why the rollout must be aborted, empty if it may go on.
func (s *survey) breach() string {
	f, t := &s.figures, s.rollout.GetTerms()
	if s.quarantined != "" || f.Requests < max(t.GetMinCompared(), 1) {
		return s.quarantined
	}
	if ratio := float64(f.DeniedCandidate()+1) / float64(f.DeniedCurrent()+1); t.DenyRatio != nil && ratio > t.GetDenyRatio() {
		return fmt.Sprintf("deny_ratio is %.2f, above %v: of %d requests the candidate denies %d, the current version %d",
			ratio, t.GetDenyRatio(), f.Requests, f.DeniedCandidate(), f.DeniedCurrent())
	}
	if percent := 100 * float64(f.Errors) / float64(f.Requests); t.ErrorsPercent != nil && percent > t.GetErrorsPercent() {
		return fmt.Sprintf("errors are %.2f%%, above %v%%: the candidate cannot evaluate %d of %d requests", percent, t.GetErrorsPercent(), f.Errors, f.Requests)
	}
	current, candidate := &f.Took[policy.Current], &f.Took[policy.Candidate]
	slow := current.P99() + max(time.Duration(min(float64(current.P99())*t.GetP99Percent()/100, float64(time.Hour))), p99Floor)
	if t.P99Percent != nil && candidate.P99() > slow && candidate.Above(slow) >= 2*current.Above(slow)+minSlow {
		return fmt.Sprintf("p99 of the candidate is %v, more than %v%% above the current version's %v", candidate.P99(), t.GetP99Percent(), current.P99())
	}
	return ""
}

// awaited returns the nodes that have to load the candidate before the rollout advances: the canary,
// and in later stages all that answer.
func (s *survey) awaited() []string {
	if s.rollout.GetPercent() > 0 {
		return s.loading
	}
	if canary := s.rollout.GetTerms().GetCanary(); !slices.Contains(s.loaded, canary) {
		return []string{canary}
	}
	return nil
}

// judge returns the move that is due at a time, in nanoseconds since the Unix epoch, and the reason
// for it. The reason is empty if none is due.
func (s *survey) judge(now int64) (move weirv1.RolloutMove, reason string) {
	if why := s.breach(); why != "" {
		return weirv1.RolloutMove_ROLLOUT_MOVE_ABORT, why
	}
	step := s.rollout.GetTerms().GetStepNanos()
	if step == 0 || now-s.rollout.GetSinceNanos() < step || len(s.awaited()) > 0 {
		return weirv1.RolloutMove_ROLLOUT_MOVE_UNSPECIFIED, ""
	}
	return weirv1.RolloutMove_ROLLOUT_MOVE_STEP, fmt.Sprintf("stage %s held for %v, %d requests compared", s.rollout.GetStage(), time.Duration(step), s.figures.Requests)
}

// status returns the rollout with its figures.
func (s *survey) status() *weirv1.Rollout {
	r, f := proto.CloneOf(s.rollout), &s.figures
	r.Compared, r.Groups, r.Missing = comparison("", f.Counts), nil, s.missing
	r.Compared.Errors = f.Errors
	r.Compared.P99Current, r.Compared.P99Candidate = f.Took[policy.Current].P99().Seconds(), f.Took[policy.Candidate].P99().Seconds()
	for _, name := range slices.Sorted(maps.Keys(f.Groups)) {
		r.Groups = append(r.Groups, comparison(name, f.Groups[name]))
	}
	return r
}

func comparison(group string, c compare.Counts) *weirv1.Comparison {
	return &weirv1.Comparison{
		Group: group, Requests: c.Requests, DeniedCurrent: c.DeniedCurrent(), DeniedCandidate: c.DeniedCandidate(), NowDenied: c.NowDenied, NowAllowed: c.NowAllowed,
	}
}
