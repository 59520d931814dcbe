package rollout

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/rollout/compare"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var (
	// versionTopic asks for the version that a node has applied.
	versionTopic = fanout.LegacyTopic("policy-version", fanout.Empty(), fanout.JSON[bucket.PolicyVersion]())
	// reportsTopic asks for a node's reports by domain.
	reportsTopic = fanout.LegacyTopic("rollout", fanout.Empty(), fanout.JSON[map[string]report]())
)

const (
	round         = time.Second           // between two judgements of the leader
	surveyTimeout = 2 * time.Second       // for all nodes to answer
	moveTimeout   = time.Minute           // for the leader's own moves; a step compiles the candidate
	loadWait      = 5 * time.Second       // how long an operator's move waits for nodes to load the candidate
	loadPoll      = 50 * time.Millisecond // between two surveys meanwhile
)

// ErrNone is returned for a domain that never had a rollout.
var ErrNone = errors.New("there is no rollout")

// Members puts questions to all nodes of the cluster.
type Members interface {
	// Handle makes h answer the questions of a topic at this node.
	Handle(topic string, h func(ctx context.Context, question []byte) ([]byte, error))
	// Gather returns each member's answer, or why it gave none, by node id.
	Gather(ctx context.Context, topic string, question []byte) (answers map[string][]byte, failed map[string]error)
}

// Config is what a Steerer is made of.
type Config struct {
	Store   *policystore.Store
	Members Members
	Meter   *compare.Meter // of this node's limiter
	Clock   clock.Clock
	Logger  *slog.Logger
}

// A Steerer shows and moves the rollouts of a cluster from one of its nodes.
type Steerer struct {
	cfg   Config
	asker *fanout.Asker
}

// New returns a Steerer, which reports this node's figures to other nodes from now on.
func New(cfg Config) *Steerer {
	s := &Steerer{cfg: cfg, asker: fanout.NewAsker(cfg.Members, cfg.Logger)}
	reportsTopic.Handle(cfg.Members, s.answer)
	versionTopic.Handle(cfg.Members, func(context.Context, fanout.None) (bucket.PolicyVersion, error) {
		return cfg.Store.State().Version, nil
	})
	return s
}

// answer returns this node's reports by domain.
func (s *Steerer) answer(context.Context, fanout.None) (map[string]report, error) {
	reports := map[string]report{}
	for _, stored := range s.cfg.Store.State().Running() {
		r := s.cfg.Store.Policies().Rollout(stored.GetRollout().GetDomain())
		if r == nil { // not in force yet
			continue
		}
		own := report{Version: r.Version, Loaded: r.Candidate != nil, Figures: s.cfg.Meter.Figures(r.Domain, r.Version)}
		for _, q := range s.cfg.Store.Quarantined() {
			if q.Domain == r.Domain && q.Version == r.Version {
				own.Quarantined = q.Reason
			}
		}
		reports[r.Domain] = own
	}
	return reports, nil
}

// survey asks all nodes about the rollouts that run in a state, and returns the results by domain.
func (s *Steerer) survey(ctx context.Context, st *state.State) map[string]*survey {
	surveys := map[string]*survey{}
	for _, r := range st.Running() {
		surveys[r.GetRollout().GetDomain()] = &survey{rollout: r.GetRollout()}
	}
	if len(surveys) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	answers, _ := reportsTopic.Gather(ctx, s.asker, fanout.None{}) // there is nothing to encode
	for _, node := range answers.Nodes() {
		for domain, sv := range surveys {
			sv.add(node, answers.Of[node][domain])
		}
	}
	for _, sv := range surveys {
		sv.missing = answers.Missing()
	}
	return surveys
}

// newest returns the state of the log once this node has caught up with the others, or after a round.
// An operator who has just moved a rollout at one node then finds the move at any other.
func (s *Steerer) newest(ctx context.Context) *state.State {
	ctx, cancel := context.WithTimeout(ctx, round)
	defer cancel()
	answers, _ := versionTopic.Gather(ctx, s.asker, fanout.None{}) // there is nothing to encode
	for _, version := range answers.Of {
		_ = s.cfg.Store.Follow(ctx, version) // the log refuses a move that is made on an older state
	}
	return s.cfg.Store.State()
}

