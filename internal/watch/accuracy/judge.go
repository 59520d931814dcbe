package accuracy

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/watch"
)

const (
	// term is how long a salt ranks keys. With the next one, other keys get their turn.
	term = 10 * time.Minute
	// recent is how long a key keeps its class without a check, or without a denial.
	recent = int64(time.Minute)
)

// A judge is the state of the node that holds the rounds.
type judge struct {
	most   int // keys; it does not change
	token  uint64
	view   view
	clocks clocks
	tracks []*track // the sample, the best first
}

// hold holds one round, unless another member is the judge.
func (m *Meter) hold(ctx context.Context) {
	m.judging.Lock()
	defer m.judging.Unlock()
	j, sent := &m.judge, m.cfg.Clock.Now()
	var t tally
	m.book.mu.Lock()
	yields := m.book.yieldsLocked(m.cfg.NodeID, sent)
	m.book.mu.Unlock()
	if yields {
		j.keep(nil, byMembers, &t)
	} else if text, err := encode(j.question(m.cfg.NodeID, sent)); err == nil {
		answers := watch.AskRaw(ctx, m.asker, notesTopic, text, decodeAnswer)
		j.take(m.cfg.NodeID, answers, sent, m.cfg.Clock.Now(), &t)
	}
	m.ledger.add(sent, &t)
	if t.over > 0 || t.under > 0 {
		m.cfg.Logger.WarnContext(ctx, "the oracle found wrong decisions", "over", t.over, "under", t.under, "last", t.example,
			condition.Repeats, condition.Alert("Inexact"))
	}
	held := 0
	for _, k := range j.tracks {
		held += (cap(k.waiting) + cap(k.past)) * noteBytes
	}
	m.held.Store(int64(held))
}

func saltAt(now int64) uint64 { return rand.NewPCG(uint64(now/int64(term)), 0).Uint64() }

func (j *judge) question(self string, now int64) question {
	q := question{Judge: self, Last: j.token, Token: uint64(now), Salt: saltAt(now)}
	j.token = q.Token
	for _, k := range j.tracks {
		q.Keys = append(q.Keys, k.key)
	}
	return q
}

// take judges by the answers of a round, and chooses the next sample.
func (j *judge) take(self string, answers watch.Answers[answer], sent, received int64, t *tally) {
	skew, jumped := j.clocks.measure(self, answers, sent, received)
	obstacle := j.obstacle(answers)
	if jumped {
		obstacle = cmp.Or(obstacle, byClock)
	}
	for _, k := range j.tracks {
		var pages []takenPage
		for _, a := range answers.Of {
			if i := slices.IndexFunc(a.Pages, func(p takenPage) bool { return p.Name == k.Name }); i >= 0 {
				pages = append(pages, a.Pages[i])
			}
		}
		if obstacle != 0 {
			k.end(obstacle, received, t)
		} else if len(pages) < len(answers.Of) { // the key is new, or a member has less memory
			k.end(byStart, received, t)
		}
		k.take(pages, skew, received, t)
		k.judge(sent-rounds(1), t) // calls that began before are over
		k.confirm(sent, t)
	}
	j.choose(answers, received, t)
}

// obstacle returns what has happened to all keys since the last round, 0 for nothing.
func (j *judge) obstacle(answers watch.Answers[answer]) (why reason) {
	if len(answers.Missing) > 0 || len(answers.Of) == 0 {
		return byMembers
	}
	last := j.view
	for _, a := range answers.Of {
		if j.view = a.View; !a.Whole || a.View.Epoch != last.Epoch {
			why = byMembers
		} else if a.View.Policies != last.Policies {
			why = cmp.Or(why, byPolicy)
		}
	}
	return why
}

// choose makes the best of the sampled and the nominated keys the next sample.
func (j *judge) choose(answers watch.Answers[answer], now int64, t *tally) {
	var all []key
	for _, k := range j.tracks {
		if k.Class = k.classAt(now); k.Class != idle {
			all = append(all, k.key)
		}
	}
	for _, a := range answers.Of {
		all = append(all, a.Nominees...)
	}
	salt := saltAt(now)
	slices.SortFunc(all, func(a, b key) int { return cmp.Compare(rank(a.Name, salt, a.Class), rank(b.Name, salt, b.Class)) })
	var next []*track
	var taken [cells]bool
	for _, k := range all {
		if len(next) == j.most || taken[k.Name%cells] {
			continue
		}
		taken[k.Name%cells] = true
		if i := slices.IndexFunc(j.tracks, func(o *track) bool { return o.Name == k.Name }); i >= 0 {
			next = append(next, j.tracks[i])
		} else {
			next = append(next, newTrack(k, now))
		}
	}
	j.keep(next, byStart, t)
}

// keep makes tracks the sample. What is not judged of other keys is left out.
func (j *judge) keep(tracks []*track, why reason, t *tally) {
	for _, k := range j.tracks {
		if !slices.Contains(tracks, k) {
			k.end(why, 0, t)
		}
	}
	j.tracks = tracks
}
