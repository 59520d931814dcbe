package client

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weir-io/weir/httpattr"
)

// maxCompared is how many paths a middleware compares in a minute.
const maxCompared = 64

// A pathWatch warns of a policy that misses a route only because of a prefix or a final slash.
type pathWatch struct {
	mu       sync.Mutex
	compared []string  // in this minute; guarded by mu
	until    time.Time // when the minute ends; guarded by mu
}

// other returns the path as the handler may see it, if that differs from the checked one and was not compared lately.
func (p *pathWatch) other(r *http.Request, attributes []Attribute) string {
	at := slices.IndexFunc(attributes, func(a Attribute) bool { return a.Key == httpattr.NamePath })
	if at < 0 {
		return ""
	}
	checked := attributes[at].Value
	other := checked
	if strings.HasSuffix(checked, r.URL.Path) && strings.HasPrefix(r.URL.Path, "/") { // as below http.StripPrefix
		other = r.URL.Path
	}
	if other != "/" {
		other = strings.TrimSuffix(other, "/")
	}
	if other == checked {
		return ""
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); now.After(p.until) {
		p.compared, p.until = nil, now.Add(time.Minute)
	}
	if len(p.compared) == maxCompared || slices.Contains(p.compared, checked) {
		return ""
	}
	p.compared = append(p.compared, checked)
	return other
}

// comparePaths asks in the background which policies apply to a request under another path, and logs one that its
// verdict lacks.
func (c *Client) comparePaths(r Request, other string, v Verdict) {
	peek := Request{Domain: r.Domain, Attributes: slices.Clone(r.Attributes), Peek: true}
	path := &peek.Attributes[slices.IndexFunc(r.Attributes, func(a Attribute) bool { return a.Key == httpattr.NamePath })]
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
