package accesslog

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/base/minheap"
)

// A Merger gives the records of several logs in the order of their timestamps, those of
// each within a window of lines: files of one log after the other, or of servers side by
// side. A log is read on from an hour before its first record, so that few are held in
// memory at a time. A record that stands too far from its place is left out and counted.
type Merger struct {
	window  int
	sources []Source  // not begun; nil after the first Next
	waiting []*cursor // by the time of their first record
	open    minheap.Heap[*cursor]
	newest  time.Time
	late    int
	example Record
}

// headStart is how much older than the first record of a log others in it may be.
const headStart = time.Hour

// A cursor is one log of several, and its next record.
type cursor struct {
	Source
	head  Record
	place int
}

// NewMerger returns a Merger that brings records into order that stand at most window
// lines from their place in their own log; [Window] is the usual one.
func NewMerger(window int, sources ...Source) *Merger {
	return &Merger{window: window, sources: sources, open: minheap.Heap[*cursor]{Less: olderHead}}
}

// Next returns the next record in order, io.EOF after the last, or the error of any
// source.
func (m *Merger) Next() (Record, error) {
	if err := m.begin(); err != nil {
		return Record{}, err
	}
	for {
		for len(m.waiting) > 0 && (m.open.Len() == 0 || !m.open.Min().head.Time.Before(m.waiting[0].head.Time.Add(-headStart))) {
			c := m.waiting[0]
			m.waiting = m.waiting[1:]
			c.Source = newOrderer(&headed{c.head, c.Source, false}, m.window)
			if err := m.advance(c); err != nil {
				return Record{}, err
			}
		}
		if m.open.Len() == 0 {
			return Record{}, io.EOF
		}
		c := m.open.Pop()
		rec := c.head
		if err := m.advance(c); err != nil {
			return Record{}, err
		}
		if !rec.Time.Before(m.newest) {
			m.newest = rec.Time
			return rec, nil
		}
		if m.late++; m.late == 1 {
			m.example = rec
		}
	}
}

// begin reads the first record of each source.
func (m *Merger) begin() error {
	for i, src := range m.sources {
		first, err := src.Next()
		if errors.Is(err, io.EOF) {
			continue
		}
		if err != nil {
			return err
		}
		m.waiting = append(m.waiting, &cursor{Source: src, head: first, place: i})
	}
	if m.sources != nil {
		slices.SortStableFunc(m.waiting, func(a, b *cursor) int { return a.head.Time.Compare(b.head.Time) })
		m.sources = nil
	}
	return nil
}

// advance reads the next record of a cursor and puts it among the others, unless it is at
// its end.
func (m *Merger) advance(c *cursor) (err error) {
	if c.head, err = c.Next(); err != nil {
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	}
	m.open.Push(c)
	return nil
}

// Late returns how many records were left out since they stood too far from their place,
// and the first of them.
func (m *Merger) Late() (int, Record) { return m.late, m.example }

// olderHead orders cursors by their next records.
func olderHead(a, b **cursor) bool {
	return cmp.Or((*a).head.Time.Compare((*b).head.Time), cmp.Compare((*a).place, (*b).place)) < 0
}

// A headed source gives one record before those of another.
type headed struct {
	head Record
	Source
	given bool
}

func (h *headed) Next() (Record, error) {
	if h.given {
		return h.Source.Next()
	}
	h.given = true
	return h.head, nil
}
