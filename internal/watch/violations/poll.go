package violations

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/watch"
)

const (
	pollEvery = 200 * time.Millisecond
	pollTime  = 400 * time.Millisecond // for an answer; a member that hangs delays an event by twice this
	partsTime = 100 * time.Millisecond // more, if a poll also asks for earlier parts
	pollParts = 1024                   // from which an answer leaves the other shards for the next question
	minority  = 16                     // a domain with one in so many of the episodes does not wait for that
)

// A cursor says which changes of a member a node has. A round goes through all shards, in one answer or in several.
// The member keeps nothing about those who ask.
type cursor struct {
	Process uint64 // of the member's store
	From    uint64 // changes of this round and later are wanted; 0 for all open parts
	Began   uint64 // the number of the round that is under way
	Shard   uint64 // where it goes on
}

// answerChanges gives the parts of this node that have changed since its cursor in the question.
func (t *Tracker) answerChanges(_ context.Context, question []byte) ([]byte, error) {
	var cursors map[string]cursor
	if err := unmarshal(question, &cursors); err != nil {
		return nil, err
	}
	s, c := t.store, cursors[t.cfg.NodeID]
	if c.Process != s.process {
		c = cursor{Process: s.process}
	}
	resumed := c.Shard > 0
	if !resumed {
		c.Began = s.round.Add(1)
	}
	now := t.cfg.Clock.Now()
	var parts []byte
	for n := 0; c.Shard < uint64(len(s.shards)) && n < pollParts && len(parts) < fullAnswer; c.Shard++ {
		parts, n = s.shards[c.Shard].appendChanges(parts, n, c.From, now, 1)
	}
	// A round that takes several answers must not delay the domains that have few of the episodes.
	if c.Shard < uint64(len(s.shards)) || resumed {
		for i, n := 0, 0; i < len(s.shards) && n < pollParts && len(parts) < 2*fullAnswer; i++ {
			parts, n = s.shards[i].appendChanges(parts, n, c.From, now, minority)
		}
	}
	a := answer{now: now, more: c.Shard < uint64(len(s.shards)), next: c}
	if !a.more {
		a.next = cursor{Process: s.process, From: c.Began}
	}
	return a.encode(parts), nil
}

// appendChanges encodes and counts the parts that have changed since a round, or for round 0 the open ones.
// It takes only those of domains that have at most one in share of the shard's entries.
func (sh *shard) appendChanges(parts []byte, n int, from uint64, now int64, share int) ([]byte, int) {
	sh.with(func(t *table) {
		if t.changed < from {
			return
		}
		for _, e := range t.entries {
			if e.changed >= from && (from > 0 || now-e.last < quiet) && int(t.crowd[e.group])*share <= len(t.entries) {
				parts, n = e.append(parts, e.text), n+1
			}
		}
	})
	return parts, n
}

// A change is a part that a member has reported to the feed.
type change struct {
	*part
	node string
	age  int64 // nanoseconds since its last denial, by the member's clock
	old  bool  // it is of the member's first round, and so may be from before the first reader came
}

// news are the result of one poll.
type news struct {
	asked, now int64 // the times before and after it
	changes    []change
	earlier    map[ident][]report // all parts of the keys of old changes
	cursors    map[string]cursor
	behind     bool // a member has more changes
}

// poll asks the members for changes and turns them into events. It reports false if nobody reads.
func (t *Tracker) poll(ctx context.Context) bool {
	n := news{asked: t.cfg.Clock.Now(), earlier: map[ident][]report{}, cursors: map[string]cursor{}}
	cursors, forgets, active := t.feed.prepare(n.asked)
	if !active {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, pollTime+partsTime)
	defer cancel()
	first, cancel := context.WithTimeout(ctx, pollTime)
	defer cancel()
	answers := watch.AskRaw(first, t.asker, topicChanges, marshal(cursors), decodeAnswer)
	for _, id := range answers.Missing {
		n.cursors[id] = cursors[id]
	}
	for i, a := range answers.Of {
		id := answers.Nodes[i]
		old := cursors[id].From == 0 || cursors[id].Process != a.next.Process
		n.cursors[id], n.behind = a.next, n.behind || a.more
		for j := range a.parts {
			p := &a.parts[j]
			n.changes = append(n.changes, change{p, id, max(a.now-p.last, 0), old})
			if old && len(n.earlier) < maxIdents {
				n.earlier[p.ident] = nil
			}
		}
	}
	n.now = t.cfg.Clock.Now()
	if len(n.earlier) > 0 {
		t.askParts(ctx, n.earlier, &query{})
	}
	// If not all find room, the newest do.
	slices.SortFunc(n.changes, func(a, b change) int { return cmp.Compare(a.age, b.age) })
	t.feed.apply(&n, forgets)
	return true
}
