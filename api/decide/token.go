package decide

import (
	"net/http"

	"github.com/weir-io/weir/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/security/usertoken"
)

// claims returns the claims of the client's token, which are nil unless it is valid and the query needs it. If ok is
// false, the request has been refused.
func (h *Handler) claims(w http.ResponseWriter, r *http.Request, q *question) (_ httpsource.Claims, ok bool) {
	if !q.readsToken {
		return nil, true
	}
	switch claims, fault := h.cfg.Tokens.Verify(r); {
	case fault == usertoken.Valid:
		return claims, true
	case fault == usertoken.Repeated:
		q.refuse(w, "field Authorization")
		return nil, false
	case q.requiresToken && !usertoken.IsPreflight(q.method(r), r.Header):
		usertoken.Refuse(w, fault, q.deny)
		return nil, false
	}
	return nil, true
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
