package pattern

import (
	"slices"
	"strings"
)

// CrossSlashesBehindHost is [Pattern.CrossSlashes] for URLs. If p begins with a scheme, its stars in the
// scheme and the host stop at a slash, so that no path of another host can fit it. A star that
// ends p stands for the rest of the URL.
func (p Pattern) CrossSlashesBehindHost() Pattern {
	if p.glob != nil {
		p.glob = p.glob.crossSlashes(min(behindHost(p.glob.tokens), len(p.glob.tokens)-1))
	}
	return p
}

// behindHost returns how many tokens begin before the end of a URL's host, 0 if they have no scheme.
func behindHost(tokens []globToken) int {
	first := slices.IndexFunc(tokens, func(t globToken) bool { return strings.ContainsAny(t.literal, "/?#") })
	if first < 0 {
		return 0
	}
	scheme, rest, ok := strings.Cut(tokens[first].literal, "://")
	if !ok || strings.ContainsAny(scheme, "/?#") {
		return 0
	}
	for i := first + 1; i < len(tokens); i++ {
		if strings.ContainsAny(rest, "/?#") {
			return i
		}
		rest = tokens[i].literal
	}
	return len(tokens)
}
