// Package pattern says which values of a request's attribute a policy means: a text
// byte for byte, a glob, an address or a network, or any of several of these.
//
// [Parse] reads one pattern, [One] and [AnyOf] make a [Set] of patterns, and
// [Set.Matches] compares a value with it. [Set.Overlaps] reports whether some value fits
// two sets. The package does no I/O, reads no clock and starts no goroutine; a Set is
// immutable and safe for concurrent use.
package pattern

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unique"

	"github.com/weir-io/weir/internal/base/bounds"
)

// A Kind is a way to match an attribute.
type Kind uint8

// The kinds of sets.
const (
	Any   Kind = iota + 1 // "*": there, whatever its value
	Value                 // one value, byte for byte
	List                  // any of several values, globs or networks
	Wild                  // a glob
	CIDR                  // an address in a network
	Named                 // in a list that has a name, which is not part of the policies
)

// A Pattern is one text that a value may fit: a plain value, a glob or a network.
type Pattern struct {
	Text string // as written, addresses and networks in their one spelling

	plain string // the value that a plain pattern means
	glob  *Glob
	net   netip.Prefix
}

// Parse reads a pattern. A text that has no star and is not a network is a plain value.
// Of an attribute whose values are addresses, only addresses and networks are patterns.
func Parse(text string, address bool) (Pattern, error) {
	// Policies repeat their values. Equal ones share memory, so comparing them mostly ends at
	// their addresses.
	text = unique.Make(text).Value()
	plain := Pattern{Text: text, plain: text}
	switch {
	case len(text) > bounds.MaxValue:
		return plain, fmt.Errorf("%d bytes: a value has at most %d", len(text), bounds.MaxValue)
	case hasWildcard(text) && address:
		return plain, fmt.Errorf("%.64q is a glob of an attribute that has addresses: write those as CIDR, as 10.0.0.0/8", text)
	case hasWildcard(text):
		g, err := parseGlob(text)
		if err != nil {
			return plain, err
		}
		if len(g.tokens) == 1 && g.tokens[0].wild == 0 { // its stars are all quoted
			return Pattern{Text: text, plain: g.tokens[0].literal}, nil
		}
		return Pattern{Text: text, glob: g}, nil
	case strings.Contains(text, "/"):
		if p, err := netip.ParsePrefix(text); err == nil {
			return network(text, p)
		}
	}
	if !address {
		return plain, nil
	}
	ip, err := CanonicalIP(text)
	if err != nil {
		return plain, fmt.Errorf("%.64q is neither an address nor a network: write 192.0.2.7 or 192.0.2.0/24", text)
	}
	return Pattern{Text: ip, plain: ip}, nil
}

// network returns the pattern of a CIDR: without host bits, IPv4 if it is IPv4-mapped.
func network(text string, p netip.Prefix) (Pattern, error) {
	if p.Addr().Is4In6() {
		if p.Bits() < 96 {
			return Pattern{Text: text, net: p}, fmt.Errorf("%s holds all of IPv4 and more: write IPv4 and IPv6 networks apart", text)
		}
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
	}
	if p != p.Masked() {
		return Pattern{Text: p.String(), net: p}, fmt.Errorf("%s has bits set beyond its length: write %s", text, p.Masked())
	}
	return Pattern{Text: p.String(), net: p}, nil
}

// Across returns a glob's text with ** for every *, so that no star ends at a slash; ok is
// false for a pattern without such a star.
func (p *Pattern) Across() (text string, ok bool) {
	if p.glob == nil || !slices.ContainsFunc(p.glob.tokens, func(t globToken) bool { return t.wild == 1 }) {
		return "", false
	}
	var b strings.Builder
	for _, t := range p.glob.tokens {
		if t.wild > 0 {
			b.WriteString("**")
		} else {
			b.WriteString(escaper.Replace(t.literal))
		}
	}
	return b.String(), true
}

// CrossSlashes returns p with stars that fit slashes too, for texts in which a slash does
// not separate anything.
func (p Pattern) CrossSlashes() Pattern {
	if p.glob != nil {
		p.glob = p.glob.crossSlashes(0)
	}
	return p
}

// NoEmptySegments returns p with stars that do not match an empty segment, so that "/v1/*" does not match "/v1/".
func (p Pattern) NoEmptySegments() Pattern {
	if p.glob != nil {
		p.glob = p.glob.noEmptySegments()
	}
	return p
}

