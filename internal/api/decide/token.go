package decide

import (
	"net/http"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/cors"
	"github.com/weir-io/weir/internal/security/usertoken"
)

// claims returns the claims of the client's token, which are nil unless it is valid and the query needs it. If ok is
// false, the request has been refused.
func (h *Handler) claims(w http.ResponseWriter, r *http.Request, q *question) (_ httpsource.Claims, ok bool) {
	if !q.readsToken {
		return nil, true
	}
	claims, fault := h.cfg.Tokens.Verify(r)
	h.noteToken(r, fault)
	switch {
	case fault == usertoken.Valid:
		return claims, true
	case fault == usertoken.Repeated:
		h.refuse(w, r, q, httpsource.RepeatedToken)
		return nil, false
	case q.requiresToken && !usertoken.IsPreflight(q.method(r), r.Header, false): // the body is not the client's
		cors.ExposeRefusal(w.Header(), r)
		usertoken.Refuse(w, fault, q.deny)
		return nil, false
	}
	return nil, true
}

// noteToken warns while no token is valid, as after the secret was changed only at the issuer.
func (h *Handler) noteToken(r *http.Request, fault usertoken.Fault) {
	allInvalid := h.invalidTokens.Add(fault)
	if allInvalid {
		h.log.Warn("the tokens of users at /v1/decide are all invalid: compare the jwt settings with the issuer's",
			"reason", fault.String(), "from", httpattr.Peer(r.RemoteAddr).String(), condition.Repeats)
	}
}

// method returns the method of the client's request.
func (q *question) method(r *http.Request) string {
	for _, s := range q.sources {
		if s.Name == httpattr.NameMethod {
			return r.Header.Get(s.Header)
		}
	}
	return first(r.Header["X-Forwarded-Method"])
}
