package document

import (
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// A Decimal is a number from 0 to MaxCost, in billionths.
type Decimal uint64

// One is the Decimal 1.
const One Decimal = 1e9

const decimalPlaces = 9

// ParseDecimal reads a number such as 40, 0.06 or 2.5e-06, rounded to nine decimal places.
func ParseDecimal(text string) (Decimal, bool) {
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || !(f >= 0 && f <= MaxCost) || strings.ContainsAny(text, "xX") {
		return 0, false
	}
	whole, fraction := math.Modf(f)
	return Decimal(whole)*One + Decimal(math.Round(fraction*float64(One))), true
}

// String returns the number without trailing zeros.
func (d Decimal) String() string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%d.%0*d", uint64(d/One), decimalPlaces, uint64(d%One)), "0"), ".")
}

// A Weight is what one unit of an attribute costs.
type Weight struct {
	Attribute string
	Price     Decimal
}

// Weights are the terms of a cost, in the order of their attributes.
type Weights []Weight

// MaxWeights is the most terms of a cost.
const MaxWeights = 8

// Sum returns the cost of an amount of each attribute, rounded up. It reports false if that is above MaxCost.
func (w Weights) Sum(amounts *[MaxWeights]Decimal) (int64, bool) {
	const scale = uint64(One * One)
	high, low := uint64(0), scale-1
	for i := range w {
		hi, lo := bits.Mul64(uint64(w[i].Price), uint64(amounts[i]))
		var carry uint64
		low, carry = bits.Add64(low, lo, 0)
		high += hi + carry
	}
	if high >= scale {
		return 0, false
	}
	sum, _ := bits.Div64(high, low, scale)
	return int64(sum), sum <= MaxCost
}

// String returns the weights as documents write them.
func (w Weights) String() string {
	var terms []string
	for _, term := range w {
		terms = append(terms, fmt.Sprintf("%s: %s", term.Attribute, term.Price))
	}
	return "{" + strings.Join(terms, ", ") + "}"
}

// weights reads the field weights of a cost.
func (r *reader) weights(f *strictyaml.Field) *Weights {
	var w Weights
	terms := r.Fields(f.Value, f.Path, "want attributes with their weights, as {input: 2.5, output: 10}")
	if len(terms) == 0 || len(terms) > MaxWeights {
		r.Report(f.Key, f.Path, "there are %d attributes: give 1 to %d", len(terms), MaxWeights)
		return nil
	}
	for _, term := range terms {
		at := term.Value
		price, ok := ParseDecimal(strings.ReplaceAll(at.Text, "_", ""))
		if !ok || price == 0 {
			r.Report(at, term.Path, "%s is not a weight: write a number from 0.000000001 to %d", strictyaml.Clip(at.Text), MaxCost)
		}
		if !bounds.IsName(term.Name) || reserved.Name(term.Name) {
			r.Report(term.Key, term.Path, "a request cannot send %s: take an attribute that says what it costs", strictyaml.Clip(term.Name))
		}
		w = append(w, Weight{term.Name, price})
	}
	slices.SortFunc(w, func(a, b Weight) int { return strings.Compare(a.Attribute, b.Attribute) })
	return &w
}

// boolean reads a field of true or false. An absent field is false.
func (r *reader) boolean(f *strictyaml.Field) bool {
	if f == nil || strictyaml.Blank(f.Value) {
		return false
	}
	if !f.Value.Is(strictyaml.Bool) {
		r.Report(f.Value, f.Path, "want true or false")
	}
	return f.Value.IsTrue()
}
