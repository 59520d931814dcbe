package client

import (
	"net/netip"
	"strconv"
	"strings"
)

// keySteps are the steps of one attribute of a key that all clients can follow. The zero value changes nothing.
type keySteps struct {
	lower bool
	// ipv4 and ipv6 are the lengths of networks, or 0.
	ipv4, ipv6 int
}

// parseSteps reads the steps of a description, and ignores those that only nodes apply.
func parseSteps(described map[string]string) map[string]keySteps {
	all := make(map[string]keySteps, len(described))
	for name, words := range described {
		var s keySteps
		for word := range strings.SplitSeq(words, ", ") {
			step, length, _ := strings.Cut(word, "/")
			bits, _ := strconv.Atoi(length) // it is 0 for a step without a length
			switch step {
			case "lower":
				s.lower = true
			case "ipv4":
				s.ipv4 = bits
			case "ipv6":
				s.ipv6 = bits
			}
		}
		all[name] = s
	}
	return all
}

// apply returns a string that is the same for all values that the steps make equal.
func (s keySteps) apply(value string) string {
	if s.lower {
		return strings.ToLower(value)
	}
	if s.ipv4 == 0 && s.ipv6 == 0 {
		return value
	}
	address, err := netip.ParseAddr(value)
	address = address.Unmap()
	bits := s.ipv6
	if address.Is4() {
		bits = s.ipv4
	}
	if err != nil || bits == 0 {
		return value
	}
	return netip.PrefixFrom(address, bits).Masked().String()
}
