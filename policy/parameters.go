package policy

import (
	"unsafe"

	"github.com/weir-io/weir/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
)

// A strippedPath is the attribute path of the loaded request without its parameters, such as ";v=1". Some services
// ignore them and others route by them. So a policy matches the path as it was sent or stripped, and a key has the
// stripped path. An unlimited policy matches only the path as it was sent.
type strippedPath struct {
	// value is "" if the path has no parameters, or if no policy names it.
	value string
	// ends is what [httpattr.Ends] gives for the path, stripped too. It is set together with value.
	ends string
	// inUse is set while policies are compared with the stripped path.
	inUse bool
	// buffer holds the bytes of value and ends.
	buffer []byte
}

// stripPath sets sc.path for a path that has parameters.
func (sc *choiceScratch) stripPath(path string) {
	p := &sc.path
	p.buffer = urlpath.AppendWithoutParameters(p.buffer[:0], path)
	length := len(p.buffer)
	p.buffer = urlpath.AppendWithoutParameters(p.buffer, sc.endsOf(httpattr.NamePath))
	both := unsafe.String(&p.buffer[0], len(p.buffer))
	p.value, p.ends = both[:length], both[length:]
}

// excludes reports whether an entry must not match, because it is unlimited and the stripped path is in use.
func (p *strippedPath) excludes(e *entry) bool { return p.inUse && e.rank.policy.Unlimited }

// withStrippedPath calls compare while the loaded request has its stripped path.
func (sc *choiceScratch) withStrippedPath(x *index, compare func()) {
	sent, failed := sc.values[x.path], sc.failed
	sc.values[x.path], sc.path.inUse = sc.path.value, true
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
		sc.withStrippedPath(d.index, func() { fits = d.misfit(e, sc) == "" && !sc.path.excludes(e) })
	}
	return fits
}

// keyValue returns the value of a part of a key, before the steps that normalise it.
func (sc *choiceScratch) keyValue(p *keyPart) string {
	if p.isPath && sc.path.value != "" {
		return sc.path.value
	}
	return sc.values[p.attribute]
}
