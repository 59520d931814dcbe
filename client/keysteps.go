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
	// segments are the positions of the only segments of a path that count, or nil.
	segments []int
}

// parseSteps reads the steps of a description, and ignores those that only nodes apply.
func parseSteps(described map[string]string) map[string]keySteps {
	all := make(map[string]keySteps, len(described))
	for name, words := range described {
		var s keySteps
		for word := range strings.SplitSeq(words, ", ") {
			step, digits, _ := strings.Cut(word, "/")
			number, _ := strconv.Atoi(digits) // it is 0 for a step without one
			switch step {
			case "lower":
				s.lower = true
			case "ipv4":
				s.ipv4 = number
			case "ipv6":
				s.ipv6 = number
			case "segment":
				s.segments = append(s.segments, number)
			}
		}
		all[name] = s
	}
	return all
}

// apply returns a string that is the same for all values that the steps make equal.
func (s keySteps) apply(value string) string {
	if s.segments != nil {
		value = s.segmentsOf(value)
	}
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
	switch {
	case err != nil:
		return value
	case bits == 0 && address.Is4() && strings.Contains(value, ":"):
		return address.String()
	case bits == 0:
		return value
	}
	return netip.PrefixFrom(address, bits).Masked().String()
}

// segmentsOf joins the segments of a path that count.
func (s keySteps) segmentsOf(path string) (joined string) {
	all := strings.Split(path, "/")
	for _, position := range s.segments {
		joined += "/"
		if position >= 0 && position < len(all) {
			joined += all[position]
		}
	}
	return joined
}
