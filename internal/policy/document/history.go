package document

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weir-io/weir/bucket"
)

// A LimitPast says when the numbers of a limit last changed, and what happened to the counts.
type LimitPast struct {
	Version     bucket.PolicyVersion // policy version of that change
	Carry       bucket.Carry
	AfreshSince bucket.PolicyVersion // newest version at which counts began anew, 0 for none
}

// In a LimitHistory, versions are one higher than they are, and thisChange stands for that of
// the change itself, which is not known before it is committed.
const thisChange = 1

// Past reads LimitHistory: what is known of each limit, by policy and place. Without a history,
// or with one of another document, all is as of the document's version.
func (d *Document) Past() [][]LimitPast {
	all := make([][]LimitPast, len(d.Policies))
	rest, ok := d.LimitHistory, len(d.LimitHistory) > 0
	next := func() bucket.PolicyVersion {
		n, used := binary.Uvarint(rest)
		if used <= 0 {
			ok = false
			return 0
		}
		rest = rest[used:]
		return bucket.PolicyVersion(n)
	}
	version := func(n bucket.PolicyVersion) bucket.PolicyVersion {
		if n <= thisChange {
			return n * d.Version
		}
		return n - 1
	}
	for i := range d.Policies {
		all[i] = make([]LimitPast, len(d.Policies[i].Limits))
		for j := range all[i] {
			p := &all[i][j]
			p.Version, p.Carry = version(next()), bucket.Carry(min(next(), math.MaxUint8))
			p.AfreshSince = version(next())
			ok = ok && p.Version > 0 && p.Carry <= bucket.Afresh
		}
	}
	if ok && len(rest) == 0 {
		return all
	}
	for i := range all {
		for j := range all[i] {
			all[i][j] = LimitPast{Version: d.Version}
		}
	}
	return all
}

// NextHistory returns the LimitHistory of a document that takes the place of old, which may be
// nil. It is kept beside the document's text, so that every node knows the same of each limit.
func NextHistory(old, new *Document, usage Usage) []byte {
	before := limitsOf(old)
	var pasts [][]LimitPast
	if old != nil {
		pasts = old.Past()
	}
	var b []byte
	for i := range new.Policies {
		for _, l := range new.Policies[i].Limits {
			was, there := before.find(&new.Policies[i], &l)
			if !there {
				b = appendPast(b, thisChange, bucket.Additive, 0)
				continue
			}
			switch past := &pasts[was.policy][was.limit]; {
			case was.same && was.shared: // a bucket follows a key from one policy to the other only if their versions are equal
				b = appendPast(b, thisChange, bucket.Additive, written(past.AfreshSince))
			case was.same:
				b = appendPast(b, written(past.Version), past.Carry, written(past.AfreshSince))
			case was.numbers.IsBalance() && l.Numbers.IsBalance(): // no edit gives back what was spent
				b = appendPast(b, thisChange, bucket.Additive, written(past.AfreshSince))
			case usage.Carry == bucket.Afresh:
				b = appendPast(b, thisChange, bucket.Afresh, thisChange)
			default:
				b = appendPast(b, thisChange, usage.carry(&new.Policies[i], &l, was.numbers, *past), written(past.AfreshSince))
			}
		}
	}
	return b
}

// AbortHistory returns the LimitHistory that current gets when the rollout of a candidate is aborted.
// The limits that the candidate changed with usage change back in the same way, except that nothing
// is reset: most keys may never have met the candidate.
func AbortHistory(current, candidate *Document, usage Usage) []byte {
	if usage.Carry == bucket.Afresh {
		usage.Carry = bucket.Additive
	}
	tried := limitsOf(candidate)
	var b []byte
	for i, pasts := range current.Past() {
		p := &current.Policies[i]
		for j, past := range pasts {
			switch t, there := tried.find(p, &p.Limits[j]); {
			case there && !t.same:
				edited := &candidate.Policies[t.policy]
				b = appendPast(b, thisChange, usage.carry(edited, &edited.Limits[t.limit], &p.Limits[j].Numbers, past), written(past.AfreshSince))
			case t.shared:
				b = appendPast(b, thisChange, bucket.Additive, written(past.AfreshSince))
			default:
				b = appendPast(b, written(past.Version), past.Carry, written(past.AfreshSince))
			}
		}
	}
	return b
}

