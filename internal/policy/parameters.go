package policy

import (
	"cmp"
	"strings"
	"unsafe"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
)

// A strippedPath is the attribute path of the loaded request without its parameters, such as ";v=1". Some services
// ignore them and others route by them. So a policy matches the path as it was sent or stripped, and a key has the
// stripped path. For an unlimited policy, see [index.withholdsExemption].
type strippedPath struct {
	// value is "" if the path has no parameters, or if no policy names it.
	value string
	// ends is what [httpattr.Ends] gives for the path, stripped too. It is set together with value.
	ends string
	// masked is the path with a zero byte for each semicolon. It is set together with value.
	masked string
	// inUse is set while policies are compared with the stripped path.
	inUse bool
	// buffer holds the bytes of value, ends and masked.
	buffer []byte
	// request holds a copy of the attributes while [choiceScratch.strippedAccess] runs.
	request []Attribute
}

// stripPath sets sc.path for a path that has parameters.
func (sc *choiceScratch) stripPath(path string) {
	p := &sc.path
	p.buffer = urlpath.AppendWithoutParameters(p.buffer[:0], path)
	endsAt := len(p.buffer)
	p.buffer = urlpath.AppendWithoutParameters(p.buffer, sc.endsOf(httpattr.NamePath))
	maskedAt := len(p.buffer)
	for _, c := range []byte(path) {
		if c == ';' {
			c = 0
		}
		p.buffer = append(p.buffer, c)
	}
	all := unsafe.String(&p.buffer[0], len(p.buffer))
	p.value, p.ends, p.masked = all[:endsAt], all[endsAt:maskedAt], all[maskedAt:]
}

// withholdsExemption reports whether an entry that matches is unlimited, and must not apply because of the path's
// parameters. An unlimited policy must match the path both as sent and stripped. Otherwise "**.css" would exempt
// "/v1/orders;.css". The path as sent is enough if the policy names its semicolon, and so does not match the masked path.
func (x *index) withholdsExemption(e *entry, sc *choiceScratch) bool {
	p := &sc.path
	if p.value == "" || !e.rank.policy.Unlimited {
		return false
	}
	if p.inUse {
		return true
	}
	return x.dependsOnParameters(e, sc)
}

// dependsOnParameters reports whether an entry that matches does so only because a wildcard covers the path's parameters.
func (x *index) dependsOnParameters(e *entry, sc *choiceScratch) bool {
	p := &sc.path
	// The ends of a long path may lack a semicolon, so they do not show that the stripped path matches.
	ended := sc.ended
	sc.ended = false
	matchesStripped := x.fitsWithPath(e, sc, p.value)
	sc.ended = ended
	return !matchesStripped && x.fitsWithPath(e, sc, p.masked)
}

// secondWinner returns the entry that applies beside the winner of a group, or -1. matched has the group's entries that
// match, in ascending order.
//
// A service serves "/v1/orders;.css" either as "/v1/orders" or as a style sheet, and the limits of either could be the
// stricter ones. So if the winner depends on the parameters, the winner for the stripped path applies too.
func (x *index) secondWinner(matched []int32, sc *choiceScratch) int32 {
	var winner *entry
	for _, at := range matched {
		switch e := &x.entries[at]; {
		case e.shadow:
		case winner == nil && !x.dependsOnParameters(e, sc):
			return -1
		case winner == nil:
			winner = e
		case !x.fitsWithPath(e, sc, sc.path.value):
		case e.rank.policy.Unlimited, e.rank.policy.ID == winner.rank.policy.ID: // it has no buckets, or the same ones
			return -1
		default:
			return at
		}
	}
	return -1
}

// fitsWithPath reports whether an entry would match the loaded request as written if that had another path.
func (x *index) fitsWithPath(e *entry, sc *choiceScratch, path string) bool {
	whole := *e
	whole.sure = -1 // the index has compared a condition only with the path as it was sent
	sent, failed := sc.values[x.path], sc.failed
	sc.values[x.path] = path
	if e.route != nil {
		whole.sure = 0 // the route is compared in place of its condition on the folded path
	}
	var fits bool
	compare := func() { fits = whole.fits(sc) && (e.route == nil || e.route.matches(sc)) }
	compare()
	if !fits && sc.usual.differs() {
		x.withUsualCase(sc, compare)
	}
	sc.values[x.path], sc.failed = sent, failed
	return fits
}

// withStrippedPath calls compare while the loaded request has its stripped path.
func (sc *choiceScratch) withStrippedPath(x *index, compare func()) {
	sent, failed := sc.values[x.path], sc.failed
	sc.values[x.path], sc.path.inUse = sc.path.value, true
	if x.folded >= 0 {
		defer func(folded string) { sc.values[x.folded] = folded }(sc.values[x.folded])
		sc.values[x.folded] = sc.folded.stripped
	}
	compare()
	sc.values[x.path], sc.path.inUse = sent, false
	sc.failed = failed // a condition that cannot be evaluated was counted with the path as it was sent
}

// matchStrippedPath adds the entries that match the stripped path to sc.matched.
func (x *index) matchStrippedPath(sc *choiceScratch) {
	sc.withStrippedPath(x, func() { x.match(sc) })
}

// fitsStrippedPath reports, for an explanation, whether the path has parameters and an entry matches without them.
func (d *domainPolicies) fitsStrippedPath(e *entry, sc *choiceScratch) (fits bool) {
	if sc.path.value != "" {
		sc.withStrippedPath(d.index, func() { fits = d.misfit(e, sc) == "" && !d.withholdsExemption(e, sc) })
	}
	return fits
}

// strippedAccess returns what records decide for the request if its path has no parameters.
func (sc *choiceScratch) strippedAccess(s *Snapshot, d *domainPolicies) (access Access, by string) {
	p, sent := &sc.path, sc.attributes
	sc.stripPath(sc.sent(httpattr.NamePath))
	p.request = append(p.request[:0], sent...)
	for i := range p.request {
		if p.request[i].Key == httpattr.NamePath {
			p.request[i].Value = p.value
		}
	}
	sc.attributes = p.request
	access, by = sc.accessAsSent(s, d)
	sc.attributes, p.value = sent, ""
	clear(p.request) // the strings belong to the caller
	return access, by
}

// keyValue returns the value of a part of a key, before the steps that normalise it.
func (sc *choiceScratch) keyValue(p *keyPart) string {
	if p.segment != nil {
		return sc.segmentValue(p)
	}
	if !p.isPath {
		return sc.values[p.attribute]
	}
	path := cmp.Or(sc.path.value, sc.values[p.attribute])
	if p.folded {
		path = sc.folded.stripped
	}
	if p.hasTemplates || !strings.Contains(path, urlpath.KeptSlash) {
		return path
	}
	if p.folded {
		return urlpath.Fold(urlpath.WithSlashes(path))
	}
	return urlpath.WithSlashes(path)
}

// segmentValue is keyValue for a segment of the path. A request without a path matches no route, so its own value counts
// only in [Snapshot.ByName].
func (sc *choiceScratch) segmentValue(p *keyPart) string {
	if sc.values[p.attribute] == "" {
		return urlpath.Fold(sc.sent(p.segment.Attribute))
	}
	return urlpath.Segment(sc.folded.stripped, p.segment.Segment)
}
