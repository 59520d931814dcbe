package detect

import (
	"slices"

	"github.com/weir-io/weir/internal/attack/rules"
)

// exemptions are the addresses, networks and users whose requests a domain keeps out of detection.
type exemptions struct {
	keys    map[key]bool
	lengths []int // of the networks' prefixes, each once
}

func newExemptions(changes map[string]float64) exemptions {
	e := exemptions{keys: map[key]bool{}}
	for attribute, value := range rules.Exempt(changes) {
		k := keyOf(Subject{attribute, value})
		e.keys[k] = true
		if k.isNetwork() && !slices.Contains(e.lengths, k.net.Bits()) {
			e.lengths = append(e.lengths, k.net.Bits())
		}
	}
	return e
}

// has reports whether a source is exempt, or lies within an exempt network.
func (e exemptions) has(k key) bool {
	return e.keys[k] || slices.ContainsFunc(e.lengths, func(bits int) bool {
		around, _ := k.net.Addr().Prefix(bits) // of another family, it is no key
		return e.keys[key{net: around}] && bits <= k.net.Bits()
	})
}