// List returns the newest rollout of a domain, or of each domain for "". A running one has the
// present figures of all nodes, one that ended those of its end. The results must not be changed.
func (s *Steerer) List(ctx context.Context, domain string) (rollouts []*weirv1.Rollout) {
	st := s.newest(ctx)
	surveys := s.survey(ctx, st)
	for _, stored := range st.Rollouts {
		switch r := stored.GetRollout(); {
		case domain != "" && r.GetDomain() != domain:
		case surveys[r.GetDomain()] != nil:
			rollouts = append(rollouts, surveys[r.GetDomain()].status())
		default:
			rollouts = append(rollouts, r)
		}
	}
	return rollouts
}

// Move steps, promotes or aborts a rollout for an operator. The error wraps ErrNone, or
// [state.ErrRollout] if the rollout has ended or may not advance, or is that of
// [policystore.Store.Apply].
func (s *Steerer) Move(ctx context.Context, in *weirv1.MoveRolloutRequest) (*weirv1.MoveRolloutResponse, error) {
	st := s.newest(ctx)
	r := st.Rollout(in.GetDomain()).GetRollout()
	switch {
	case r == nil:
		return nil, fmt.Errorf("%w of domain %q: weir policy rollout status lists them", ErrNone, in.GetDomain())
	case r.GetState() != weirv1.Rollout_STATE_RUNNING:
		return nil, st.Refuse(state.ErrRollout, "rollout %d of domain %s was %s: %s", r.GetVersion(), r.GetDomain(), weirv1.Word(r.GetState()), r.GetWhy()).Err()
	}
	sv, err := s.surveyFor(ctx, st, in)
	if err != nil {
		return nil, err
	}
	res, err := s.propose(ctx, sv, in.GetMove(), state.Origin{Actor: in.GetActor(), Reason: in.GetChangeReason()})
	if err != nil {
		return nil, err
	}
	return &weirv1.MoveRolloutResponse{PolicyVersion: uint64(res.PolicyVersion), Rollout: s.cfg.Store.State().Rollout(in.GetDomain()).GetRollout()}, nil
}

// surveyFor returns a survey that permits a move. Any survey permits an abort; other moves wait until
// the candidate is loaded, and are refused if it has not held.
func (s *Steerer) surveyFor(ctx context.Context, st *state.State, in *weirv1.MoveRolloutRequest) (*survey, error) {
	again := time.NewTicker(loadPoll)
	defer again.Stop()
	for began := time.Now(); ; {
		switch sv := s.survey(ctx, st)[in.GetDomain()]; {
		case in.GetMove() == weirv1.RolloutMove_ROLLOUT_MOVE_ABORT:
			return sv, nil
		case sv.breach() != "":
			return nil, st.Refuse(state.ErrRollout, "the rollout is about to be aborted: %s", sv.breach()).Err()
		case len(sv.awaited()) == 0:
			return sv, nil
		case time.Since(began) > loadWait:
			return nil, st.Refuse(state.ErrRollout, "the candidate is not loaded at %s: try again, or abort the rollout", strings.Join(sv.awaited(), ", ")).Err()
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// propose puts a move into the log, with the figures that it was made on.
func (s *Steerer) propose(ctx context.Context, sv *survey, move weirv1.RolloutMove, by state.Origin) (state.Result, error) {
	return s.cfg.Store.Apply(ctx, state.Change{Origin: by, Move: &weirv1.MoveRollout{Move: move, Seen: sv.status()}})
}

// Run aborts and advances rollouts while this node leads, until ctx ends.
func (s *Steerer) Run(ctx context.Context) {
	for {
		select {
		case <-clock.Beat(round):
		case <-ctx.Done():
			return
		}
		if s.cfg.Store.Leading() {
			for _, sv := range s.survey(ctx, s.cfg.Store.State()) {
				s.steer(ctx, sv)
			}
		}
	}
}

// steer makes the move that is due, if any. One that fails is due again in the next round.
func (s *Steerer) steer(ctx context.Context, sv *survey) {
	move, reason := sv.judge(s.cfg.Clock.Now())
	if reason == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	if _, err := s.propose(ctx, sv, move, state.Origin{Actor: "weir", Reason: reason}); err != nil { // the store logs a move that is made
		s.cfg.Logger.Warn("rollout could not be moved", "domain", sv.rollout.GetDomain(), "version", sv.rollout.GetVersion(),
			"reason", reason, "move", weirv1.Word(move), "err", err, condition.Repeats)
	}
}
