package limit

import (
	"errors"
	"fmt"
	"time"
)

// An Algorithm is a way to count. The numbers are those of the wire protocol.
type Algorithm uint8

// The algorithms.
const (
	TokenBucket Algorithm = iota + 1
	LeakyBucket
	FixedWindow
	SlidingWindow
	SlidingLog
	Concurrency
)

var algorithmNames = [...]string{"", "token_bucket", "leaky_bucket", "fixed_window", "sliding_window", "sliding_log", "concurrency"}

// String returns the name that documents use, as "token_bucket".
func (a Algorithm) String() string {
	if int(a) < len(algorithmNames) {
		return algorithmNames[a]
	}
	return fmt.Sprintf("algorithm %d", uint8(a))
}

// Bounds of the numbers of a Limit.
const (
	MaxCount  = 1_000_000_000_000 // of a rate
	MaxHeld   = 10_000            // entries of a sliding log, permits of a concurrency limit
	MinPeriod = time.Millisecond
	MaxPeriod = 366 * 24 * time.Hour
	MaxFull   = 10 * 366 * 24 * time.Hour // from empty to a full burst
)

// A Limit is one algorithm with its numbers. Two limits whose fields are equal, zones
// by name, count alike. Fields that an algorithm does not use are zero.
type Limit struct {
	Algorithm Algorithm
	Calendar  Calendar       // fixed window only; Period is 0 then
	FirstHit  bool           // a fixed window without Calendar begins with its key's first hit, not on a grid
	Drain     bool           // a refusal takes what remains
	Count     int64          // COUNT of the rate, or permits; 0 denies everything
	Period    time.Duration  // PERIOD of the rate
	Burst     int64          // token and leaky bucket
	MaxWait   time.Duration  // leaky bucket; -1 = no bound
	TTL       time.Duration  // concurrency
	Zone      *time.Location // set if Calendar is
	// Anchor moves the beginning of a calendar window: of a day by minutes, of a week by
	// days from Monday, of a month by days from the first. A month without that day begins
	// on its last.
	Anchor int32
	Block  time.Duration // a refusal refuses the key for so long; 0 = only while there is no room
	// Span is the present window of a month whose calendar has changed lately. It is zero in all other limits.
	Span Span
}

// Most returns the most that can be had of l at once: burst, count or permits.
func (l *Limit) Most() int64 {
	switch {
	case l.Count == 0:
		return 0
	case l.Algorithm == TokenBucket || l.Algorithm == LeakyBucket:
		return l.Burst
	default:
		return l.Count
	}
}

// Window returns how long Most hits take to come back at now: from empty to full, or the
// length of the window; 0 for permits, which come back when they are released.
func (l *Limit) Window(now int64) time.Duration {
	switch {
	case l.Count == 0 || l.Algorithm == Concurrency || l.Calendar == Prepaid:
		return 0
	case l.drains():
		return time.Duration(l.tolerance().divUp(uint64(l.Count)))
	case l.Calendar != 0:
		start, end := l.window(Clamp(now))
		return time.Duration(end - start)
	}
	return l.Period
}

// Validate reports what is wrong with the numbers of l, nil when they can be
// decided by.
func (l *Limit) Validate() error {
	if l.Count < 0 || l.Count > l.MaxCount() {
		return fmt.Errorf("count %d is not in 0 to %d", l.Count, l.MaxCount())
	}
	if l.Block < 0 || l.Block > MaxPeriod {
		return fmt.Errorf("block %v is not in 0 to 366d", l.Block)
	}
	if l.FirstHit && (l.Algorithm != FixedWindow || l.Calendar != 0) {
		return errors.New("only a fixed window with a period can begin with the first hit")
	}
	if l.Span != (Span{}) && (l.Calendar != Month || !l.Span.valid()) {
		return errors.New("only a month can have a span, which lasts for up to a year")
	}
	if l.Drain && (l.Algorithm == SlidingLog || l.Algorithm == Concurrency) {
		return errors.New("a refusal cannot drain a log or permits")
	}
	switch l.Algorithm {
	case TokenBucket, LeakyBucket:
		return errors.Join(l.validPeriod(), l.validBurst())
	case FixedWindow:
		if l.Calendar == 0 {
			return l.validPeriod()
		}
		if l.Calendar <= Prepaid && (l.Anchor < 0 || l.Anchor > maxAnchor[l.Calendar]) {
			return fmt.Errorf("anchor %d is not in 0 to %d for a %s", l.Anchor, maxAnchor[l.Calendar], l.Calendar)
		}
		if l.Calendar > Prepaid || l.Zone == nil || l.Period != 0 {
			return errors.New("a calendar window needs a unit from minute to year and a zone, and has no period of its own")
		}
		return nil
	case SlidingWindow:
		return l.validPeriod()
	case SlidingLog:
		if l.Count > MaxHeld {
			return fmt.Errorf("count %d: a sliding_log remembers at most %d hits; take sliding_window for more", l.Count, MaxHeld)
		}
		return l.validPeriod()
	case Concurrency:
		if l.Count > MaxHeld {
			return fmt.Errorf("%d permits are too many: at most %d", l.Count, MaxHeld)
		}
		if l.TTL < MinPeriod || l.TTL > MaxPeriod {
			return fmt.Errorf("ttl %v is not in 1ms to 366d", l.TTL)
		}
		return nil
	}
	return fmt.Errorf("unknown algorithm %d", l.Algorithm)
}

func (l *Limit) validPeriod() error {
	if l.Period < MinPeriod || l.Period > MaxPeriod {
		return fmt.Errorf("period %v is not in 1ms to 366d", l.Period)
	}
	if l.Period%time.Microsecond != 0 {
		return fmt.Errorf("period %v is not a whole number of microseconds", l.Period)
	}
	return nil
}

func (l *Limit) validBurst() error {
	if l.Count == 0 {
		return nil
	}
	if l.Burst < 1 || l.Burst > MaxCount {
		return fmt.Errorf("burst %d is not in 1 to %d", l.Burst, int64(MaxCount))
	}
	if l.Period > 0 && mul(uint64(l.Burst), uint64(l.Period)).cmp(mul(uint64(l.Count), uint64(MaxFull))) >= 0 {
		return fmt.Errorf("burst %d takes ten years or more to fill at %d per %v: lower it", l.Burst, l.Count, l.Period)
	}
	if l.MaxWait < -1 {
		return fmt.Errorf("max_wait %v is negative", l.MaxWait)
	}
	return nil
}

// ZoneName returns the name of the zone, empty for none.
func (l *Limit) ZoneName() string {
	if l.Zone == nil {
		return ""
	}
	return l.Zone.String()
}
