package dashboard

import (
	"context"
	"strconv"
	"strings"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func rolloutPages() (pages []*page) {
	for _, move := range []weirv1.RolloutMove{weirv1.RolloutMove_ROLLOUT_MOVE_ABORT, weirv1.RolloutMove_ROLLOUT_MOVE_PROMOTE} {
		verb := weirv1.Word(move)
		for _, method := range []string{"GET", "POST"} {
			pages = append(pages, &page{
				pattern: method + " /ui/policies/{domain}/~" + verb, title: strings.TrimSuffix(sentence(verb), ".") + " the rollout",
				call: "POST /v1/rollouts/{domain}/" + verb, template: "rollout",
				load: func(ctx context.Context, q *request) (any, error) { return moveRollout(ctx, q, move) },
			})
		}
	}
	return pages
}

// A rolloutForm asks whether a rollout is to be aborted or promoted.
type rolloutForm struct {
	*weirv1.Rollout
	Promote         bool
	Reason, Problem string
}

// moveRollout makes the move if the form was posted, and if the rollout that it has shown is still running.
func moveRollout(ctx context.Context, q *request, move weirv1.RolloutMove) (any, error) {
	list, err := q.cfg.Admin.ListRollouts(ctx, &weirv1.ListRolloutsRequest{Domain: q.PathDomain()})
	if err != nil {
		return nil, err
	}
	if len(list.GetRollouts()) == 0 || list.GetRollouts()[0].GetState() != weirv1.Rollout_STATE_RUNNING {
		return nil, cannot("no rollout is running in this domain: its versions show how the last one has ended")
	}
	f := &rolloutForm{
		Rollout: list.GetRollouts()[0], Promote: move == weirv1.RolloutMove_ROLLOUT_MOVE_PROMOTE, Reason: strings.TrimSpace(q.form.Get("reason")),
	}
	switch {
	case q.form == nil:
		return f, nil
	case q.form.Get("version") != strconv.FormatUint(f.GetVersion(), 10):
		err = cannot("another rollout has begun since you opened this form: look at its changes first")
	default:
		_, err = q.cfg.Admin.MoveRollout(ctx, &weirv1.MoveRolloutRequest{Domain: q.PathDomain(), Move: move, Actor: policyActor, ChangeReason: f.Reason})
	}
	if err != nil {
		f.Problem = q.refusal(err)
		return f, nil
	}
	if f.Promote {
		return q.finish(policyPath(q.PathDomain()), result{Note: "The rollout was promoted."})
	}
	return q.finish(policyPath(q.PathDomain()), result{Note: "The rollout was aborted."})
}

// RollsOut reports whether a rollout is running in the path's domain.
func (q *request) RollsOut() bool { return q.cfg.Policies().Rollout(q.PathDomain()) != nil }

// MayMove reports whether the caller may abort or promote a rollout of a domain.
func (q *request) MayMove(domain string) bool {
	return q.MayIn("POST /v1/rollouts/{domain}/abort", domain)
}
