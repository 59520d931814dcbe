package limiter

import (
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// appendTerms appends a fieldTerm for each weight of a limit's cost: its price, the amount that was reserved, and its
// attribute.
func appendTerms(b []byte, l *policy.CompiledLimit, attributes []policy.Attribute) []byte {
	if l.Cost.Weights == nil {
		return b
	}
	amounts, _, _ := l.Amounts(attributes) // the check has validated them
	for i, w := range *l.Cost.Weights {
		b = append(protowire.AppendTag(b, fieldTerm, protowire.BytesType), byte(16+len(w.Attribute)))
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, uint64(w.Price)), uint64(amounts[i]))
		b = append(b, w.Attribute...)
	}
	return b
}

// readTerm reads the value of a fieldTerm that this cluster has signed.
func (c *taken) readTerm(b []byte) {
	c.amounts[len(c.weights)] = document.Decimal(binary.BigEndian.Uint64(b[8:]))
	c.weights = append(c.weights, document.Weight{Attribute: string(b[16:]), Price: document.Decimal(binary.BigEndian.Uint64(b))})
}

// counts reports whether a name among the costs of a settlement concerns the charge.
func (c *taken) counts(name string) bool {
	return c.attribute == name || slices.ContainsFunc(c.weights, func(w document.Weight) bool { return w.Attribute == name })
}

// reweigh returns the cost of a charge with weights, for the amounts that a settlement names and the reserved ones
// otherwise. missing is an attribute that it does not name.
func (c *taken) reweigh(costs exactCosts) (hits int64, missing string, _ *Error) {
	amounts, some := c.amounts, false
	for i, w := range c.weights {
		if n, named := costs[w.Attribute]; named {
			amounts[i], some = n, true
		} else {
			missing = w.Attribute
		}
	}
	hits, ok := c.weights.Sum(&amounts)
	switch {
	case !some:
		return c.estimate, missing, nil
	case !ok:
		return 0, "", badCosts("they come to more than %d %s, the most that one request can cost", int64(document.MaxCost), c.attribute)
	}
	return hits, missing, nil
}
