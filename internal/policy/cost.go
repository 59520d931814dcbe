package policy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/weir-io/weir/internal/policy/document"
)

// ErrNoCost is wrapped by the error for a request that lacks an attribute which the cost of a limit requires.
var ErrNoCost = errors.New("the attribute is missing")

// lacks returns the error for a request without an attribute of the limit's cost, or nil if that is not required.
func (l *CompiledLimit) lacks(attribute string) error {
	if !l.Cost.Required {
		return nil
	}
	return fmt.Errorf("%s: %w, and limit %q requires it: send it, with 0 if it costs nothing", attribute, ErrNoCost, l.Name)
}

// Unpriced reports whether the limit bills by attributes of which a request has none, and its policy does not allow that.
func (l *CompiledLimit) Unpriced(attributes []Attribute) bool {
	if l.Zone == nil || l.Cost.Attribute == "" || l.Cost.Optional {
		return false
	}
	for i := range attributes {
		if l.counts(attributes[i].Key) {
			return false
		}
	}
	return true
}

// counts reports whether an attribute is a part of the limit's cost.
func (l *CompiledLimit) counts(attribute string) bool {
	if l.Cost.Weights == nil {
		return attribute == l.Cost.Attribute
	}
	return slices.ContainsFunc(*l.Cost.Weights, func(w document.Weight) bool { return w.Attribute == attribute })
}

// UnpricedError returns the error for a check of which [CompiledLimit.Unpriced] is true. It wraps [ErrNoCost].
func (l *CompiledLimit) UnpricedError() error {
	attribute := l.Cost.Attribute
	if l.Cost.Weights != nil {
		attribute = (*l.Cost.Weights)[0].Attribute
	}
	return fmt.Errorf("%s: %w, and limit %q bills by it: send it, with 0 if it costs nothing, or give the cost required: false",
		attribute, ErrNoCost, l.Name)
}

// Amounts returns the values of the attributes of a cost with weights, and whether the request has one of them.
func (l *CompiledLimit) Amounts(attributes []Attribute) (amounts [document.MaxWeights]document.Decimal, sent bool, err error) {
	for i, w := range *l.Cost.Weights {
		at := slices.IndexFunc(attributes, func(a Attribute) bool { return a.Key == w.Attribute })
		if at < 0 {
			err = cmp.Or(err, l.lacks(w.Attribute))
			continue
		}
		if amounts[i], sent = document.ParseDecimal(attributes[at].Value); !sent {
			return amounts, false, fmt.Errorf("%s: %.64q is a part of what the request costs limit %q: send a number from 0 to %d",
				w.Attribute, attributes[at].Value, l.Name, int64(document.MaxCost))
		}
	}
	return amounts, sent, err
}

// weighted is Hits for a cost with weights.
func (l *CompiledLimit) weighted(hits int64, attributes []Attribute) (int64, error) {
	amounts, sent, err := l.Amounts(attributes)
	if !sent {
		return hits, err
	}
	sum, ok := l.Cost.Weights.Sum(&amounts)
	if !ok {
		return 0, fmt.Errorf("the request costs limit %q more than %d: lower its weights", l.Name, int64(document.MaxCost))
	}
	return sum, err
}

// leaves returns the percent of a policy's limits that the request must leave free.
func (sc *choiceScratch) leaves(l *document.LeaveFree) uint8 {
	sc.named = byName{sc, l.When.Names()}
	holds, err := l.When.Holds(&sc.named)
	if err != nil {
		sc.failed++
	}
	if !holds {
		return 0
	}
	return l.Percent
}

// byName is the input of a condition whose attributes the index has not numbered.
type byName struct {
	*choiceScratch
	names []string
}

// Attribute implements [when.Input].
func (b *byName) Attribute(i int) string { return b.Value(b.names[i]) }
