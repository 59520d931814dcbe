package usage

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/weir-io/weir/internal/base/minheap"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/sketch"
)

// sumSize is the most that the sum of a window's sketches holds.
var sumSize = sketch.Size{Keys: 8192, Text: 512 << 10}

// answer answers a member's question from the sketches of this node.
func (c *Counter) answer(ctx context.Context, b []byte) ([]byte, error) {
	q, err := decodeQuestion(b)
	if err != nil {
		return nil, err
	}
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	start := windows[q.Window].start(c.cfg.Clock.Now())
	top := newTop(&q)
	sum := &sketch.Table{Distincts: q.Attribute != ""}
	var tables []*sketch.Table
	for _, g := range c.all() {
		if !q.covers(g) {
			continue
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		tables = c.appendSince(tables[:0], g, start)
		if !g.values && len(tables) == 1 {
			top.add(policyID{g.domain, g.name}, tables[0])
			continue
		}
		for _, t := range tables {
			sum.Merge(t, sumSize)
		}
		if !g.values && len(tables) > 0 {
			top.add(policyID{g.domain, g.name}, sum)
			sum.Reset()
		}
	}
	if q.Attribute != "" {
		top.add(policyID{}, sum)
		all, exact := sum.Distinct()
		top.distinct, top.partial = all, top.partial || !exact
	}
	c.mu.Lock()
	top.share = c.looks.since(q.Window, start)
	c.mu.Unlock()
	return top.finish().encode(), nil
}

func (q *question) covers(g *group) bool {
	if g.values {
		return g.name == q.Attribute && watch.Covers(q.Domains, g.domain)
	}
	return q.Attribute == "" && (q.Policy == "" || q.Policy == g.name) && watch.Covers(q.Domains, g.domain)
}

// A top makes an answer of the highest rows that it is shown.
type top struct {
	answer
	q    *question
	kept minheap.Heap[row]
	text int // bytes in kept
}

func newTop(q *question) *top {
	t := &top{q: q, answer: answer{floors: map[policyID]uint64{}}}
	t.kept.Less = func(a, b *row) bool { return below(a, b, q.By) }
	return t
}

// below orders equal counts by hash in the end, so that all members choose the same keys among them. Keys without
// denials fill the rows that are left, since another member may have denied them.
func below(a, b *row, by int) bool {
	switch {
	case a.seen[by] != b.seen[by]:
		return a.seen[by] < b.seen[by]
	case a.seen[sketch.Checks] != b.seen[sketch.Checks]:
		return a.seen[sketch.Checks] < b.seen[sketch.Checks]
	}
	return a.hash < b.hash
}

func (t *top) add(id policyID, table *sketch.Table) {
	by := t.q.By
	floor := table.Floor()[by]
	for item := range table.All() {
		if _, wanted := slices.BinarySearch(t.q.Only, item.Hash); !wanted && len(t.q.Only) > 0 {
			continue
		}
		r := row{policyID: id, hash: item.Hash, seen: item.Seen, slack: item.Slack[by], shadow: item.Mark}
		if t.kept.Len() == t.q.Rows {
			if least := t.kept.Min(); below(&r, &least, by) {
				floor, t.partial = max(floor, r.seen[by]+r.slack), true
				continue
			}
		}
		r.text = slices.Clone(item.Text)
		t.kept.Push(r)
		for t.text += len(r.text); t.kept.Len() > t.q.Rows || t.text > maxText; {
			out := t.kept.Pop()
			t.text, t.partial = t.text-len(out.text), true
			t.raise(out.policyID, out.seen[by]+out.slack)
		}
	}
	t.raise(id, floor)
}

func (t *top) raise(id policyID, floor uint64) {
	if floor > t.floors[id] {
		t.floors[id] = floor
	}
}

func (t *top) finish() *answer {
	for t.kept.Len() > 0 {
		t.rows = append(t.rows, t.kept.Pop())
	}
	if len(t.floors) > maxFloors {
		t.rest = slices.SortedFunc(maps.Values(t.floors), func(a, b uint64) int { return cmp.Compare(b, a) })[maxFloors]
		maps.DeleteFunc(t.floors, func(_ policyID, floor uint64) bool { return floor <= t.rest })
	}
	return &t.answer
}
