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
		at := slices.IndexFunc(limitSpecs, func(spec limitSpec) bool { return spec.name == name && spec.override != nil })
		if at < 0 || !limitSpecs[at].override(&o, text) {
			o.invalid = true
		}
	}
	return o
}

// readWhole reads a whole number. Like a document, it refuses leading zeros.
func readWhole(into *int64, text string) bool {
	var err error
	*into, err = strconv.ParseInt(text, 10, 64)
	digits := strings.TrimLeft(text, "+-")
	return err == nil && (len(digits) == 1 || digits[0] != '0')
}

// readDuration reads a duration. Like a document, it refuses a number without a unit.
func readDuration(into *time.Duration, text string) bool {
	_, notWhole := strconv.ParseInt(text, 10, 64)
	var err error
	*into, err = ParseDuration(text)
	return err == nil && notWhole != nil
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
