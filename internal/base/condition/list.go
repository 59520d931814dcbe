package condition

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// maxSubjects bounds the entries of one message. Messages are constants, so this bounds the list.
	maxSubjects = 16
	// maxValue bounds the characters that are kept of each attribute.
	maxValue = 300
	// steadyAfter is how long a record must repeat before it is listed.
	steadyAfter = 30 * time.Second
	// settleTime is how long an entry is kept although its state seems over. A state may be stored after it is logged.
	settleTime = time.Second
)

// subjectKeys are the attributes that tell the troubles of one message apart.
var subjectKeys = strings.Fields("addr attribute call caller domain file list peer receiver region use variable")

// A Trouble is one lasting state, as its latest log record describes it. Nodes send it to each other as JSON.
type Trouble struct {
	Message string    `json:"message"`
	Details string    `json:"details,omitempty"` // the record's attributes, as key=value
	Peer    string    `json:"peer,omitempty"`    // the other node that it is about
	Alert   string    `json:"alert,omitempty"`   // see [Alert]
	Error   bool      `json:"error,omitempty"`   // it was logged as an error, and not as a warning
	Note    bool      `json:"note,omitempty"`    // see [Note]
	Domains []string  `json:"domains,omitempty"` // see [Domains]
	Since   time.Time `json:"since"`
}

// A List holds the troubles of one node.
type List struct {
	mu      sync.Mutex
	entries map[kind]*entry // guarded by mu; an entry is replaced, never changed
}

type kind struct{ message, subject string }

type entry struct {
	Trouble
	lasts mark
	last  time.Time // when the latest record came
}

// repeats reports whether the state is known only by its records coming again.
func (e *entry) repeats() bool { return e.lasts.while == nil && e.lasts.until == nil }

// stopped reports whether a record that repeats is overdue.
func (e *entry) stopped(now time.Time) bool {
	period := cmp.Or(e.lasts.every, usualPause)
	return e.repeats() && now.Sub(e.last) > period*3/2+15*time.Second
}

func (e *entry) pending() bool { return e.repeats() && e.last.Sub(e.Since) < steadyAfter }

func (l *List) add(level slog.Level, message string, attrs []slog.Attr, lasts mark) {
	k, now := kind{message: message, subject: strings.Join(lasts.domains, ",")}, time.Now()
	for _, a := range attrs {
		if slices.Contains(subjectKeys, a.Key) {
			k.subject += describe(a)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e := &entry{Trouble{Message: message, Alert: lasts.alert, Error: level >= slog.LevelError, Since: now}, lasts, now}
	e.Note, e.Domains = lasts.note, lasts.domains
	switch old := l.entries[k]; {
	case old == nil:
		if !l.makeRoomLocked(message, now) {
			return
		}
	case old.repeats() && now.Sub(old.last) < time.Second:
		return // it may come with every request
	case !old.stopped(now):
		e.Since = old.Since
	}
	for _, a := range attrs {
		e.Details += describe(a)
		switch a.Key {
		case "peer":
			e.Peer = fmt.Sprintf("%.*s", maxValue, a.Value)
		case "domain":
			e.Domains = []string{fmt.Sprintf("%.*s", maxValue, a.Value)}
		}
	}
	e.Details = strings.TrimSpace(e.Details)
	l.entries[k] = e
}

// describe returns an attribute as " key=value". The result is valid UTF-8, and shares no memory with the value.
func describe(a slog.Attr) string {
	value := a.Value.Resolve().String()
	if cut := fmt.Sprintf("%.*s", maxValue, value); len(cut) < len(value) {
		value = cut + "…"
	}
	if quoted := strconv.Quote(value); len(quoted) != len(value)+2 || strings.Contains(value, " ") {
		value = quoted
	}
	return " " + a.Key + "=" + value
}

// makeRoomLocked drops the entries whose records have stopped, and reports whether a message may have one more.
func (l *List) makeRoomLocked(message string, now time.Time) bool {
	subjects := 0
	for k, e := range l.entries {
		if e.stopped(now) {
			delete(l.entries, k)
		} else if k.message == message {
			subjects++
		}
	}
	return subjects < maxSubjects
}

func (l *List) end(key any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.entries, func(_ kind, e *entry) bool { return e.lasts.until == key })
}

// All returns the troubles that last now, the oldest first.
func (l *List) All() (all []Trouble) {
	l.mu.Lock()
	entries, now := maps.Clone(l.entries), time.Now()
	l.mu.Unlock()
	for k, e := range entries {
		// The function of While may take its owner's lock, under which the owner may log. So mu is not held here.
		over := e.stopped(now) || (e.lasts.while != nil && !e.lasts.while())
		switch {
		case over && now.Sub(e.last) >= settleTime:
			l.remove(k, e)
		case !over && !e.pending():
			all = append(all, e.Trouble)
		}
	}
	slices.SortFunc(all, func(a, b Trouble) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Message, b.Message), cmp.Compare(a.Details, b.Details))
	})
	return all
}

// remove drops an entry, unless a newer one has replaced it.
func (l *List) remove(k kind, e *entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entries[k] == e {
		delete(l.entries, k)
	}
}

// DropSince removes the troubles that began at a time or later.
func (l *List) DropSince(t time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.entries, func(_ kind, e *entry) bool { return !e.Since.Before(t) })
}
