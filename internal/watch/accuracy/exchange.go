package accuracy

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
)

const notesTopic = "watch.accuracy.notes"

// A question asks a member for its notes, and gives it the next sample.
type question struct {
	Judge       string
	Last, Token uint64 // name the judge's last round and this one
	Salt        uint64
	Keys        []key
}

// An answer is what a member has noted since the last round.
type answer struct {
	Whole    bool // it took part in the judge's last round, and in no other since
	Now      int64
	View     view
	Pages    []takenPage
	Nominees []key
}

// A view is what members must agree on, and what must not have changed, for a round to be judged.
type view struct {
	Epoch    uint64
	Policies bucket.PolicyVersion
}

type takenPage struct {
	Name   uint64
	Offset time.Duration // see Config.Offset
	Rule   rule
	Notes  []note
}

func encode(v any) ([]byte, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(v)
	return b.Bytes(), err
}

func decode[T any](b []byte) (v T, err error) {
	err = gob.NewDecoder(bytes.NewReader(b)).Decode(&v)
	return v, err
}

// decodeAnswer refuses notes that this release does not know.
func decodeAnswer(b []byte) (answer, error) {
	a, err := decode[answer](b)
	for _, p := range a.Pages {
		if slices.ContainsFunc(p.Notes, func(n note) bool { return n.Kind >= kinds || n.Why >= reasons || n.Checks < 0 }) {
			return answer{}, errors.New("a note is of an unknown kind")
		}
	}
	return a, err
}

// yieldsLocked reports whether a judge has to give way to one with a lower id.
func (b *book) yieldsLocked(judge string, now int64) bool {
	return b.judge != "" && b.judge < judge && now-b.asked < rounds(4)
}

// answerNotes hands over the notes of this node, so each is counted by one judge.
func (m *Meter) answerNotes(_ context.Context, text []byte) ([]byte, error) {
	q, err := decode[question](text)
	if err != nil {
		return nil, err
	}
	if len(q.Keys) > maxKeys || slices.ContainsFunc(q.Keys, func(k key) bool { return k.Partition < 0 || k.Partition >= bucket.Partitions }) {
		return nil, fmt.Errorf("a sample has at most %d keys, each in a partition", maxKeys)
	}
	a, err := m.book.turn(&q, m.cfg.Clock.Now(), m.judge.most)
	if err != nil {
		return nil, err
	}
	for i := range a.Pages {
		if k := slices.IndexFunc(q.Keys, func(k key) bool { return k.Name == a.Pages[i].Name }); k >= 0 {
			a.Pages[i].Offset = m.cfg.Offset(q.Keys[k].Partition).Abs()
		}
	}
	a.View = view{m.cfg.Epoch(), m.cfg.Policies().Version}
	return encode(a)
}

// turn takes the notes and nominees out of the book, and begins the next sample. That has at most most keys.
func (b *book) turn(q *question, now int64, most int) (answer, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.yieldsLocked(q.Judge, now) {
		return answer{}, fmt.Errorf("%s is the node that evaluates accuracy", b.judge)
	}
	a := answer{Whole: b.judge == q.Judge && b.token == q.Last, Now: now}
	b.judge, b.token, b.asked = q.Judge, q.Token, now
	old, next := b.sample.Load(), &sample{salt: q.Salt, keys: min(len(q.Keys), most)}
	for _, k := range q.Keys[:next.keys] {
		p := old.find(k.Name)
		if p == nil {
			p = &page{partition: k.Partition, notes: make([]note, 0, pageNotes)}
		}
		next.names[k.Name%cells], next.pages[k.Name%cells] = k.Name, p
	}
	b.sample.Store(next)
	for cell, p := range old.pages {
		if p != nil {
			r, notes := p.take()
			a.Pages = append(a.Pages, takenPage{Name: old.names[cell], Rule: r, Notes: notes})
		}
		if b.bars[cell].Swap(math.MaxUint64); b.nominees[cell] != (key{}) {
			a.Nominees, b.nominees[cell] = append(a.Nominees, b.nominees[cell]), key{}
		}
	}
	return a, nil
}
