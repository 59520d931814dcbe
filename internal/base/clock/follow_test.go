package clock

import (
	"testing"
	"time"
)

// A machine is clocks that a test sets.
type machine struct {
	reading
	others *reading // the wall clock of most members at monotonic time 0; nil = the machine is alone
}

func (m *machine) majority() (Majority, bool) {
	if m.others == nil {
		return Majority{}, false
	}
	return Majority{Wall: time.Duration(m.others.wall-m.wall) + m.mono}, true
}

func (m *machine) clock() *System {
	return newSystem(&System{read: func() reading { return m.reading }}, m.wall)
}

// pass lets time pass, with a Follow every second, and returns what those said last. It fails the test if
// the time goes back.
func (m *machine) pass(t *testing.T, c *System, d time.Duration) (set time.Duration) {
	t.Helper()
	last := c.Now()
	for gone := time.Duration(0); gone < d; gone += 10 * time.Millisecond {
		m.mono += 10 * time.Millisecond
		m.wall += int64(10 * time.Millisecond)
		if m.mono%time.Second == 0 {
			if s := c.Follow(m.majority); s != 0 {
				set = s
			}
		}
		if now := c.Now(); now < last {
			t.Fatalf("the time went back by %v", time.Duration(last-now))
		} else {
			last = now
		}
	}
	return set
}

func (m *machine) behind(c *System) time.Duration {
	return time.Duration(m.wall - c.Now()).Round(time.Millisecond)
}

func TestSleepCountsAtOnce(t *testing.T) {
	m := &machine{reading: reading{wall: 1e18}}
	c := m.clock()
	m.pass(t, c, 5*time.Second)
	m.wall += int64(10 * time.Hour)
	m.slept += 10 * time.Hour
	if set := m.pass(t, c, time.Second); set != 0 || m.behind(c) != 0 {
		t.Errorf("after a sleep of 10 h: %v behind, and the clock was set by %v", m.behind(c), set)
	}
}

func TestClockSetForward(t *testing.T) {
	m := &machine{reading: reading{wall: 1e18}}
	c := m.clock()
	m.wall += int64(3 * time.Hour)
	if set := m.pass(t, c, 5*time.Second); set != 3*time.Hour || m.behind(c) != 3*time.Hour {
		t.Errorf("after 5 s: %v behind, and the clock was set by %v", m.behind(c), set)
	}
	m.wall -= int64(3 * time.Hour) // a mistake that was corrected
	m.pass(t, c, 20*time.Second)
	if m.behind(c) != 0 {
		t.Errorf("after it was set back: %v behind", m.behind(c))
	}
	m.wall += int64(3 * time.Hour)
	if m.pass(t, c, Confirmed+2*time.Second); m.behind(c) != 0 {
		t.Errorf("after %v: %v behind", Confirmed+2*time.Second, m.behind(c))
	}
}

// A clock that was set back gives no key a fresh window, and slows no limit by 1 %. Dates follow it at once.
func TestClockSetBack(t *testing.T) {
	m := &machine{reading: reading{wall: 1e18}}
	c := m.clock()
	m.wall -= int64(10 * time.Second)
	before := c.Now()
	set := m.pass(t, c, 100*time.Second)
	if passed := time.Duration(c.Now() - before); set != -10*time.Second || passed <= 99*time.Second || passed >= 100*time.Second {
		t.Errorf("in 100 s, %v passed, and the clock was set by %v", passed, set)
	}
	if off := time.Duration(Dates(c).Now() - m.wall); off.Abs() > 10*time.Millisecond {
		t.Errorf("dates are off by %v", off)
	}
	m.pass(t, c, 45*time.Minute)
	if m.behind(c).Abs() > 2*time.Millisecond || Dates(c).Now() != c.Now() {
		t.Errorf("after 47 minutes: %v behind", m.behind(c))
	}
}

func TestTimeAheadOfTheMajorityPassesAtHalfSpeed(t *testing.T) {
	m := &machine{reading: reading{wall: 1e18}}
	c := m.clock()
	c.Advance(time.Minute)
	c.Follow(func() (Majority, bool) { return Majority{Now: -time.Minute}, true })
	m.mono, m.wall = m.mono+time.Minute, m.wall+int64(time.Minute)
	if ahead := -m.behind(c); ahead.Round(time.Second) != 30*time.Second {
		t.Errorf("after a minute: %v ahead, want 30s", ahead)
	}
}

func TestDriftIsMadeUpFor(t *testing.T) {
	m := &machine{reading: reading{wall: 1e18}}
	c := m.clock()
	m.wall += int64(100 * time.Millisecond)
	if set := m.pass(t, c, 100*time.Second); set != 0 || m.behind(c) < 45*time.Millisecond || m.behind(c) > 55*time.Millisecond {
		t.Errorf("after 100 s: %v behind, and the clock was set by %v", m.behind(c), set)
	}
	if m.pass(t, c, 200*time.Second); m.behind(c) < -2*time.Millisecond || m.behind(c) > 2*time.Millisecond {
		t.Errorf("after 300 s: %v behind", m.behind(c))
	}
}

func TestMajorityOverrulesTheMachine(t *testing.T) {
	for _, step := range []time.Duration{time.Hour, -time.Hour, 500 * time.Millisecond} {
		m := &machine{reading: reading{wall: 1e18}, others: &reading{wall: 1e18}}
		c := m.clock()
		m.wall += int64(step)
		if m.pass(t, c, time.Minute); m.behind(c) != step {
			t.Errorf("one clock was set by %v: the time has moved by %v", step, step-m.behind(c))
		}
	}
}

func TestMajorityConfirmsAStepAtOnce(t *testing.T) {
	m := &machine{reading: reading{wall: 1e18}, others: &reading{wall: 1e18 + int64(time.Hour)}}
	c := m.clock()
	m.wall += int64(time.Hour)
	if m.pass(t, c, time.Second); m.behind(c) != 0 {
		t.Errorf("after a second: %v behind", m.behind(c))
	}
}

// A process that starts after all clocks were set back takes the time of those that ran then.
func TestNewProcessTakesTheTimeOfTheMajority(t *testing.T) {
	m := &machine{reading: reading{wall: 1e18}}
	c := m.clock()
	c.Follow(func() (Majority, bool) { return Majority{Now: time.Hour}, true })
	if got := -m.behind(c); got != time.Hour {
		t.Errorf("ahead of the wall clock by %v, want 1h", got)
	}
}

func BenchmarkNow(b *testing.B) {
	c := NewSystem()
	for b.Loop() {
		c.Now()
	}
}
