package pattern

import (
	"regexp"
	"strings"
)

// Bounds of the expressions that [Set.Regexp] returns.
const (
	maxRegexp = 1024 // bytes
	// maxAmbiguous bounds the wildcards of a glob whose end a backtracking engine has to search for.
	maxAmbiguous = 2
)

// Regexp returns a regular expression that matches the whole of exactly the set's values. Its dots match line breaks
// too. It uses only syntax that Go, Python and JavaScript share. ok is false for networks, named lists, and sets that
// would be too long or too slow.
func (s *Set) Regexp() (expr string, ok bool) {
	if s.Kind == Any {
		return ".+", true
	}
	if s.Kind == Named || len(s.Nets) > 0 || len(s.Values) > maxRegexp {
		return "", false
	}
	var choices []string
	for _, value := range s.Plain {
		choices = append(choices, regexp.QuoteMeta(value))
	}
	for _, g := range s.Globs {
		if g.ambiguous() > maxAmbiguous {
			return "", false
		}
		choices = append(choices, g.regexp())
		if g.Bare != "" {
			choices = append(choices, regexp.QuoteMeta(g.Bare))
		}
		if g.parent != nil {
			choices = append(choices, g.parent.regexp())
		}
	}
	expr = strings.Join(choices, "|")
	return expr, len(expr) <= maxRegexp
}

func (g *Glob) regexp() string {
	var b strings.Builder
	for _, t := range g.tokens {
		if t.filled {
			b.WriteString("[^/]+")
			continue
		}
		b.WriteString([...]string{regexp.QuoteMeta(t.literal), "[^/]*", ".*"}[t.wild])
	}
	return b.String()
}

// ambiguous counts the wildcards that neither end the glob nor end at the next slash.
func (g *Glob) ambiguous() (n int) {
	for i, t := range g.tokens[:len(g.tokens)-1] {
		endsAtSlash := t.wild == 1 && strings.HasPrefix(g.tokens[i+1].literal, "/")
		if t.wild > 0 && !endsAtSlash {
			n++
		}
	}
	return n
}
