// Package clock is where a process of weir gets the time from.
//
// Everything below the front ends is handed the time as a number: nanoseconds since the Unix epoch,
// never going back. A [System] makes that number from the wall clock at its start and the monotonic
// time since. The process has to call [System.Follow] now and then: it lets the number follow the wall
// clock, so that calendar windows come right after the machine has slept or its clock was set, and no
// key gets a fresh window because the clock was set back.
package clock

import (
	"sync"
	"sync/atomic"
	"time"
)

// A Clock tells the time in nanoseconds since the Unix epoch. Two readings never
// go back. It is safe for concurrent use.
type Clock interface {
	Now() int64
}

// A System is the Clock of a process.
type System struct {
	start time.Time
	read  func() reading // nil = the machine's clocks
	pace  atomic.Pointer[pace]
	lead  atomic.Int64 // nanoseconds by which the time is ahead of a wall clock that was set back

	mu    sync.Mutex
	slept time.Duration // guarded by mu: as of the last Follow
	ahead time.Duration // guarded by mu: monotonic time since which the wall clock is far ahead; 0 = it is not
	told  bool          // guarded by mu: that the clocks differ by more than minStep
}

var _ Clock = (*System)(nil)

// How a System follows the wall clock.
const (
	// minStep is a difference that no clock gets by itself: the wall clock was set.
	minStep = 250 * time.Millisecond
	// Confirmed is how long a wall clock that was set forward must stay so before it counts, unless a
	// [Majority] confirms it.
	Confirmed = 10 * time.Second
	// drift is how much faster or slower time passes to make up for smaller differences: one part
	// of so many.
	drift = 2000
	// setBackDrift is the same after the wall clock was set back. Limits then admit 99.5 % of their rates.
	setBackDrift = 200
	// aloneDrift is the same for a member whose time is ahead of the majority's. It owns no keys meanwhile.
	aloneDrift = 2
	// handOver is how long a new pace is known before it counts. No reading that has begun with the
	// old one takes longer, so none goes back.
	handOver = 10 * time.Millisecond
)

// A reading is one look at the clocks of the machine.
type reading struct {
	mono  time.Duration // since the start; stands still while the machine sleeps
	wall  int64         // nanoseconds since the Unix epoch
	slept time.Duration // for which the machine has slept since it was booted
}

// A pace says what time it is at a monotonic time.
type pace struct{ before, after line }

// A line goes through a point. Time passes at 1 + 1/gain of the monotonic clock's rate; 0 = 1.
type line struct {
	mono time.Duration
	now  int64
	gain int64
}

func (l *line) at(mono time.Duration) int64 {
	d := int64(mono - l.mono)
	if l.gain != 0 {
		d += d / l.gain
	}
	return l.now + d
}

func (p *pace) at(mono time.Duration) int64 {
	if mono < p.after.mono {
		return p.before.at(mono)
	}
	return p.after.at(mono)
}

// NewSystem returns a Clock that starts at the current wall time.
func NewSystem() *System {
	readFault()
	now := time.Now()
	return newSystem(&System{start: now, slept: asleep()}, Wall(now))
}

func newSystem(s *System, wall int64) *System {
	begin := line{now: wall}
	s.pace.Store(&pace{begin, begin})
	return s
}

// Now returns nanoseconds since the Unix epoch.
func (s *System) Now() int64 {
	if s.read != nil {
		return s.pace.Load().at(s.read().mono)
	}
	mono := time.Since(s.start)
	return s.pace.Load().at(mono)
}

// look reads all clocks of the machine.
func (s *System) look() reading {
	if s.read != nil {
		return s.read()
	}
	now := time.Now()
	return reading{mono: now.Sub(s.start), wall: Wall(now), slept: asleep()}
}

// A Majority is the time on which most members of a cluster agree: by how much their wall clocks are ahead
// of this machine's, and their Clocks ahead of this one.
type Majority struct{ Wall, Now time.Duration }

// Follow lets the time follow the wall clock. It is to be called about once a second, and returns by
// how much the wall clock is ahead, or behind if that is negative, if it has just been set.
//
// Time for which the machine slept counts at once. A wall clock that was set forward counts after it
// has stayed so for [Confirmed]. One that was set back makes the time pass 0.5 % more slowly until both
// meet. Smaller differences are made up for without notice.
//
// If majority returns one, a step forward counts at once, and the majority's wall clock replaces the
// machine's if they differ by more than 250 ms. So a wrong clock on one machine changes no decision.
// A time that is ahead of the majority's passes at half speed.
func (s *System) Follow(majority func() (Majority, bool)) (set time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	readFault()
	before := s.look()
	m, agreed := majority()
	r := s.look()
	if (time.Duration(r.wall-before.wall) - (r.mono - before.mono)).Abs() > minStep {
		return 0 // the clock was set just now: m may refer to either reading
	}
	now := s.pace.Load()
	behind := r.slept - s.slept
	s.slept = max(s.slept, r.slept)
	if agreed && m.Now > minStep { // the others are still making up for a step back
		behind = max(behind, m.Now)
	}
	if behind > 0 {
		now = s.jump(now, r.mono, behind)
	}
	ahead := time.Duration(r.wall - now.at(r.mono))
	if agreed && m.Wall.Abs() > minStep {
		ahead += m.Wall
	}
	if ahead <= minStep {
		s.ahead = 0
	}
	gain := int64(0)
	switch {
	case ahead > minStep && (agreed || s.ahead != 0 && r.mono-s.ahead >= Confirmed):
		now = s.jump(now, r.mono, ahead)
		s.ahead = 0
	case ahead > minStep && s.ahead == 0:
		s.ahead = max(r.mono, 1)
	case ahead > minStep: // it may be set back again
	case ahead < -minStep && agreed && m.Now < -minStep:
		gain = -aloneDrift
	case ahead < -minStep:
		gain = -setBackDrift
	case ahead > time.Millisecond:
		gain = drift
	case ahead < -time.Millisecond:
		gain = -drift
	}
	if now.after.gain != gain {
		from := r.mono + handOver
		s.pace.Store(&pace{now.after, line{mono: from, now: now.after.at(from), gain: gain}})
	}
	lead := time.Duration(0)
	if ahead < -minStep {
		lead = -ahead
	}
	s.lead.Store(int64(lead))
	differ := ahead > minStep || ahead < -minStep
	if differ && !s.told {
		set = ahead
	}
	s.told = differ
	return set
}

// Lead returns by how much c is ahead of a wall clock that was set back. A time that another program compares with its
// own clock is lowered by that.
func Lead(c Clock) time.Duration {
	if s, ok := c.(*System); ok {
		return time.Duration(s.lead.Load())
	}
	return 0
}

// Dates returns a clock for schedules, end dates and credentials. Unlike c, it goes back when the wall clock is set back.
func Dates(c Clock) Clock {
	if s, ok := c.(*System); ok {
		return dates{s}
	}
	return c
}

type dates struct{ system *System }

func (d dates) Now() int64 { return d.system.Now() - d.system.lead.Load() }

// Advance moves the time forward at once, for a process that knows of a later time than the wall clock shows.
// [System.Follow] then treats the wall clock as one that was set back.
func (s *System) Advance(by time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	by = max(by, 0)
	s.jump(s.pace.Load(), s.look().mono, by)
	s.lead.Add(int64(by))
}

// jump moves the time forward at once. s.mu is held.
func (s *System) jump(p *pace, mono, by time.Duration) *pace {
	next := line{mono: mono, now: p.at(mono) + int64(by), gain: p.after.gain}
	moved := &pace{next, next}
	s.pace.Store(moved)
	return moved
}
