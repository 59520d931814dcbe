package dashboard

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Bounds of the forms that a node remembers.
const (
	maxOutcomes     = 4096
	maxOutcomeBytes = 8 << 10
	outcomeLife     = 24 * time.Hour
)

// An outcome is the state of one submitted form. With neither Claim nor Location, it says that the form has changed nothing.
type outcome struct {
	ID string
	// Claim names the request that is handling the form. It is empty once Location is set.
	Claim string
	// Location is the page that follows the change, which Sender has made at the time At.
	Location, Sender string
	At               time.Time
	result
}

// A result is what the page after a change says about it.
type result struct {
	Note              string
	Details, Warnings []string
	// Secret is shown in the response to the form itself. Nodes keep it encrypted with the form's token, which they do not keep.
	Secret []byte
}

var outcomeTopic = fanout.NewTopic[*weirv1.FormOutcome, *weirv1.FormOutcome]("dashboard.form")

func (o *outcome) message() *weirv1.FormOutcome {
	return &weirv1.FormOutcome{
		Id: o.ID, Claim: o.Claim, Location: o.Location, Sender: o.Sender, AtNanos: o.At.UnixNano(),
		Note: o.Note, Details: o.Details, Warnings: o.Warnings, Secret: o.Secret,
	}
}

func outcomeOf(m *weirv1.FormOutcome) outcome {
	return outcome{
		ID: m.GetId(), Claim: m.GetClaim(), Location: m.GetLocation(), Sender: m.GetSender(), At: time.Unix(0, m.GetAtNanos()),
		result: result{m.GetNote(), m.GetDetails(), m.GetWarnings(), m.GetSecret()},
	}
}

// outcomes has the latest forms of the whole cluster, in the memory of each member. It is safe for concurrent use.
type outcomes struct {
	clock clock.Clock
	asker *fanout.Asker

	mu   sync.Mutex
	byID map[string]outcome // guarded by mu
}

// get returns the zero outcome for a form that is not known.
func (t *outcomes) get(id string) outcome {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byID[id]
}

// merge takes in what a member says about a form, and returns the form's state. The first claim holds until a change
// or a refusal ends it, and a change is final.
func (t *outcomes) merge(o outcome) outcome {
	t.mu.Lock()
	defer t.mu.Unlock()
	o.At = time.Unix(0, t.clock.Now())
	maps.DeleteFunc(t.byID, func(_ string, old outcome) bool { return o.At.Sub(old.At) > outcomeLife })
	known, has := t.byID[o.ID]
	switch {
	case known.Location != "" || (has && o.Claim != ""):
		return known
	case o.Location == "" && o.Claim == "":
		delete(t.byID, o.ID)
		return o
	case !has && len(t.byID) >= maxOutcomes:
		oldest := slices.MinFunc(slices.Collect(maps.Values(t.byID)), func(a, b outcome) int { return a.At.Compare(b.At) })
		delete(t.byID, oldest.ID)
	}
	t.byID[o.ID] = o
	return o
}

// answer is merge for another member.
func (t *outcomes) answer(_ context.Context, m *weirv1.FormOutcome) (*weirv1.FormOutcome, error) {
	state := t.merge(outcomeOf(m))
	return state.message(), nil
}

// tell merges an outcome at all members, and returns the form's state: a change that any of them knows, or else the claim at
// the first member that has answered. Two nodes that reach the same members thus agree on one claim.
func (t *outcomes) tell(ctx context.Context, o outcome) outcome {
	if text, err := proto.Marshal(o.message()); err != nil || len(text) > maxOutcomeBytes {
		o.Location, o.Details, o.Warnings = Path, nil, nil
	}
	own := t.merge(o)
	got, _ := watch.Ask(ctx, t.asker, outcomeTopic, o.message()) // without answers, this node decides
	var states []outcome
	for _, m := range got.Of {
		states = append(states, outcomeOf(m))
	}
	states = append(states, own)
	return states[max(slices.IndexFunc(states, func(s outcome) bool { return s.Location != "" }), 0)]
}
