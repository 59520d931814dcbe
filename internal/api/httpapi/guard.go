package httpapi

import (
	"context"
	"net/http"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/fastpath"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/security/auth"
)

// protected returns a handler that has a request admitted before next reads it.
func protected(call *access.Call, next http.HandlerFunc) http.HandlerFunc {
	if call == nil {
		return next
	}
	return func(w http.ResponseWriter, r *http.Request) {
		admitted, refused := admit(call, r)
		if refused != nil {
			problem.Write(w, refused)
			return
		}
		if domain := r.PathValue("domain"); domain != "" {
			if _, refused := limiter.Confine(auth.CallerOf(admitted.Context()), domain); refused != nil {
				problem.Write(w, refused)
				return
			}
		}
		next(w, admitted)
	}
}

// A lastPass is how the latest request of a connection on the fast path was admitted.
type lastPass struct {
	call        *access.Call
	credentials access.Request
	pass        access.Pass
	// ctx is the connection's context with the caller of pass.
	ctx context.Context
}

// admit returns a request with its caller in its context. It always verifies the credential. On the fast path it reuses
// the caller and the context of the request before, because to allocate them costs more than to verify a key.
func admit(call *access.Call, r *http.Request) (*http.Request, *limiter.Error) {
	ctx, credentials, kept := r.Context(), Credentials(r), fastpath.Kept(r)
	if kept == nil {
		pass, refused := call.Admit(ctx, credentials)
		if refused != nil {
			return nil, refused
		}
		return r.WithContext(pass.Context(ctx)), nil
	}
	if *kept == nil {
		*kept = new(lastPass)
	}
	last := (*kept).(*lastPass)
	before := last.pass.Caller()
	var refused *limiter.Error
	if last.call == call && last.credentials == credentials {
		refused = last.pass.Renew(ctx)
	} else {
		last.call, last.credentials = call, credentials
		last.pass, refused = call.Admit(ctx, credentials)
	}
	if refused != nil {
		*last = lastPass{}
		return nil, refused
	}
	if last.pass.Caller() != before {
		last.ctx = last.pass.Context(ctx)
	}
	*r = *r.WithContext(last.ctx) // allocates nothing
	return r, nil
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
		if usual := r.Header["Authorization"]; len(usual) > 0 { // Get would normalise the name each time
			out.Bearer = access.Bearer(usual[0])
		}
	}
	return out
}
