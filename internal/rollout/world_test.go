package rollout

import (
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/active"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A world is the state machine, the compiler and the limiter of node n1, without raft and with a
// clock that stands still.
type world struct {
	t        testing.TB
	compiler *active.Compiler
	set      *active.Set
	limiter  *limiter.Limiter
	batch    limiter.Batch
}

const epoch = 1_700_000_000 * int64(time.Second)

func newCompiler(node string, before func([]*document.Document)) *active.Compiler {
	return active.NewCompiler(active.Config{NodeID: node, BeforeCompile: before, Log: slog.New(slog.DiscardHandler)})
}

// newWorld returns a world whose documents have version 1.
func newWorld(t testing.TB, texts ...string) *world {
	t.Helper()
	empty, err := active.Empty()
	if err != nil {
		t.Fatal(err)
	}
	founded := state.New()
	founded.Identity = state.Identity{Cluster: "c1", Secret: policy.Secret{1}}
	w := &world{t: t, compiler: newCompiler("n1", nil)}
	w.set = w.compiler.Build(empty, founded, epoch)
	buckets := chargetest.New(64 << 20)
	buckets.Time.Store(epoch)
	w.limiter = limiter.New(limiter.Config{
		Policies: func() *policy.Snapshot { return w.set.Snapshot }, Records: func() policy.Records { return w.set.State.Records },
		Decider: buckets, Keys: buckets, Clock: buckets, CheckTimeout: time.Minute,
	})
	w.must(applying(texts...))
	return w
}

// shop returns a document of domain shop.
func shop(policies ...string) string {
	return "domain: shop\npolicies: [" + strings.Join(policies, ", ") + "]\n"
}

// daily returns a policy that allows each user so many hits a day.
func daily(name string, hits int, fields ...string) string {
	return fmt.Sprintf("{name: %s, key: [user], %slimits: [{name: day, algorithm: fixed_window, rate: %d/day}]}", name, strings.Join(append(fields, ""), ", "), hits)
}

func applying(texts ...string) (c state.Change) {
	for _, text := range texts {
		c.Documents = append(c.Documents, state.Document{Text: text})
	}
	return c
}

func starting(text string, stages ...uint32) state.Change {
	c := applying(text)
	c.Rollout = &weirv1.RolloutTerms{Stages: stages}
	return c
}

const (
	step    = weirv1.RolloutMove_ROLLOUT_MOVE_STEP
	promote = weirv1.RolloutMove_ROLLOUT_MOVE_PROMOTE
	abort   = weirv1.RolloutMove_ROLLOUT_MOVE_ABORT
)

func (w *world) moving(move weirv1.RolloutMove) state.Change {
	return state.Change{Move: &weirv1.MoveRollout{Move: move, Seen: w.set.State.Rollout("shop").GetRollout()}}
}

// commit takes a change through dry run, log and snapshot, and puts the result in force.
func (w *world) commit(c state.Change) error {
	c.Time = epoch
	if err := w.compiler.DryRun(w.set, w.set.State, &c).Err(); err != nil {
		return err
	}
	entry, err := c.Entry()
	if err != nil {
		return err
	}
	st, res := w.set.State.Apply(state.Position{Index: w.set.State.Index + 1}, entry)
	saved, err := st.Encode()
	if err != nil {
		return err
	}
	if st, err = state.Decode(saved); err != nil {
		return err
	}
	w.set = w.compiler.Build(w.set, st, epoch)
	return res.Err()
}

func (w *world) must(c state.Change) {
	w.t.Helper()
	if err := w.commit(c); err != nil {
		w.t.Fatal(err)
	}
}

// user returns a request of a user, with further attributes as names and values in turn.
func user(i int, pairs ...string) limiter.Request {
	r := limiter.Request{Domain: "shop", Attributes: []policy.Attribute{{Key: "user", Value: strconv.Itoa(i)}}}
	for pair := range slices.Chunk(pairs, 2) {
		r.Attributes = append(r.Attributes, policy.Attribute{Key: pair[0], Value: pair[1]})
	}
	return r
}

// An answer is the part of a verdict that the tests look at.
type answer struct {
	allowed          bool
	limit, remaining int64
	version          bucket.PolicyVersion
}

func (w *world) check(r limiter.Request) answer {
	w.batch.Reset()
	w.batch.Requests = append(w.batch.Requests, r)
	w.limiter.Check(w.t.Context(), &w.batch)
	v := &w.batch.Verdicts[0]
	a := answer{allowed: v.Allowed && v.Err == nil, version: w.batch.VersionOf(v)}
	if v.Deciding >= 0 {
		a.limit, a.remaining = v.Limits[v.Deciding].Status.Limit, v.Limits[v.Deciding].Remaining
	}
	return a
}
