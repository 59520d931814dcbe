package violations

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/base/varint"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A list takes rounds of two questions: for the newest parts that match, and for all parts of their keys.
const (
	roundsTime = 250 * time.Millisecond // after which no further round begins
	newestTime = 500 * time.Millisecond // for the first question of a round
	listTime   = 900 * time.Millisecond // for all questions
)

// A place is where a part stands in a list. An episode stands at the place of its earliest part that matches,
// which does not move as the episode goes on.
type place struct {
	Since int64
	Tie   uint64
}

func (p *part) place() place { return place{p.since, p.digest(0)} }

// compare orders places from the newest to the oldest.
func (p place) compare(o place) int {
	return cmp.Or(cmp.Compare(o.Since, p.Since), cmp.Compare(o.Tie, p.Tie))
}

func (p place) String() string { return fmt.Sprintf("%x-%x", p.Since, p.Tie) }

// A query asks for the first parts behind a place that match.
type query struct {
	Filter filter
	Last   int64 // the earliest time of the last denial
	Behind place
	Most   int
}

func (q *query) matches(p *part) bool { return p.last >= q.Last && q.Filter.matches(p.text) }

// query checks a request.
func (t *Tracker) query(ctx context.Context, in *weirv1.ListViolationsRequest) (q query, err error) {
	q.Behind = place{math.MaxInt64, math.MaxUint64}
	if c := in.GetCursor(); c != "" {
		if _, err := fmt.Sscanf(c[:min(len(c), 40)], "%x-%x", &q.Behind.Since, &q.Behind.Tie); err != nil || q.Behind.String() != c {
			return q, watch.Invalid("cursor", "%.40q is not a cursor: give the next_cursor of the page before", c)
		}
	}
	if since := in.GetSince(); since != nil {
		if !since.IsValid() {
			return q, watch.Invalid("since", "it is not a time of the years 1 to 9999")
		}
		q.Last = int64(since.AsTime().Sub(time.Unix(0, 0))) // Sub does not overflow
	}
	q.Filter, err = t.filter(ctx, in.GetDomain(), in.GetPolicy(), in.GetAttribute(), in.GetCustomer())
	return q, err
}

// List answers for the cluster. If members are slow, a page that is not the last may be shorter than its limit.
func (t *Tracker) List(ctx context.Context, in *weirv1.ListViolationsRequest) (*weirv1.ListViolationsResponse, error) {
	limit, err := watch.Limit(in.GetLimit(), 100, 1000)
	if err != nil {
		return nil, err
	}
	q, err := t.query(ctx, in)
	if err != nil {
		return nil, err
	}
	q.Most = 2*limit + 32
	ctx, cancel := context.WithTimeout(ctx, listTime)
	defer cancel()
	rounds, cancel := context.WithTimeout(ctx, roundsTime)
	defer cancel()

	out := &weirv1.ListViolationsResponse{}
	found, more := t.round(ctx, &q, out)
	for more && len(found) <= limit && rounds.Err() == nil {
		var next []listed
		next, more = t.round(ctx, &q, out)
		found = append(found, next...)
	}
	if len(found) > limit {
		found, more, q.Behind = found[:limit], true, found[limit-1].place
	}
	if more {
		out.NextCursor = q.Behind.String()
	}
	slices.SortStableFunc(found, func(a, b listed) int { return cmp.Compare(b.sum.since, a.sum.since) })
	now := t.cfg.Clock.Now()
	for _, l := range found {
		out.Violations = append(out.Violations, t.violation(l.sum, now-l.sum.last >= quiet))
	}
	out.Missing = slices.Compact(slices.Sorted(slices.Values(out.Missing)))
	out.Nodes = slices.DeleteFunc(out.Nodes, func(id string) bool { return slices.Contains(out.Missing, id) })
	return out, nil
}

// A listed is an episode, or only the part that may begin one, and its place.
type listed struct {
	place place
	first report
	sum   *sum
}

// round returns the next episodes in order, moves q behind them, and notes in out who has answered.
func (t *Tracker) round(ctx context.Context, q *query, out *weirv1.ListViolationsResponse) (found []listed, more bool) {
	newest, more := t.askNewest(ctx, q, out)
	if len(newest) == 0 {
		return nil, false
	}
	q.Behind = newest[len(newest)-1].place
	keys := map[ident][]report{}
	for i := range newest {
		keys[newest[i].first.ident] = nil
	}
	out.Missing = append(out.Missing, t.askParts(ctx, keys, q)...)
	for _, l := range newest {
		if l.sum = join(&l.first, keys[l.first.ident]); l.sum != nil {
			found = append(found, l)
		}
	}
	return found, more
}

// join returns the episode of which first is the earliest part that matches, and nil if there is an earlier one.
// Among the parts of the key, those that match have a text.
func join(first *report, parts []report) *sum {
	same := func(r report) bool { return r.node == first.node && r.since == first.since }
	if !slices.ContainsFunc(parts, same) {
		parts = append(slices.Clip(parts), *first)
	}
	for _, chain := range chains(parts) {
		i := slices.IndexFunc(chain, same)
		if i < 0 || slices.ContainsFunc(chain[:i], func(r report) bool { return len(r.text) > 0 }) {
			continue
		}
		s := &sum{}
		for j := range chain {
			s.add(&chain[j])
		}
		s.began, s.text = s.since, first.text
		return s
	}
	return nil
}

