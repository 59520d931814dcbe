package document

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
)

// Overrides are the fields of a limit that a client's record changes, read. The zero value changes nothing.
type Overrides struct {
	given   []string // names of the fields
	invalid bool     // a field fits no limit

	rate                Rate
	burst, permits      int64
	maxWait, ttl, block time.Duration
}

// ReadOverrides reads fields as [Limit.Override] takes them. Override says what is wrong with those that fit no limit.
func ReadOverrides(fields map[string]string) Overrides {
	var o Overrides
	for name, text := range fields {
		o.given = append(o.given, name)
		o.invalid = !o.read(name, text) || o.invalid
	}
	return o
}

// read reads one field, and reports whether some limit can have it.
func (o *Overrides) read(name, text string) bool {
	number, err := strconv.ParseInt(text, 10, 64)
	if whole := err == nil; whole != (name == "burst" || name == "permits") {
		return false
	}
	if digits := strings.TrimLeft(text, "+-"); err == nil && len(digits) > 1 && digits[0] == '0' {
		return false // documents refuse leading zeros
	}
	switch name {
	case "burst":
		o.burst = number
		return number >= 1 && number <= bucket.MaxCount
	case "permits":
		o.permits = number
	case "rate":
		o.rate, err = parseRate(text)
	case "max_wait":
		o.maxWait, err = ParseDuration(text)
	case "ttl":
		o.ttl, err = ParseDuration(text)
	case "block":
		o.block, err = ParseDuration(text)
		return err == nil && o.block >= bucket.MinPeriod
	default:
		return false
	}
	return err == nil
}

// Apply returns the numbers that [Limit.Override] gives, and reports false if that gives an error. It parses
// nothing, so it may be called on the way of a check.
func (o *Overrides) Apply(l *Limit) (bucket.Limit, bool) {
	n := l.Numbers
	if o.invalid {
		return n, false
	}
	for _, name := range o.given {
		if !slices.Contains(limitFields[n.Algorithm], name) {
			return n, false
		}
		switch name {
		case "rate":
			if !o.applyRate(&n) {
				return n, false
			}
		case "permits":
			n.Count = o.permits
		case "max_wait":
			n.MaxWait = o.maxWait
		case "ttl":
			n.TTL = o.ttl
		case "block":
			n.Block = o.block
		}
	}
	if o.burst != 0 {
		n.Burst = o.burst
	}
	return n, n.Validate() == nil && (!l.Global || whyNotGlobal(&n) == "")
}

// applyRate gives n the rate, and reports whether its zone and anchor fit that.
func (o *Overrides) applyRate(n *bucket.Limit) bool {
	if n.Calendar == bucket.Prepaid || o.rate.Calendar == bucket.Prepaid {
		return false
	}
	if slices.Contains(limitFields[n.Algorithm], "burst") && n.Burst == n.Count {
		n.Burst = o.rate.Count
	}
	n.Count, n.Period = o.rate.Count, o.rate.Period
	if n.Algorithm != bucket.FixedWindow || n.FirstHit {
		return true
	}
	if n.Anchor != 0 && n.Calendar != o.rate.Calendar {
		return false
	}
	zone := n.Zone
	if n.Calendar, n.Zone = o.rate.Calendar, nil; n.Calendar == 0 {
		return zone == nil || zone.String() == "UTC"
	}
	if n.Period, n.Zone = 0, zone; zone == nil {
		n.Zone = time.UTC
	}
	return true
}
