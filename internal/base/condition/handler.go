package condition

import (
	"context"
	"log/slog"
	"slices"
)

// A handler adds warnings and errors to a list, and passes all records on without their marks.
type handler struct {
	next  slog.Handler
	list  *List
	attrs []slog.Attr // those of WithAttrs
}

// Attach returns a logger that writes to log and fills a list. If log has a list already, it returns both unchanged.
func Attach(log *slog.Logger) (*slog.Logger, *List) {
	if h := find(log.Handler()); h != nil {
		return log, h.list
	}
	list := &List{entries: map[kind]*entry{}}
	return slog.New(&handler{next: log.Handler(), list: list}), list
}

// find returns the handler of this package that h is or wraps, or nil.
func find(h slog.Handler) *handler {
	for {
		switch wrapper := h.(type) {
		case *handler:
			return wrapper
		case interface{ Unwrap() slog.Handler }:
			h = wrapper.Unwrap()
		default:
			return nil
		}
	}
}

// Withheld tells the list behind a handler, if there is one, of a record that is not logged because it repeats.
func Withheld(next slog.Handler, r slog.Record) {
	if h := find(next); h != nil && r.Level >= slog.LevelWarn {
		h.record(r)
	}
}

// Enabled accepts warnings at every log level, because the list needs them.
func (h *handler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || h.next.Enabled(ctx, level)
}

// Handle implements [slog.Handler].
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	own := h.record(r)
	if !h.next.Enabled(ctx, r.Level) {
		return nil
	}
	plain := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	plain.AddAttrs(own...)
	return h.next.Handle(ctx, plain)
}

// record updates the list, and returns the attributes of r that are not marks.
func (h *handler) record(r slog.Record) (own []slog.Attr) {
	var lasts mark
	for a := range r.Attrs {
		m, isMark := markOf(a)
		switch {
		case !isMark:
			own = append(own, a)
		case m.alert != "":
			lasts.alert = m.alert
		case m.note:
			lasts.note = true
		case m.domains != nil:
			lasts.domains = m.domains
		default:
			lasts.event, lasts.every, lasts.while, lasts.until = m.event, m.every, m.while, m.until
		}
	}
	if r.Level >= slog.LevelWarn && !lasts.event {
		h.list.add(r.Level, r.Message, slices.Concat(h.attrs, own), lasts)
	}
	return own
}

func markOf(a slog.Attr) (*mark, bool) {
	if a.Value.Kind() != slog.KindLogValuer {
		return nil, false
	}
	m, ok := a.Value.LogValuer().(*mark)
	return m, ok
}

// WithAttrs implements [slog.Handler].
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{next: h.next.WithAttrs(attrs), list: h.list, attrs: slices.Concat(h.attrs, attrs)}
}

// WithGroup implements [slog.Handler].
func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{next: h.next.WithGroup(name), list: h.list, attrs: h.attrs}
}
