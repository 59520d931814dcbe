package proxy

import (
	"net/http"

	"github.com/weir-io/weir/internal/api/httpverdict"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/attribute/urlpath"
)

// A refusal answers a request before any limit is asked.
type refusal struct {
	outcome outcome
	write   func(http.ResponseWriter)
}

// openParsers checks the settings of bodies and tokens.
func (p *Proxy) openParsers() error {
	if err := p.setBodyRoutes(); err != nil {
		return &httpsource.SettingError{Flags: "--read-body", Err: err}
	}
	if err := p.openTokens(); err != nil {
		return &httpsource.SettingError{Flags: "--jwt-* or --require-token", Err: err}
	}
	return nil
}

// parse verifies the token of a request and reads its body, as far as attributes or routes need them. It returns the
// request to go on with.
func (p *Proxy) parse(x *exchange, r *http.Request) (_ *http.Request, parsed httpsource.Parsed, refused *refusal) {
	parsed.Claims, refused = p.tokens.claims(r)
	if p.cfg.DryRun && refused != nil && !p.tokens.requires(r) {
		p.wouldRefuse(x, refused.outcome, string(httpsource.RepeatedToken))
		refused = nil
	}
	if refused != nil && refused.outcome == malformed {
		p.logRefusal(httpsource.RepeatedToken)
	}
	if refused == nil && (p.needsBody(r) || x.api.needsBody()) {
		r, parsed.Body, refused = p.parseBody(x, r)
	}
	return r, parsed, refused
}

// send writes the answer, and records it in the request's visit, which may be nil.
func (f *refusal) send(w http.ResponseWriter, v *visit) {
	f.write(w)
	if v != nil {
		v.outcome = f.outcome
	}
}

// logRefusal logs why a request is refused.
func (p *Proxy) logRefusal(cause urlpath.Cause) {
	p.log.Warn("a request was refused", "cause", string(cause))
}

// writeMalformed responds to a request that is refused for a cause.
func writeMalformed(w http.ResponseWriter, cause urlpath.Cause) {
	w.Header().Set("Content-Type", httpverdict.ContentType)
	w.WriteHeader(httpverdict.StatusMalformed)
	_, _ = w.Write(httpverdict.Refusal(httpverdict.StatusMalformed, string(cause))) // the client may have disconnected
}
