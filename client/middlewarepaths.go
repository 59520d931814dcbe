package client

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// maxCompared is how many paths a middleware compares in a minute.
const maxCompared = 64

// A pathWatch warns of a policy that misses a route only because of a prefix, a final slash or capitals.
type pathWatch struct {
	mu sync.Mutex
	// compared has the methods and paths of this minute. It is guarded by mu.
	compared [][2]string
	// until is when the minute ends. It is guarded by mu.
	until time.Time
}

func isPath(a Attribute) bool { return a.Key == httpattr.NamePath }

// others returns the checked path without its prefix, its final slash, or both, and in lower case. It returns nothing
// for a method and path that were compared in this minute.
func (p *pathWatch) others(r *http.Request, attributes []Attribute) (others []string) {
	at := slices.IndexFunc(attributes, isPath)
	if at < 0 {
		return nil
	}
	checked := attributes[at].Value
	inner := checked
	if strings.HasSuffix(checked, r.URL.Path) && strings.HasPrefix(r.URL.Path, "/") { // as below http.StripPrefix
		inner = r.URL.Path
	}
	trimmed := strings.TrimSuffix(checked, "/")
	for _, other := range [...]string{inner, strings.TrimSuffix(inner, "/"), trimmed, strings.ToLower(trimmed)} {
		if other != "" && other != checked && !slices.Contains(others, other) {
			others = append(others, other)
		}
	}
	if len(others) == 0 {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); now.After(p.until) {
		p.compared, p.until = nil, now.Add(time.Minute)
	}
	request := [2]string{r.Method, checked}
	if len(p.compared) == maxCompared || slices.Contains(p.compared, request) {
		return nil
	}
	p.compared = append(p.compared, request)
	return others
}

// comparePaths asks in the background which policies apply to a request under another path, and logs one that its
// verdict lacks.
func (c *Client) comparePaths(r Request, other string, v Verdict) {
	peek := Request{Domain: r.Domain, Attributes: slices.Clone(r.Attributes), Peek: true}
	path := &peek.Attributes[slices.IndexFunc(r.Attributes, isPath)]
	checked := path.Value
	path.Value = other
	c.life.run(func(ctx context.Context) {
		would, _ := c.Check(ctx, peek) // without an answer there is nothing to compare
		for _, l := range append(would.Others, would.LimitStatus) {
			same := func(applied LimitStatus) bool { return applied.Policy == l.Policy }
			if l.Policy != "" && !same(v.LimitStatus) && !slices.ContainsFunc(v.Others, same) {
				slog.Warn("weir: a policy was not applied: if both paths have one route, add the checked path to the policy",
					"policy", l.Policy, "checked", checked, "matches", other)
				return
			}
		}
	})
}
