package httpapi

import (
	"net/http"

	"github.com/weir-io/weir/api/admission"
	"github.com/weir-io/weir/api/problem"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/limiter"
)

// protected returns a handler that has a request admitted before next reads it.
func protected(call *access.Call, next http.HandlerFunc) http.HandlerFunc {
	if call == nil {
		return next
	}
	return func(w http.ResponseWriter, r *http.Request) {
		pass, refused := call.Admit(r.Context(), Credentials(r))
		if refused != nil {
			problem.Write(w, refused)
			return
		}
		if domain := r.PathValue("domain"); domain != "" {
			if _, refused := limiter.Confine(pass.Caller(), domain); refused != nil {
				problem.Write(w, refused)
				return
			}
		}
		next(w, r.WithContext(pass.Context(r.Context())))
	}
}

// keyField has the key of a caller whose field Authorization belongs to somebody else, as that of a proxy does.
const keyField = "Weir-Authorization"

// Credentials returns the credentials and the address of a request.
func Credentials(r *http.Request) access.Request {
	client := admission.OfHTTP(r)
	out := access.Request{Certificate: client.Certificate(), Connection: client, Address: r.RemoteAddr}
	fields := r.Header[keyField]
	switch {
	case out.Certificate != nil && r.URL.Path == decidePath:
		// A proxy passes on its client's fields. A wrong key among them would fail the question, and the request would pass.
	case len(fields) > 0:
		out.Bearer = access.Bearer(fields[len(fields)-1]) // a proxy adds its own behind its client's
	default:
		out.Bearer = access.Bearer(r.Header.Get("Authorization"))
	}
	return out
}
