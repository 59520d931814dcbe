package audit

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/security/audit/chain"
)

// Bounds of one page, in bytes of lines.
const (
	maxPageBytes = 1 << 20  // that it holds, but for its last line
	maxScanBytes = 16 << 20 // that are read for it
)

// A Query asks for a page of records. The filters that are set must all match.
type Query struct {
	After  uint64 // only higher indexes
	Before uint64 // only lower indexes; 0 = all
	Limit  int    // the most records
	Since  int64  // only this time or later, in nanoseconds since the Unix epoch
	Actor  string
	Action string // the action, or its part before the dot
}

func (q *Query) matches(line chain.Line, r *chain.Record) bool {
	return line.Time >= q.Since && (q.Actor == "" || r.Actor == q.Actor) &&
		(q.Action == "" || r.Action == q.Action || strings.HasPrefix(r.Action, q.Action+"."))
}

// A Page is some records, the oldest first.
type Page struct {
	Lines   []chain.Line
	Records []chain.Record // of Lines
	Next    uint64         // After of the next page, 0 after the last
}

// List returns one page of the records that this node has, in its files or in memory. It leaves out lines whose
// hash is wrong.
func (l *Log) List(ctx context.Context, q Query) (Page, error) {
	var page Page
	seen, held, read := q.After, 0, 0
	add := func(line chain.Line, r *chain.Record) bool {
		if line.Index <= seen {
			return true
		}
		if q.Before != 0 && line.Index >= q.Before {
			return false
		}
		if len(page.Lines) >= q.Limit || held >= maxPageBytes || read >= maxScanBytes {
			page.Next = seen
			return false
		}
		seen, read = line.Index, read+len(line.Text)
		if q.matches(line, r) {
			page.Lines, page.Records, held = append(page.Lines, line), append(page.Records, *r), held+len(line.Text)
		}
		return ctx.Err() == nil
	}
	recent := l.inMemory() // first, since lines leave the memory once they are stored
	if failed := l.Err(); l.files != nil && !errors.Is(failed, errHangs) {
		if err := l.files.scan(q.After, add); err != nil && failed == nil {
			return Page{}, fmt.Errorf("read the audit log: %w", err)
		}
	}
	for _, line := range since(recent, seen) {
		if _, r, err := chain.Parse(line.Text); page.Next != 0 || err == nil && !add(line, &r) {
			break
		}
	}
	return page, ctx.Err()
}

// firstSpan is how many indexes [Log.Newest] reads first.
const firstSpan = 64

// Newest returns the last records before q.Before, the newest first. Next is Before of the page of older ones, 0 if
// there are none. It ignores q.After. Files are read forwards, so it reads ever longer ranges of indexes.
func (l *Log) Newest(ctx context.Context, q Query) (Page, error) {
	var page Page
	limit := q.Limit
	for span := uint64(firstSpan); q.Before > 1 && len(page.Lines) <= limit; span *= 4 {
		q.After, q.Limit = q.Before-1-min(span, q.Before-1), limit+1
		last, err := l.last(ctx, q)
		if err != nil {
			return Page{}, err
		}
		slices.Reverse(last.Lines)
		slices.Reverse(last.Records)
		page.Lines, page.Records, q.Before = append(page.Lines, last.Lines...), append(page.Records, last.Records...), q.After+1
	}
	if len(page.Lines) > limit {
		page = Page{Lines: page.Lines[:limit], Records: page.Records[:limit], Next: page.Lines[limit-1].Index}
	}
	return page, nil
}

// last returns the last q.Limit records of all pages of a query, the oldest first.
func (l *Log) last(ctx context.Context, q Query) (kept Page, err error) {
	limit := q.Limit
	for q.Limit = math.MaxInt; ; { // bytes bound each page
		page, err := l.List(ctx, q)
		kept.Lines, kept.Records = append(kept.Lines, page.Lines...), append(kept.Records, page.Records...)
		surplus := max(len(kept.Lines)-limit, 0)
		kept.Lines, kept.Records = slices.Delete(kept.Lines, 0, surplus), slices.Delete(kept.Records, 0, surplus)
		if q.After = page.Next; err != nil || page.Next == 0 {
			return kept, err
		}
	}
}