var escaper = strings.NewReplacer("*", `\*`, `\`, `\\`)

// FitsPath reports whether a text that begins with a slash may fit.
func (p *Pattern) FitsPath() bool {
	if p.glob == nil {
		return strings.HasPrefix(p.plain, "/")
	}
	first := p.glob.tokens[0]
	return first.wild == 2 || strings.HasPrefix(first.literal, "/") ||
		first.wild == 1 && len(p.glob.tokens) > 1 && strings.HasPrefix(p.glob.tokens[1].literal, "/")
}

// manyValues is the length from which a list is looked up rather than walked.
const manyValues = 8

// A Set is what a policy says of one attribute. Its fields must not be changed.
type Set struct {
	Kind   Kind
	Values []string // the patterns as written, addresses and networks in their one spelling

	Plain []string // the values that are neither globs nor networks
	Globs []*Glob
	Nets  []netip.Prefix

	lookup  map[string]struct{} // Plain, if it is long
	written *Set                // see Written
}

// AnyValue returns the set that every value fits.
func AnyValue() Set { return Set{Kind: Any, Values: []string{"*"}} }

// InList returns the set of the values of a named list. The set does not contain the values
// themselves, so [Set.Matches] must not be called on it.
func InList(name string) Set { return Set{Kind: Named, Values: []string{name}} }

// One returns the set of a single pattern.
func One(p Pattern) Set {
	s := AnyOf([]Pattern{p})
	switch {
	case p.glob != nil:
		s.Kind = Wild
	case p.net.IsValid():
		s.Kind = CIDR
	default:
		s.Kind = Value
	}
	return s
}

// AnyOf returns the set of values that fit at least one of several patterns.
func AnyOf(patterns []Pattern) Set {
	s := Set{Kind: List}
	for i := range patterns {
		p := &patterns[i]
		s.Values = append(s.Values, p.Text)
		switch {
		case p.glob != nil:
			s.Globs = append(s.Globs, p.glob)
		case p.net.IsValid():
			s.Nets = append(s.Nets, p.net)
		default:
			s.Plain = append(s.Plain, p.plain)
		}
	}
	if len(s.Plain) > manyValues {
		s.lookup = make(map[string]struct{}, len(s.Plain))
		for _, v := range s.Plain {
			s.lookup[v] = struct{}{}
		}
	}
	return s
}

// Widened returns the set of all, which holds the patterns of s and further spellings of them.
func (s Set) Widened(all []Pattern) Set {
	wide := AnyOf(all)
	wide.written = &s
	return wide
}

// Written returns the set without the spellings that [Set.Widened] has added.
func (s *Set) Written() *Set {
	if s.written != nil {
		return s.written
	}
	return s
}

// Matches reports whether a value fits the set. ip is the value's address, if it has
// one; it is parsed only if the set asks for it.
func (s *Set) Matches(value string, ip *Address) bool {
	switch s.Kind {
	case Any:
		return true
	case Value:
		return value == s.Plain[0]
	case Wild:
		return s.Globs[0].matches(value)
	}
	if s.lookup != nil {
		if _, ok := s.lookup[value]; ok {
			return true
		}
	} else if slices.Contains(s.Plain, value) {
		return true
	}
	for _, g := range s.Globs {
		if g.matches(value) {
			return true
		}
	}
	if len(s.Nets) == 0 {
		return false
	}
	addr, ok := ip.Of(value)
	if !ok { // a network fits its own text too: Envoy's masked_remote_address has such values
		return !hasWildcard(value) && slices.Contains(s.Values, value)
	}
	return slices.ContainsFunc(s.Nets, func(n netip.Prefix) bool { return n.Contains(addr) })
}

// GlobMatches reports whether one of the set's globs fits a text.
func (s *Set) GlobMatches(text string) bool {
	return slices.ContainsFunc(s.Globs, func(g *Glob) bool { return g.matches(text) })
}

// String returns the set as a document has it: two sets that differ have different texts.
func (s *Set) String() string {
	s = s.Written()
	if s.Kind == Named {
		return "{list: " + s.Values[0] + "}"
	}
	if s.Kind != List {
		return spelled(s.Values[0])
	}
	values := make([]string, len(s.Values))
	for i, v := range s.Values {
		values[i] = spelled(v)
	}
	return "[" + strings.Join(values, ", ") + "]"
}

// None is how a plan writes a field that is absent. A value of that text is quoted.
const None = "none"

// spelled returns a value, in quotes if it could be taken for something else.
func spelled(v string) string {
	if v == None || strings.ContainsAny(v, `,[]"`) || strings.TrimSpace(v) != v {
		return strconv.Quote(v)
	}
	return v
}