// PinHistory returns a LimitHistory that names the version of its change, so that it stays true for
// the same text under a later version. It returns nil for a malformed one.
func PinHistory(history []byte, version bucket.PolicyVersion) (pinned []byte) {
	for i := 0; len(history) > 0; i++ {
		n, used := binary.Uvarint(history)
		if used <= 0 {
			return nil
		}
		if isCarry := i%3 == 1; n == thisChange && !isCarry {
			n = written(version)
		}
		pinned, history = binary.AppendUvarint(pinned, n), history[used:]
	}
	return pinned
}

// A limitID names a limit across versions of a document. The policy's name tells apart those that share an id.
type limitID struct {
	id, name, limit string
	family          Family
}

func limitIDOf(p *Policy, policyName string, l *Limit) limitID {
	return limitID{p.BucketID(), policyName, l.BucketName(), l.Family()}
}

// A placedLimit is a limit's place in its document and its numbers.
type placedLimit struct {
	policy, limit int
	numbers       *bucket.Limit
	// shared is set if the limit's policy shares its id, and same if the limit that was looked for is no edit of this one.
	shared, same bool
}

// placedLimits are the limits of a document, each with and without its policy's name.
type placedLimits map[limitID]placedLimit

// limitsOf returns the limits of a document, which may be nil.
func limitsOf(d *Document) placedLimits {
	if d == nil {
		return nil
	}
	all := placedLimits{}
	for i := range d.Policies {
		p := &d.Policies[i]
		for j := range p.Limits {
			l := &p.Limits[j]
			placed := placedLimit{policy: i, limit: j, numbers: &l.Numbers, shared: p.Shares}
			all[limitIDOf(p, "", l)], all[limitIDOf(p, p.Name, l)] = placed, placed
		}
	}
	return all
}

// find returns the limit that has the count of one in another version of the document.
func (all placedLimits) find(p *Policy, l *Limit) (found placedLimit, there bool) {
	found, there = all[limitIDOf(p, p.Name, l)]
	named := there
	if !named {
		found, there = all[limitIDOf(p, "", l)]
	}
	found.shared = found.shared || p.Shares
	ofOtherPolicy := found.shared && !named
	found.same = there && (ofOtherPolicy || sameNumbers(*found.numbers, l.Numbers))
	return found, there
}

// appendPast appends the entry of one limit to a LimitHistory.
func appendPast(b []byte, version uint64, carry bucket.Carry, afresh uint64) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(b, version), uint64(carry)), afresh)
}

// written returns a version as a LimitHistory has it.
func written(version bucket.PolicyVersion) uint64 {
	if version == 0 {
		return 0
	}
	return uint64(version) + 1
}

// sameNumbers reports whether two limits count alike.
func sameNumbers(a, b bucket.Limit) bool {
	zones := a.Zone == b.Zone || a.Zone != nil && b.Zone != nil && a.Zone.String() == b.Zone.String()
	a.Zone, b.Zone = nil, nil
	return zones && a == b
}

var carryNames = []string{bucket.Additive: "additive", bucket.Proportional: "proportional", bucket.AsIs: "as_is", bucket.Afresh: "reset"}

// ParseCarry reads what is to become of what keys have used: additive, proportional, as_is or
// reset. Nothing is additive.
func ParseCarry(word string) (bucket.Carry, error) {
	if word == "" {
		return bucket.Additive, nil
	}
	if i := slices.Index(carryNames, word); i >= 0 {
		return bucket.Carry(i), nil
	}
	return 0, fmt.Errorf("unknown usage %.32q: take one of %s", word, strings.Join(carryNames, ", "))
}
