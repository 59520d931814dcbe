package body

import (
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Rollouts are the newest rollout of each domain.
type Rollouts struct {
	Rollouts   []Rollout `json:"rollouts"`
	NextCursor string    `json:"next_cursor,omitempty"`
}

// A Rollout is a candidate document beside the current one of its domain.
type Rollout struct {
	Domain      string            `json:"domain"`
	Version     uint64            `json:"version"` // of the candidate
	BaseVersion uint64            `json:"base_version"`
	State       string            `json:"state"`   // running, promoted or aborted
	Stage       string            `json:"stage"`   // canary, or a percentage
	Percent     uint32            `json:"percent"` // of the partitions that the candidate decides for
	Canary      string            `json:"canary,omitempty"`
	Since       time.Time         `json:"since"`
	Why         string            `json:"why"`
	Compared    Comparison        `json:"compared"`
	Groups      []GroupComparison `json:"groups"`
	Missing     []string          `json:"missing,omitempty"` // members whose requests the comparison lacks
}

// Denials count requests by the arms of a rollout that deny them.
type Denials struct {
	Requests        uint64 `json:"requests"`
	DeniedCurrent   uint64 `json:"denied_current"`
	DeniedCandidate uint64 `json:"denied_candidate"`
	NowDenied       uint64 `json:"now_denied"`
	NowAllowed      uint64 `json:"now_allowed"`
}

// A Comparison is what the arms of a rollout said to the same requests.
type Comparison struct {
	Denials
	Errors       uint64  `json:"errors"`
	P99Current   float64 `json:"p99_current"`   // seconds
	P99Candidate float64 `json:"p99_candidate"` // seconds
}

// A GroupComparison is what the limits of a group said in which the arms differ.
type GroupComparison struct {
	Group string `json:"group"`
	Denials
}

// A Move is the answer to a step, a promotion or an abort.
type Move struct {
	PolicyVersion uint64  `json:"policy_version"`
	Rollout       Rollout `json:"rollout"`
}

// OfRollouts returns the body of a list of rollouts.
func OfRollouts(rollouts []*weirv1.Rollout) Rollouts {
	all := Rollouts{Rollouts: []Rollout{}}
	for _, r := range rollouts {
		all.Rollouts = append(all.Rollouts, rolloutOf(r))
	}
	return all
}

// OfMove returns the body of a rollout that was moved.
func OfMove(r *weirv1.MoveRolloutResponse) Move {
	return Move{PolicyVersion: r.GetPolicyVersion(), Rollout: rolloutOf(r.GetRollout())}
}

func rolloutOf(r *weirv1.Rollout) Rollout {
	c := r.GetCompared()
	out := Rollout{
		Domain: r.GetDomain(), Version: r.GetVersion(), BaseVersion: r.GetBaseVersion(), State: weirv1.Word(r.GetState()), Stage: r.GetStage(),
		Percent: r.GetPercent(), Canary: r.GetTerms().GetCanary(), Since: timeOf(r.GetSinceNanos()), Why: r.GetWhy(), Missing: r.GetMissing(),
		Compared: Comparison{denialsOf(c), c.GetErrors(), c.GetP99Current(), c.GetP99Candidate()}, Groups: []GroupComparison{},
	}
	for _, g := range r.GetGroups() {
		out.Groups = append(out.Groups, GroupComparison{g.GetGroup(), denialsOf(g)})
	}
	return out
}

func denialsOf(c *weirv1.Comparison) Denials {
	return Denials{c.GetRequests(), c.GetDeniedCurrent(), c.GetDeniedCandidate(), c.GetNowDenied(), c.GetNowAllowed()}
}
