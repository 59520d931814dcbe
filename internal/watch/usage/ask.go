package usage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"math"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/sketch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The rows of an answer to a client.
const (
	usualLimit = 20
	maxLimit   = 1000
)

// bothRounds bounds the question for the members' top rows and the one for their counts of the cluster's.
const bothRounds = 900 * time.Millisecond

// TopKeys returns the busiest or the most denied keys of the cluster.
func (c *Counter) TopKeys(ctx context.Context, in *weirv1.GetTopKeysRequest) (*weirv1.GetTopKeysResponse, error) {
	q := question{Policy: in.GetPolicy()}
	switch in.GetBy() {
	case "", "checks":
	case "denied":
		q.By = sketch.Denied
	default:
		return nil, watch.Invalid("by", "%.32q is not one of checks, denied", in.GetBy())
	}
	if len(q.Policy) > maxPolicyName {
		return nil, watch.Invalid("policy", "has %d bytes: give the name of a policy", len(q.Policy))
	}
	sum, err := c.ask(ctx, q, in.GetWindow(), in.GetDomain(), in.GetLimit())
	if err != nil {
		return nil, err
	}
	out := &weirv1.GetTopKeysResponse{Nodes: sum.Nodes, Missing: sum.Missing, LookedAt: sum.lookedAt()}
	for _, r := range sum.rows {
		mode := "enforce"
		if r.shadow {
			mode = "shadow"
		}
		out.Keys = append(out.Keys, &weirv1.TopKey{
			Domain: r.domain, Policy: r.name, Key: label.Set(r.text).Map(), Mode: mode,
			Checks: r.seen[sketch.Checks], Denied: r.seen[sketch.Denied], Error: r.slack,
		})
	}
	return out, nil
}

// ByAttribute returns the busiest values of a watched attribute in the cluster.
func (c *Counter) ByAttribute(ctx context.Context, in *weirv1.GetUsageRequest) (*weirv1.GetUsageResponse, error) {
	if !slices.Contains(c.attributes, in.GetBy()) {
		return nil, watch.Invalid("by", "%.80q is not one of watch_attributes", in.GetBy())
	}
	sum, err := c.ask(ctx, question{Attribute: in.GetBy()}, in.GetWindow(), in.GetDomain(), in.GetLimit())
	if err != nil {
		return nil, err
	}
	out := &weirv1.GetUsageResponse{Nodes: sum.Nodes, Missing: sum.Missing, LookedAt: sum.lookedAt(), Distinct: sum.distinct}
	for _, r := range sum.rows {
		out.Rows = append(out.Rows, &weirv1.UsageRow{
			Value: string(r.text), Checks: r.seen[sketch.Checks], Denied: r.seen[sketch.Denied], Error: r.slack,
		})
	}
	return out, nil
}

// A total is the sum of the members' answers. The slack of its rows is their whole error.
type total struct {
	watch.Answers[*answer]
	share
	rows     []*row
	distinct uint64
	partial  bool // a member has more than it sent
}

func (s share) lookedAt() float64 {
	if s.checks == 0 {
		return 1
	}
	return float64(s.looked) / float64(s.checks)
}

// ask completes a question with the fields of a request, and puts it to all members.
func (c *Counter) ask(ctx context.Context, q question, windowName, domain string, asked uint32) (*total, error) {
	w, err := watch.ParseWindow(windowName, watch.TenMinutes, watch.Day)
	if err != nil {
		return nil, err
	}
	limit, err := watch.Limit(asked, usualLimit, maxLimit)
	if err != nil {
		return nil, err
	}
	if len(domain) > bounds.MaxName {
		return nil, watch.Invalid("domain", "has %d bytes: use %s", len(domain), bounds.NameRule)
	}
	if q.Domains, err = watch.Domains(ctx, domain); err != nil {
		return nil, err
	}
	q.Window = slices.IndexFunc(windows[:], func(o window) bool { return o.Window == w })
	q.Rows = 2*limit + 256 // a top key of the cluster may rank lower at a member
	ctx, cancel := context.WithTimeout(ctx, bothRounds)
	defer cancel()
	sum := c.gather(ctx, q, 2*limit)
	if sum.lacks(limit) && ctx.Err() == nil {
		for _, r := range sum.rows {
			q.Only = append(q.Only, r.hash)
		}
		slices.Sort(q.Only)
		if again := c.gather(ctx, q, limit); slices.Equal(again.Nodes, sum.Nodes) {
			sum.rows = again.rows
		}
	}
	sum.rows = sum.rows[:min(limit, len(sum.rows))]
	return sum, nil
}

// gather puts a question to all members once, and returns the sum with some rows.
func (c *Counter) gather(ctx context.Context, q question, rows int) *total {
	b, _ := json.Marshal(q) // numbers and strings cannot fail
	sum := &total{Answers: watch.AskRaw(ctx, c.asker, topic, b, q.decodeAnswer)}
	sum.merge(q.By, rows)
	return sum
}

// lacks reports whether a member may have left out one of the first rows, because it ranks low there.
func (t *total) lacks(rows int) bool {
	return t.partial && slices.ContainsFunc(t.rows[:min(rows, len(t.rows))], func(r *row) bool { return r.members < len(t.Of) })
}

type rowID struct {
	policyID
	hash uint64
}

func (a *answer) floor(id policyID) uint64 { return max(a.floors[id], a.rest) }

// merge adds up the answers, and keeps the highest rows.
func (t *total) merge(by, limit int) {
	sums := map[rowID]*row{}
	var distinct sketch.Distinct
	for _, a := range t.Of {
		t.add(a.share)
		distinct.Merge(a.distinct)
		t.partial = t.partial || a.partial
		for _, r := range a.rows {
			sum := sums[rowID{r.policyID, r.hash}]
			if sum == nil {
				sum = &row{policyID: r.policyID, hash: r.hash, shadow: true, text: r.text}
				sums[rowID{r.policyID, r.hash}], t.rows = sum, append(t.rows, sum)
			}
			sum.seen[sketch.Checks] += r.seen[sketch.Checks]
			sum.seen[sketch.Denied] += r.seen[sketch.Denied]
			sum.slack += r.slack - a.floor(r.policyID) // may wrap around: all members' floors are added below
			sum.members++
			sum.shadow = sum.shadow && r.shadow
		}
	}
	if t.distinct = uint64(len(t.rows)); t.partial {
		t.distinct = max(t.distinct, distinct.Estimate())
	}
	t.rows = slices.DeleteFunc(t.rows, func(r *row) bool { return r.seen[by] == 0 })
	slices.SortFunc(t.rows, func(a, b *row) int {
		if a.seen[by] != b.seen[by] {
			return cmp.Compare(b.seen[by], a.seen[by])
		}
		return cmp.Or(cmp.Compare(a.domain, b.domain), cmp.Compare(a.name, b.name), bytes.Compare(a.text, b.text))
	})
	t.rows = t.rows[:min(limit, len(t.rows))]
	for _, r := range t.rows {
		for _, a := range t.Of {
			r.slack += a.floor(r.policyID)
		}
		r.slack += samplingError(r.seen[by]+r.slack, t.weight)
	}
}

// samplingError returns how far a count may be off, in at least 95 of 100 cases, if each of its checks was
// looked at with a probability of 1/weight or more. It is the score interval of two standard deviations.
func samplingError(count, weight uint64) uint64 {
	if weight <= 1 {
		return 0
	}
	w := float64(weight - 1)
	return uint64(min(math.Ceil(2*w+2*math.Sqrt(w*(float64(count)+w))), maxCount))
}
