// Package collapse keeps log lines that repeat from filling the log.
//
// A [Handler] passes the first record of a kind on at once. Later ones of the same kind are
// counted, and become one line after a minute, then after ten, then every hour, which says how
// often and for how long the record has come.
//
// A Handler is safe for concurrent use. It starts no goroutine: the time is that of the
// records.
package collapse

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
)

// maxKinds bounds how many kinds of records are remembered.
const maxKinds = 256

// pauses are the times from one line to the next while a record repeats. The last one stays.
var pauses = []time.Duration{time.Minute, 10 * time.Minute, time.Hour}

// A Handler is a [slog.Handler] that collapses repeated records. Two records are of one kind if
// their level, their message and the attributes that tell them apart are the same.
type Handler struct {
	next   slog.Handler
	keys   []string // attributes that tell kinds apart
	shared *memory
	kind   kind // by attributes of WithAttrs
}

var _ slog.Handler = (*Handler)(nil)

// A memory is what a Handler and those made from it share.
type memory struct {
	mu   sync.Mutex
	seen map[kind]*repeats // guarded by mu
}

// A kind tells records apart.
type kind struct {
	level   slog.Level
	message string
	subject string // values of the attributes, each after its key
}

// repeats is how often a record has come.
type repeats struct {
	first, last time.Time
	line        time.Time // when it was passed on last
	lines       int       // how often it was passed on
	held        int       // records since that line
}

// New returns a Handler that passes records on to next. Records that differ in the attributes of
// these keys are of different kinds; all other attributes may change.
func New(next slog.Handler, keys ...string) *Handler {
	return &Handler{next: next, keys: keys, shared: &memory{seen: map[kind]*repeats{}}}
}

// Enabled reports whether next handles records of a level.
func (h *Handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// Unwrap returns the handler to which records are passed on.
func (h *Handler) Unwrap() slog.Handler { return h.next }

// Handle passes a record on, or counts it.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	k := h.kind
	k.level, k.message = r.Level, r.Message
	r.Attrs(func(a slog.Attr) bool {
		k.subject += h.subject(a)
		return true
	})
	held, since, ok := h.shared.note(k, r.Time)
	if !ok {
		condition.Withheld(h.next, r)
		return nil
	}
	if held > 0 {
		r = r.Clone()
		r.AddAttrs(slog.Int("repeated", held), slog.String("for", since.Round(time.Second).String()))
	}
	return h.next.Handle(ctx, r)
}

func (h *Handler) subject(a slog.Attr) string {
	if !slices.Contains(h.keys, a.Key) {
		return ""
	}
	return a.Key + "=" + a.Value.String() + "\n"
}

// note counts a record and reports whether it is to be passed on, with how many were held back
// since the last line and for how long it has been coming.
func (m *memory) note(k kind, now time.Time) (held int, since time.Duration, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.seen[k]
	if r == nil || now.Sub(r.last) >= pauses[0] { // it had stopped
		m.makeRoom()
		m.seen[k] = &repeats{first: now, last: now, line: now, lines: 1}
		return 0, 0, true
	}
	r.last = now
	r.held++
	if now.Sub(r.line) < pauses[min(r.lines, len(pauses))-1] {
		return 0, 0, false
	}
	held, since = r.held, now.Sub(r.first)
	r.line, r.held = now, 0
	r.lines++
	return held, since, true
}

// makeRoom forgets the kind that has not come for longest if there are too many.
func (m *memory) makeRoom() {
	if len(m.seen) < maxKinds {
		return
	}
	var oldest kind
	var at time.Time
	for k, r := range m.seen {
		if at.IsZero() || r.last.Before(at) {
			oldest, at = k, r.last
		}
	}
	delete(m.seen, oldest)
}

// WithAttrs returns a Handler whose records have these attributes.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	with := *h
	with.next = h.next.WithAttrs(attrs)
	for _, a := range attrs {
		with.kind.subject += h.subject(a)
	}
	return &with
}

// WithGroup returns a Handler whose later attributes are in a group.
func (h *Handler) WithGroup(name string) slog.Handler {
	with := *h
	with.next = h.next.WithGroup(name)
	return &with
}
