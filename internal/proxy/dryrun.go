package proxy

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/attribute/urlpath"
)

// wouldRefuse logs the first reason for which a dry run would refuse a request, and records it for the access log.
func (p *Proxy) wouldRefuse(x *exchange, why outcome, cause string) {
	if x.excused.cause != "" {
		return
	}
	x.excused = excuse{why, cause}
	p.log.Warn("the dry run serves a request that would be refused", "cause", cause)
}

// An excuse is a refusal that a dry run has left out. Its cause is empty if there was none.
type excuse struct {
	outcome outcome
	cause   string
}

// dryRunning is a checker that logs the denials that the attribute weir.dry_run has turned into those of shadow policies.
type dryRunning struct {
	client.Checker
	proxy *Proxy
}

// Check returns the verdict on one request.
func (d dryRunning) Check(ctx context.Context, r client.Request) (client.Verdict, error) {
	v, err := d.Checker.Check(ctx, r)
	x := ctx.Value(exchangeKey{}).(*exchange)
	denying := slices.IndexFunc(v.Others, func(l client.LimitStatus) bool { return l.Shadow && !l.Allowed })
	switch result := outcomeOf(&v, err); {
	case result == malformed: // [Proxy.serveRefused] has the middleware's reason
	case result == undecided && (d.proxy.cfg.NoAnswer == client.FailClosed || (err == nil && !v.Allowed)):
		d.proxy.wouldRefuse(x, undecided, "no node has decided")
	case err != nil:
	case v.Reason == client.Blocked || (v.By != "" && v.Reason == client.NoPolicy):
		d.proxy.wouldRefuse(x, denied, "it is blocked by "+v.By)
	case !v.Allowed:
		d.proxy.wouldRefuse(x, denied, "policy "+v.Policy+" denies it")
	case denying >= 0:
		d.proxy.wouldRefuse(x, denied, "policy "+v.Others[denying].Policy+" denies it")
	}
	return v, err
}

// serveRefused forwards a request that the middleware has refused in a dry run, as it does for an invalid cost, or for the
// denial by a node that does not know dry runs.
func (p *Proxy) serveRefused(x *exchange, r *http.Request) {
	if x.own.status == 0 || x.forwarded {
		return
	}
	p.wouldRefuse(x, malformed, x.own.reason())
	closes := x.Header()["Connection"] // of a proxy that is leaving its port
	clear(x.Header())
	if closes != nil {
		x.Header()["Connection"] = closes
	}
	x.own = ownAnswer{}
	p.forward.ServeHTTP(x, r)
}

// describeUnambiguous returns the attributes of an ambiguous request without those that are in doubt.
func (p *Proxy) describeUnambiguous(r *http.Request, parsed httpsource.Parsed) (attributes []client.Attribute) {
	accepts := func(own httpattr.Request, sources []httpsource.Source) bool {
		return parsed.Read(r, own, sources, p.cfg.Proxies, func(string, string) {}) == ""
	}
	own := httpattr.Request{Target: "/"}
	hasPath := !hasAmbiguousPath(r) && accepts(httpattr.Request{Target: targetOf(r)}, nil)
	if hasPath {
		own.Target = targetOf(r)
	}
	if accepts(httpattr.Request{Method: r.Method, Target: "/"}, nil) {
		own.Method = r.Method
	}
	if accepts(httpattr.Request{Host: r.Host, Target: "/"}, nil) {
		own.Host = r.Host
	}
	all := p.direct
	if p.cfg.Proxies.Contains(httpattr.Peer(r.RemoteAddr)) {
		all = p.proxied
	}
	var kept []httpsource.Source
	for i, s := range all {
		hasName := func(other httpsource.Source) bool { return other.Name == s.Name }
		if slices.IndexFunc(all, hasName) < i {
			continue
		}
		alternatives := slices.DeleteFunc(slices.Clone(all), func(other httpsource.Source) bool { return !hasName(other) })
		if with := slices.Concat(kept, alternatives); accepts(own, with) {
			kept = with
		}
	}
	_ = parsed.Read(r, own, kept, p.cfg.Proxies, func(name, value string) { // it has accepted these sources
		if hasPath || name != httpattr.NamePath {
			attributes = append(attributes, client.Attr(name, value))
		}
	})
	return attributes
}

// hasAmbiguousPath reports whether a service may route a request by a path that no route of the proxy is compared with.
func hasAmbiguousPath(r *http.Request) bool {
	_, noRoom := urlpath.Raw(targetOf(r))
	return cmp.Or(pathRefusal(r), noRoom) != "" || (r.URL.Path == "*" && r.Method != http.MethodOptions)
}
