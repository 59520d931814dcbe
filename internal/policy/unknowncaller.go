package policy

// This file decides which policies a client assumes for an unknown caller: one of whom no verdict has shown anything.

import (
	"cmp"
	"math"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/policy/applied"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/when"
)

// An unknownCaller is a request whose values equal no constant and are in no list. It has no record, and is no bot.
type unknownCaller struct {
	condition *when.Condition
	domain    string
	absent    []string
}

// Attribute implements [when.Input].
func (s *unknownCaller) Attribute(i int) string { return s.Lookup(s.condition.Names()[i]) }

// Lookup implements [when.Input].
func (s *unknownCaller) Lookup(name string) string {
	switch {
	case name == document.DomainAttribute:
		return s.domain
	case reserved.OfClient(name), name == reserved.AgentBot, name == reserved.AgentVerified, slices.Contains(s.absent, name):
		return ""
	}
	return "\uffff" + name
}

// InList implements [when.Input].
func (*unknownCaller) InList(_, _ string) bool { return false }

// maxOptional bounds the attributes of a condition that holdsForUnknownCaller tries as present and as absent.
const maxOptional = 6

// holdsForUnknownCaller reports whether an unknown caller can meet a condition, and which attributes it must have or lack for that.
func holdsForUnknownCaller(condition *when.Condition, domain string) (presence map[string]bool, holds bool) {
	optional := slices.DeleteFunc(slices.Clone(condition.Names()), reserved.Name)
	optional = optional[:min(len(optional), maxOptional)]
	holdsWithout := func(absent int) bool { // bit i stands for optional[i]
		s := &unknownCaller{condition: condition, domain: domain}
		for i, name := range optional {
			if absent>>i&1 == 1 {
				s.absent = append(s.absent, name)
			}
		}
		ok, err := condition.Holds(s)
		return ok && err == nil
	}
	for absent := range 1 << len(optional) {
		if !holdsWithout(absent) {
			continue
		}
		presence = map[string]bool{}
		for i, name := range optional {
			if !holdsWithout(absent ^ 1<<i) {
				presence[name] = absent>>i&1 == 0
			}
		}
		return presence, true
	}
	return nil, false
}

// mayBeAssumed reports whether an unknown caller may get the policy. It gets no exemption and no rate of 0. Nor does it get a policy
// that denies all requests in an outage, if that depends on a record that the caller may have.
func (r *rule) mayBeAssumed() bool {
	isBalance := func(l applied.Limit) bool { return l.Prepaid }
	byRecord := r.hasTier() || slices.ContainsFunc(r.DependsOn, reserved.OfClient)
	if byRecord && (r.FailMode == "closed" || slices.ContainsFunc(r.Limits, isBalance)) {
		return false
	}
	return !r.spec.Unlimited && !slices.ContainsFunc(r.Limits, func(l applied.Limit) bool { return l.Limit == 0 && !l.Prepaid })
}

// preferPlans gives a preference to each tier's policy that a caller may get if its tier is not known. The more generous
// a policy is, the higher is its preference.
func preferPlans(rules []*rule) {
	byPlace, plansOfGroup := map[int32]*rule{}, map[string][]*rule{}
	for _, r := range rules {
		byPlace[int32(r.place)] = r
		if r.hasTier() && !r.Shadow {
			plansOfGroup[r.Group] = append(plansOfGroup[r.Group], r)
		}
	}
	for _, plans := range plansOfGroup {
		assumed := slices.DeleteFunc(slices.Clone(plans), func(r *rule) bool {
			if !r.mayBeAssumed() {
				return true
			}
			if replaced := r.replaces(byPlace); replaced != nil {
				return r.hitsInAnHour() <= replaced.hitsInAnHour()
			}
			return !slices.ContainsFunc(plans, func(other *rule) bool { return other != r && mayShareRequest(&r.entries[0], &other.entries[0]) })
		})
		slices.SortStableFunc(assumed, func(a, b *rule) int { return cmp.Compare(a.hitsInAnHour(), b.hitsInAnHour()) })
		for i, r := range assumed {
			r.Preference = uint32(i + 1)
		}
	}
}

// replaces returns the policy of the group that an unknown caller without a tier gets in place of r, or nil.
func (r *rule) replaces(byPlace map[int32]*rule) *rule {
	for i := range r.entries {
		other := byPlace[r.entries[i].doc]
		if other != nil && !other.hasTier() && !other.Shadow && (!other.Partial || other.Assume) && mayShareRequest(&r.entries[0], &r.entries[i]) {
			return other
		}
	}
	return nil
}

// mayShareRequest reports whether one request can match two entries, whatever its tier is.
func mayShareRequest(a, b *entry) bool {
	steps := 10_000
	for _, x := range a.stated() {
		for _, y := range b.stated() {
			if x.attribute == y.attribute && x.spec.Attribute != reserved.Tier && !x.spec.Overlaps(&y.spec.Set, &steps) {
				return false
			}
		}
	}
	return true
}

// hitsInAnHour returns how many hits the policy admits of an unused key in an hour, which is a long outage.
func (r *rule) hitsInAnHour() float64 {
	const hour = 3600
	least := math.Inf(1)
	for i, l := range r.Limits {
		hits := float64(l.Limit)
		switch algorithm := r.spec.Limits[i].Numbers.Algorithm; {
		case algorithm == bucket.Concurrency: // each permit is taken to be held for a second
			hits *= hour
		case l.Window == 0:
		case algorithm == bucket.TokenBucket, algorithm == bucket.LeakyBucket:
			hits *= 1 + hour/l.Window
		default:
			hits *= math.Ceil(hour / l.Window)
		}
		least = min(least, hits)
	}
	return least
}
