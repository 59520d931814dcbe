package pattern

import (
	"fmt"
	"slices"
	"strings"
)

// A Glob matches attribute values: '*' stands for any characters within a path segment,
// '**' for any characters, and a last '/**' also matches the bare parent.
type Glob struct {
	Prefix string // every value that fits begins with it
	Suffix string // every value that fits ends in it
	Chars  int    // literal characters in all
	Bare   string // the parent that a last /** also matches, if it is literal

	tokens []globToken
	parent *Glob // the parent that a last /** also matches, if it is not literal
}

// A globToken is a literal, or a wildcard.
type globToken struct {
	literal string
	wild    int  // 0 literal, 1 within a segment, 2 across
	filled  bool // it is a whole segment, and does not match an empty one
}

// maxWilds bounds the wildcards of one glob.
const maxWilds = 16

// hasWildcard reports whether a text is a glob. Without a star it is a value, byte for
// byte.
func hasWildcard(s string) bool { return strings.Contains(s, "*") }

// parseGlob reads a pattern. In one, \* is a star and \\ a backslash.
func parseGlob(pattern string) (*Glob, error) {
	g := &Glob{}
	var lit strings.Builder
	flush := func() {
		if lit.Len() > 0 {
			g.tokens = append(g.tokens, globToken{literal: lit.String()})
			g.Chars += lit.Len()
			lit.Reset()
		}
	}
	wilds := 0
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '\\' && i+1 < len(pattern) && (pattern[i+1] == '*' || pattern[i+1] == '\\'):
			i++
			lit.WriteByte(pattern[i])
		case c == '*':
			flush()
			wild := 1
			for i+1 < len(pattern) && pattern[i+1] == '*' {
				i++
				wild++
			}
			if wild > 2 {
				return nil, fmt.Errorf("%q: more than two stars in a row mean nothing: write * within a segment, ** across", pattern[i+1-wild:i+1])
			}
			wilds++
			g.tokens = append(g.tokens, globToken{wild: wild})
		default:
			lit.WriteByte(c)
		}
	}
	flush()
	if wilds > maxWilds {
		return nil, fmt.Errorf("%d wildcards: a glob has at most %d", wilds, maxWilds)
	}
	if first := g.tokens[0]; first.wild == 0 {
		g.Prefix = first.literal
	}
	if last := g.tokens[len(g.tokens)-1]; last.wild == 0 {
		g.Suffix = last.literal
	}
	g.addParent()
	return g, nil
}

// addParent works out what a last /** also matches.
func (g *Glob) addParent() {
	n := len(g.tokens)
	if n < 2 || g.tokens[n-1].wild != 2 || !strings.HasSuffix(g.tokens[n-2].literal, "/") {
		return
	}
	last := strings.TrimSuffix(g.tokens[n-2].literal, "/")
	if n == 2 {
		if last != "" {
			g.Bare, g.Prefix = last, last
		}
		return
	}
	g.parent = &Glob{tokens: append(append([]globToken(nil), g.tokens[:n-2]...), globToken{literal: last})}
}

// crossSlashes returns a copy of g in which every star from a token on stands for any characters.
func (g *Glob) crossSlashes(from int) *Glob {
	across := *g
	across.tokens = slices.Clone(g.tokens)
	for i := from; i < len(across.tokens); i++ {
		if across.tokens[i].wild == 1 {
			across.tokens[i].wild = 2
		}
	}
	if g.parent != nil {
		across.parent = g.parent.crossSlashes(from)
	}
	return &across
}

// noEmptySegments returns a copy of g in which a star that is a whole segment needs at least one character.
func (g *Glob) noEmptySegments() *Glob {
	filled := *g
	filled.tokens = slices.Clone(g.tokens)
	for i := 1; i < len(g.tokens); i++ {
		endsSegment := i+1 == len(g.tokens) || g.tokens[i+1].literal == "" || g.tokens[i+1].literal[0] == '/'
		filled.tokens[i].filled = g.tokens[i].wild == 1 && strings.HasSuffix(g.tokens[i-1].literal, "/") && endsSegment
	}
	if g.parent != nil {
		filled.parent = g.parent.noEmptySegments()
	}
	return &filled
}

// PrefixSuffices reports whether every value that begins with Prefix fits; if Bare is set,
// whether Bare fits and every value that begins with Bare and a slash.
func (g *Glob) PrefixSuffices() bool {
	return len(g.tokens) == 2 && g.tokens[0].wild == 0 && g.tokens[1].wild == 2
}

// SuffixSuffices reports whether every value that ends in Suffix fits.
func (g *Glob) SuffixSuffices() bool {
	return len(g.tokens) == 2 && g.tokens[0].wild == 2 && g.tokens[1].wild == 0
}

// matches reports whether the whole of s fits.
func (g *Glob) matches(s string) bool {
	if g.Bare != "" && s == g.Bare {
		return true
	}
	return matchTokens(g.tokens, s) || g.parent != nil && matchTokens(g.parent.tokens, s)
}

// matchTokens matches by going back to the latest wildcard only, one per kind: a '**'
// that came later can stand for whatever an earlier '*' or '**' could.
func matchTokens(tokens []globToken, s string) bool {
	var starAt, starS, deepAt, deepS = -1, 0, -1, 0
	ti, si := 0, 0
	for {
		switch {
		case ti < len(tokens) && tokens[ti].wild == 2:
			deepAt, deepS, starAt = ti, si, -1
			ti++
			continue
		case ti < len(tokens) && tokens[ti].filled && (si == len(s) || s[si] == '/'):
		case ti < len(tokens) && tokens[ti].wild == 1:
			starAt, starS = ti, si
			ti++
			continue
		case ti < len(tokens) && strings.HasPrefix(s[si:], tokens[ti].literal):
			si += len(tokens[ti].literal)
			ti++
			continue
		case ti == len(tokens) && si == len(s):
			return true
		}
		switch {
		case starAt >= 0 && starS < len(s) && s[starS] != '/':
			starS++
			ti, si = starAt+1, starS
		case starAt >= 0 && starS == len(s):
			return false // a later start would run into the end of s too
		case deepAt >= 0 && deepS < len(s):
			if starAt >= 0 && withinSegment(tokens[deepAt+1:starAt]) {
				deepS = starS // nothing before the segment's end will do: there is no more of it to try
			}
			deepS++
			ti, si, starAt = deepAt+1, deepS, -1
		default:
			return false
		}
	}
}

// withinSegment reports whether all that tokens without a '**' fit lies in one segment.
func withinSegment(tokens []globToken) bool {
	return !slices.ContainsFunc(tokens, func(t globToken) bool { return strings.Contains(t.literal, "/") })
}
