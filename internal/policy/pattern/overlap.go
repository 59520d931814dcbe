package pattern

import (
	"net/netip"
	"slices"
	"strings"
)

// Overlaps reports whether some value fits both sets. The work is subtracted from steps;
// the answer is false if there are none left.
func (s *Set) Overlaps(o *Set, steps *int) bool {
	if s.Kind == Any || o.Kind == Any || s.Kind == Named || o.Kind == Named {
		return true
	}
	for _, pair := range [2][2]*Set{{s, o}, {o, s}} {
		for _, v := range pair[0].Plain {
			*steps -= 1 + len(v)*len(pair[1].Globs)
			if pair[1].Matches(v, new(Address)) {
				return true
			}
			if *steps < 0 {
				return false
			}
		}
	}
	for _, g := range s.Globs {
		for _, h := range o.Globs {
			if both, ok := g.overlaps(h, steps); both || !ok {
				return both
			}
		}
		if len(o.Nets) > 0 {
			return true // which addresses a glob fits is not looked into
		}
	}
	return slices.ContainsFunc(s.Nets, func(n netip.Prefix) bool {
		*steps -= len(o.Nets)
		return len(o.Globs) > 0 || slices.ContainsFunc(o.Nets, n.Overlaps)
	})
}

// overlaps reports whether some value fits both globs. The work is subtracted from steps;
// ok is false if there are none left.
func (g *Glob) overlaps(o *Glob, steps *int) (both, ok bool) {
	if n := min(len(g.Prefix), len(o.Prefix)); g.Prefix[:n] != o.Prefix[:n] {
		return false, true
	}
	if !strings.HasSuffix(g.Suffix, o.Suffix) && !strings.HasSuffix(o.Suffix, g.Suffix) {
		return false, true
	}
	for _, a := range g.forms() {
		for _, b := range o.forms() {
			x, y := flat(a), flat(b)
			if *steps -= len(x) * len(y); *steps < 0 {
				return false, false
			}
			if overlapTokens(x, y) {
				return true, true
			}
		}
	}
	return false, true
}

// forms returns the token lists of a glob: itself and its bare parent.
func (g *Glob) forms() [][]globToken {
	forms := [][]globToken{g.tokens}
	if g.Bare != "" {
		forms = append(forms, []globToken{{literal: g.Bare}})
	}
	if g.parent != nil {
		forms = append(forms, g.parent.tokens)
	}
	return forms
}

// Wildcards in the flat form of a glob, where every other element is a byte.
const (
	star = 256
	deep = 257
)

func flat(tokens []globToken) []int {
	var f []int
	for _, t := range tokens {
		switch t.wild {
		case 1:
			f = append(f, star)
		case 2:
			f = append(f, deep)
		default:
			for i := range len(t.literal) {
				f = append(f, int(t.literal[i]))
			}
		}
	}
	return f
}

// overlapTokens decides by dynamic programming over both patterns whether a common value
// exists: reach[j] tells whether a[:i] and b[:j] can have consumed the same value.
func overlapTokens(a, b []int) bool {
	reach := make([][]bool, len(a)+1)
	for i := range reach {
		reach[i] = make([]bool, len(b)+1)
	}
	reach[0][0] = true
	for i := 0; i <= len(a); i++ {
		for j := 0; j <= len(b); j++ {
			if !reach[i][j] {
				continue
			}
			// A wildcard may stand for nothing.
			if i < len(a) && a[i] >= star {
				reach[i+1][j] = true
			}
			if j < len(b) && b[j] >= star {
				reach[i][j+1] = true
			}
			if i == len(a) || j == len(b) {
				continue
			}
			x, y := a[i], b[j]
			switch {
			case x < star && y < star:
				reach[i+1][j+1] = reach[i+1][j+1] || x == y
			case x < star: // y takes the byte and goes on
				reach[i+1][j] = reach[i+1][j] || y == deep || x != '/'
			case y < star:
				reach[i][j+1] = reach[i][j+1] || x == deep || y != '/'
			}
		}
	}
	return reach[len(a)][len(b)]
}

// HoldsAll reports whether every value that fits o is known to fit s. Globs are compared as
// they are written.
func (s *Set) HoldsAll(o *Set) bool {
	if s.Kind == Any {
		return true
	}
	if s.Kind == Named || o.Kind == Named || o.Kind == Any {
		return s.Kind == o.Kind && s.Values[0] == o.Values[0]
	}
	for _, v := range o.Plain {
		if !s.Matches(v, new(Address)) {
			return false
		}
	}
	for _, n := range o.Nets {
		if !slices.ContainsFunc(s.Nets, func(wide netip.Prefix) bool { return wide.Bits() <= n.Bits() && wide.Contains(n.Addr()) }) {
			return false
		}
	}
	if len(o.Globs) == 0 {
		return true
	}
	for _, v := range o.Values {
		if hasWildcard(v) && !slices.Contains(s.Values, v) {
			return false
		}
	}
	return true
}
