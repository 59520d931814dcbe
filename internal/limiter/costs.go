package limiter

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

const (
	// ownHits is the name of the cost that a request gives as its hits, and not by an attribute.
	ownHits = ""
	// otherAttributes is the name that stands for all cost attributes which a settlement does not name.
	otherAttributes = "*"
	// asReserved is the name of the only cost, which is 0, of a settlement that changes no amount.
	asReserved = "="
)

// exactCosts are the costs of a settlement by name, before any rounding.
type exactCosts map[string]document.Decimal

// hits returns a cost, rounded up, and reports whether it is named.
func (e exactCosts) hits(name string) (int64, bool) {
	cost, named := e[name]
	return int64((cost + document.One - 1) / document.One), named
}

// expand replaces otherAttributes by the names that it stands for.
func (e exactCosts) expand(charges []taken) {
	cost, given := e[otherAttributes]
	if !given {
		return
	}
	delete(e, otherAttributes)
	add := func(name string) {
		if _, named := e[name]; !named && name != ownHits {
			e[name] = cost
		}
	}
	for i := range charges {
		if charges[i].weights == nil {
			add(charges[i].source())
		}
		for _, w := range charges[i].weights {
			add(w.Attribute)
		}
	}
}

// source returns the name of the cost by which the charge was reserved.
func (c *taken) source() string {
	if c.flags&costSent == 0 {
		return ownHits
	}
	return c.attribute
}

func (c *taken) shadow() bool { return c.flags&costShadow != 0 }

// finalCosts returns the hits that each charge has in the end. policies tell a misspelt name from the cost of another policy.
func finalCosts(charges []taken, given map[string]float64, policies *policy.Snapshot) ([]int64, *Error) {
	if cost, named := given[asReserved]; named && cost == 0 && len(given) == 1 {
		final := make([]int64, len(charges))
		for i := range charges {
			final[i] = charges[i].estimate
		}
		return final, nil
	}
	costs, err := readCosts(given)
	if err != nil {
		return nil, err
	}
	costs.expand(charges)
	if hits, ok := costs.hits(ownHits); ok && len(costs) == 1 {
		return oneCost(charges, hits)
	}
	final, unnamed := make([]int64, len(charges)), ""
	for i := range charges {
		c := &charges[i]
		hits, named := costs.hits(c.attribute)
		if c.weights != nil && (!named || slices.ContainsFunc(c.weights, func(w document.Weight) bool { return w.Attribute == c.attribute })) {
			hits, missing, bad := c.reweigh(costs)
			if bad != nil {
				return nil, bad
			}
			if final[i] = hits; !c.shadow() {
				unnamed = cmp.Or(missing, unnamed)
			}
			continue
		}
		if !named {
			hits, named = costs.hits(c.source())
		}
		if final[i] = hits; !named {
			final[i] = c.estimate
			if c.source() != ownHits && !c.shadow() {
				unnamed = c.attribute
			}
		}
	}
	// A cost that no limit counts is usual, since policies differ by client. Beside a missing one it may be a typo.
	for name := range costs {
		isUnused := unnamed != "" && name != ownHits && !slices.ContainsFunc(charges, func(c taken) bool { return c.counts(name) })
		if isUnused && !isCost(policies, name) {
			return nil, badCosts("no limit of the reservation counts %q, and %q is missing: correct the name, or give both",
				name, unnamed)
		}
	}
	return final, nil
}

// isCost reports whether a limit of any policy counts an attribute.
func isCost(policies *policy.Snapshot, name string) bool {
	counts := func(l policy.CompiledLimit) bool {
		isTerm := func(w document.Weight) bool { return w.Attribute == name }
		return l.Cost.Attribute == name || (l.Cost.Weights != nil && slices.ContainsFunc(*l.Cost.Weights, isTerm))
	}
	return slices.ContainsFunc(policies.Policies, func(p *policy.CompiledPolicy) bool { return slices.ContainsFunc(p.Limits, counts) })
}

// oneCost is finalCosts for one number. It is an error if the number cannot be meant for all enforcing limits.
// Shadows of another cost stay as they were reserved.
func oneCost(charges []taken, hits int64) ([]int64, *Error) {
	meant := taken{} // the first enforcing charge whose cost is an attribute, if there is one
	if i := slices.IndexFunc(charges, func(c taken) bool { return !c.shadow() && c.source() != ownHits }); i >= 0 {
		meant = charges[i]
	} else if len(charges) > 0 {
		meant = charges[max(slices.IndexFunc(charges, func(c taken) bool { return !c.shadow() }), 0)]
	}
	final := make([]int64, len(charges))
	for i := range charges {
		switch c := &charges[i]; {
		case hits == 0, c.source() == meant.source(), c.source() == ownHits && c.estimate == meant.estimate:
			final[i] = hits
		case c.shadow():
			final[i] = c.estimate
		default:
			return nil, &Error{Code: InvalidArgument, Field: "hits", Message: fmt.Sprintf(
				"one number cannot settle limits that count different costs: name each in costs, which are %s", costNames(charges))}
		}
	}
	return final, nil
}

// costNames lists the attributes by which enforcing charges were reserved.
func costNames(charges []taken) string {
	var names []string
	for i := range charges {
		if c := &charges[i]; !c.shadow() && c.source() != ownHits && !slices.Contains(names, c.attribute) {
			names = append(names, c.attribute)
		}
	}
	return strings.Join(names, ", ")
}

// readCosts validates the costs of a settlement, and rounds them to nine decimal places as a check does.
func readCosts(given map[string]float64) (exactCosts, *Error) {
	if len(given) == 0 || len(given) > bounds.MaxAttributes+1 {
		return nil, badCosts("there are %d: give hits, or the costs of 1 to %d attributes", len(given), bounds.MaxAttributes)
	}
	costs := make(exactCosts, len(given))
	for name, cost := range given {
		if name != ownHits && name != otherAttributes && !bounds.IsName(name) {
			return nil, badCosts("%.64q is not the name of an attribute: use %s", name, bounds.NameRule)
		}
		if !(cost >= 0 && cost <= bounds.MaxHits) {
			bad := badCosts("%.12g is not in 0 to %d: give what the request cost", cost, int64(bounds.MaxHits))
			if name == ownHits {
				bad.Field = "hits"
			}
			return nil, bad
		}
		whole, fraction := math.Modf(cost)
		costs[name] = document.Decimal(whole)*document.One + document.Decimal(math.Round(fraction*float64(document.One)))
	}
	return costs, nil
}

func badCosts(format string, args ...any) *Error {
	return &Error{Code: InvalidArgument, Field: "costs", Message: fmt.Sprintf(format, args...)}
}
