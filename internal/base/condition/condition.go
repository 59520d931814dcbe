// Package condition keeps the list of a node's lasting fault conditions, which the doctor calls troubles. The list is made
// from the node's log, so the log, the doctor, the dashboard and the metric weir_troubles cannot disagree.
//
// Each warning or error says, by one more attribute, how long the state that it describes lasts:
//
//	log.Warn("the last changes are missing from the snapshot", "err", err, condition.Event)
//	log.Warn("spans were not exported", "err", err, condition.While(q.failing.Load))
//	log.Warn("rollout could not be moved", "err", err, condition.Repeats)
//
// No log shows these attributes. A record without one is treated as [Repeats], and a test of the repository refuses it.
//
// A [List] is safe for concurrent use. It starts no goroutine, and reads the monotonic clock.
package condition

import (
	"log/slog"
	"time"
)

// A mark is the value of this package's attributes. Each attribute sets one field.
type mark struct {
	event   bool
	every   time.Duration
	while   func() bool
	until   any
	alert   string
	note    bool
	domains []string
}

// LogValue returns an empty group, which handlers leave out.
func (*mark) LogValue() slog.Value { return slog.GroupValue() }

func (m mark) attr() slog.Attr { return slog.Any("", &m) }

// CannotDial is the message about a peer that a node hears and cannot dial. The doctor recognises that state by it.
const CannotDial = "this node hears a peer but cannot dial it: check that peer's --advertise, and the firewall"

// usualPause is the longest time between two records that have the attribute Repeats.
const usualPause = 10 * time.Second

var (
	// Event marks a record about something that is over once it is logged. It is not listed.
	Event = mark{event: true}.attr()
	// UntilRestart marks a record about a state that lasts as long as the process.
	UntilRestart = While(func() bool { return true })
	// Repeats is [Every] for a record that comes with each failed request or attempt.
	Repeats = Every(usualPause)
	// Note marks a state that harms no check now, which the doctor prints without failing. It does not say how long that lasts.
	Note = mark{note: true}.attr()
)

// Every marks a record that is logged at least once in each period while its state lasts. It is listed once it has
// repeated for half a minute, and until it stops.
func Every(period time.Duration) slog.Attr { return mark{every: period}.attr() }

// While marks a record that is listed until lasts returns false. Any goroutine may call lasts, but not while it logs.
func While(lasts func() bool) slog.Attr { return mark{while: lasts}.attr() }

// Until marks a record that is listed until [End] is called with an equal key. The key must be comparable.
func Until(key any) slog.Attr { return mark{until: key}.attr() }

// Alert names the alert that reports the same state or its cause, without the prefix Weir. The doctor then prints the
// record below that problem. It does not say how long the state lasts.
func Alert(name string) slog.Attr { return mark{alert: name}.attr() }

// Domains lets a reader who is limited to domains see a record, if it has all of these. A record with the attribute domain
// needs none. It does not say how long the state lasts.
func Domains(names []string) slog.Attr { return mark{domains: append([]string{}, names...)}.attr() }

// End takes the records with the attribute Until(key) off the list of a logger. The logger may be nil or have no list.
func End(log *slog.Logger, key any) {
	if log == nil {
		return
	}
	if h := find(log.Handler()); h != nil {
		h.list.end(key)
	}
}
