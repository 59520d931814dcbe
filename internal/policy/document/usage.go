package document

import (
	"fmt"
	"time"

	"github.com/weir-io/weir/bucket"
)

// A Usage decides what happens to the counts of the limits whose numbers a change edits.
type Usage struct {
	// Carry is what the change asks for. Only Additive, the default, has exceptions.
	Carry bucket.Carry
	// Now is the time of the change, in nanoseconds since the Unix epoch.
	Now int64
	// Replaced returns the domain's document from before a policy version, and when it was replaced. The document is nil
	// if it is not kept. Without Replaced, no change counts as undoing another.
	Replaced func(bucket.PolicyVersion) (doc *Document, at int64)

	// earlier caches the results of Replaced.
	earlier map[bucket.PolicyVersion]replacedLimits
}

// replacedLimits are the limits of an earlier document, and the time when that was replaced.
type replacedLimits struct {
	limits placedLimits
	at     int64
}

// carry returns what happens to the counts of the limit l of p, which had the numbers was since past. An edit that undoes
// the last one converts as that did, because any other way would give hits back.
func (u *Usage) carry(p *Policy, l *Limit, was *bucket.Limit, past LimitPast) bucket.Carry {
	if u.Carry != bucket.Additive {
		return u.Carry
	}
	usual := bucket.Additive
	if keepsFraction(was, &l.Numbers) {
		usual = bucket.Proportional
	}
	if past.Carry != usual && past.Carry != bucket.Afresh && u.undoes(p, l, was, past.Version) {
		return past.Carry
	}
	return usual
}

// keepsFraction reports whether the default keeps the used fraction of was, and not the used hits. That is so for a lower
// limit of another algorithm that cannot take the hits over. In a shorter period they would all count at once, and a
// token or leaky bucket holds no more than its burst.
func keepsFraction(was, is *bucket.Limit) bool {
	lower := is.Most() > 0 && is.Most() < was.Most() && !is.IsBalance()
	return lower && is.Algorithm != was.Algorithm && (periodOf(is) < periodOf(was) || is.Drains())
}

// undoes reports whether l gets back the numbers that it had before a version, while hits from before that version may
// still count.
func (u *Usage) undoes(p *Policy, l *Limit, was *bucket.Limit, version bucket.PolicyVersion) bool {
	if u.Replaced == nil {
		return false
	}
	earlier, known := u.earlier[version]
	if !known {
		doc, at := u.Replaced(version)
		earlier = replacedLimits{limitsOf(doc), at}
		if u.earlier == nil {
			u.earlier = map[bucket.PolicyVersion]replacedLimits{}
		}
		u.earlier[version] = earlier
	}
	before, there := earlier.limits.find(p, l)
	return there && before.same && time.Duration(u.Now-earlier.at) < min(countsFor(was, earlier.at), countsFor(&l.Numbers, earlier.at))
}

// countsFor returns about how long a limit counts hits that were taken at a time.
func countsFor(l *bucket.Limit, at int64) time.Duration { return max(periodOf(l), l.Window(at), l.TTL) }

// KeptFractions returns a warning for each limit whose keys keep their used fraction, although the change does not ask
// for that. old may be nil.
func KeptFractions(old, new *Document, usage Usage) (warnings []string) {
	if old == nil || usage.Carry != bucket.Additive {
		return nil
	}
	before, pasts := limitsOf(old), old.Past()
	for i := range new.Policies {
		p := &new.Policies[i]
		for j := range p.Limits {
			l := &p.Limits[j]
			was, there := before.find(p, l)
			if there && !was.same && usage.carry(p, l, was.numbers, pasts[was.policy][was.limit]) == bucket.Proportional {
				warnings = append(warnings, fmt.Sprintf("policy %s/%s: each key keeps the fraction of limit %q that it has used, and not the number of hits",
					new.Domain, p.Name, l.Name))
			}
		}
	}
	return warnings
}
