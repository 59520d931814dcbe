package limit

import "unsafe"

// A State is what one bucket remembers: three numbers, whose meaning depends on the limit's algorithm. Each algorithm
// reads them through a view that names them. The zero State is a fresh key's, for every algorithm. Times are nanoseconds
// since the Unix epoch.
type State struct{ A, B, C int64 }

// A Window is the state of a fixed window or a balance.
type Window struct{ Start, Hits, End int64 }

// A Queue is the state of a token or leaky bucket.
type Queue struct {
	// Arrival is when the bucket has no backlog any more. Ticks is the part of that time below a nanosecond.
	Arrival, Ticks int64
	// Unsent is used only in a [Share].
	Unsent int64
}

// kept is the state of a limit with a rate of nothing. It has the hits that were used before, of how many, and until when
// they count.
type kept struct{ until, hits, of int64 }

// ring is the state of a log or of permits: see [held].
type ring struct{ place, shape, sum int64 }

// Window returns the view of a fixed window.
func (s *State) Window() *Window { return (*Window)(unsafe.Pointer(s)) }

// Queue returns the view of a token or leaky bucket.
func (s *State) Queue() *Queue { return (*Queue)(unsafe.Pointer(s)) }

func (s *State) kept() *kept { return (*kept)(unsafe.Pointer(s)) }
func (s *State) ring() *ring { return (*ring)(unsafe.Pointer(s)) }

// DrainedAt returns the state of a token or leaky bucket whose backlog ends at a time.
func DrainedAt(arrival int64) State { return State{A: arrival} }