// askNewest returns the first parts of the cluster that match, in order and without a gap.
func (t *Tracker) askNewest(ctx context.Context, q *query, out *weirv1.ListViolationsResponse) (newest []listed, more bool) {
	ctx, cancel := context.WithTimeout(ctx, newestTime)
	defer cancel()
	answers := watch.AskRaw(ctx, t.asker, topicNewest, marshal(q), decodeAnswer)
	out.Nodes, out.Missing = answers.Nodes, append(out.Missing, answers.Missing...)
	horizon := place{Since: math.MinInt64} // behind it, a member has left parts out
	for i, a := range answers.Of {
		for j := range a.parts {
			if p := &a.parts[j]; q.matches(p) && p.place().compare(q.Behind) > 0 {
				newest = append(newest, listed{place: p.place(), first: report{*p, answers.Nodes[i]}})
			}
		}
		if n := len(a.parts); a.more && n > 0 && a.parts[n-1].place().compare(horizon) < 0 {
			horizon, more = a.parts[n-1].place(), true
		}
	}
	slices.SortFunc(newest, func(a, b listed) int { return a.place.compare(b.place) })
	if len(newest) > maxIdents && newest[maxIdents-1].place.compare(horizon) < 0 {
		horizon, more = newest[maxIdents-1].place, true
	}
	return slices.DeleteFunc(newest, func(l listed) bool { return l.place.compare(horizon) > 0 }), more
}

// answerNewest gives the first parts of this node that match a query, in order.
func (t *Tracker) answerNewest(_ context.Context, question []byte) ([]byte, error) {
	var q query
	if unmarshal(question, &q) != nil || q.Most < 1 || q.Most > maxIdents {
		return nil, errUnreadable
	}
	var a answer
	var parts []byte
	var first []candidate
	first, a.more = t.store.newest(&q)
	for _, c := range first {
		if len(parts) >= fullAnswer {
			a.more = true
			break
		}
		t.store.partsOf(c.ident, func(p *part) {
			if p.since == c.place.Since {
				parts = p.append(parts, p.text)
			}
		})
	}
	return a.encode(parts), nil
}

// A candidate names a part of this node.
type candidate struct {
	ident
	place place
}

// newest returns the first parts that match a query, in order, and whether there are more.
func (s *store) newest(q *query) (first []candidate, more bool) {
	oldest := int64(math.MinInt64)
	trim := func() {
		slices.SortFunc(first, func(a, b candidate) int { return a.place.compare(b.place) })
		if len(first) > q.Most {
			first, oldest, more = first[:q.Most], first[q.Most-1].place.Since, true
		}
	}
	for i := range s.shards {
		s.shards[i].with(func(t *table) {
			for _, e := range t.entries {
				if e.since >= oldest && e.since <= q.Behind.Since && q.matches(&e.part) && e.place().compare(q.Behind) > 0 {
					first = append(first, candidate{e.ident, e.place()})
				}
			}
		})
		if len(first) > 2*q.Most {
			trim()
		}
	}
	trim()
	return first, more
}

// A partsQuery asks for all parts of some keys.
type partsQuery struct {
	Idents []byte
	Query  query // parts that match it get a text of one byte, the others none
}

// askParts fills keys with their parts at all members, and returns the members that did not answer.
func (t *Tracker) askParts(ctx context.Context, keys map[ident][]report, q *query) (missing []string) {
	question := partsQuery{Query: *q}
	for id := range keys {
		question.Idents = id.append(question.Idents)
	}
	answers := watch.AskRaw(ctx, t.asker, topicParts, marshal(question), decodeAnswer)
	for i, a := range answers.Of {
		for _, p := range a.parts {
			if parts, asked := keys[p.ident]; asked {
				keys[p.ident] = append(parts, report{p, answers.Nodes[i]})
			}
		}
	}
	return answers.Missing
}

// answerParts gives this node's parts of some keys. If they are too many, each key gets its newest.
func (t *Tracker) answerParts(_ context.Context, question []byte) ([]byte, error) {
	var q partsQuery
	if err := unmarshal(question, &q); err != nil {
		return nil, err
	}
	var idents []ident
	for d := (decoder{varint.Reader{Rest: q.Idents}}); d.More(); {
		if idents = append(idents, d.ident()); d.Bad || len(idents) > maxIdents {
			return nil, errUnreadable
		}
	}
	var parts []byte
	room := maxParts
	for i, id := range idents {
		keep := (len(idents) - i - 1) * (maxParts / maxIdents) // for the keys that follow
		t.store.partsOf(id, func(p *part) {
			if room > keep {
				parts, room = p.append(parts, text{0}[:varint.Bit(q.Query.matches(p))]), room-1
			}
		})
	}
	return new(answer).encode(parts), nil
}

// marshal encodes a question.
func marshal(question any) []byte {
	b, err := json.Marshal(question)
	if err != nil {
		panic(err) // questions have only numbers and strings
	}
	return b
}

func unmarshal(b []byte, question any) error {
	if len(b) > maxQuestion || json.Unmarshal(b, question) != nil {
		return errUnreadable
	}
	return nil
}
