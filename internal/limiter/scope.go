package limiter

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/security/auth"
)

// errOutOfScope names no domain, so it is the same whether or not the domain exists.
var errOutOfScope = &Error{Code: PermissionDenied, Field: "domain",
	Message: "is outside the scope of the credential: use one of its domains, or ask an admin for a wider scope"}

// Confine returns the domain that a caller means, or an error if it may not use it. A caller with one domain
// may leave it out. The nil caller may use every domain.
func Confine(caller *auth.Caller, domain string) (string, *Error) {
	domain, ok := caller.Confine(domain)
	if !ok {
		return "", errOutOfScope
	}
	return domain, nil
}

// confine is Confine for each request of a batch. A foreign domain goes before any other fault of a request.
func (b *Batch) confine(caller *auth.Caller) {
	var refused string // the access log gets one entry for a run of requests
	for i := range b.Requests {
		r := &b.Requests[i]
		if r.Domain != "" && r.Domain == refused {
			r.Err = errOutOfScope
		} else if domain, ok := caller.Confine(r.Domain); ok {
			r.Domain = domain
		} else {
			r.Err, refused = errOutOfScope, r.Domain
		}
	}
}

// ownsPermit reports whether a caller may release a permit that parsePermit has accepted.
func ownsPermit(caller *auth.Caller, permit []byte, snapshot *policy.Snapshot) bool {
	return caller.Owns(func(domain string) bool {
		hash := (&issuer{snapshot: snapshot, request: &Request{Domain: domain}}).domainHash()
		return bytes.HasPrefix(permit[permitDomainAt:], hash[:permitDomainSize])
	})
}

// ownsReservation reports whether a caller may settle a reservation in which parseReservation has found charges.
func ownsReservation(caller *auth.Caller, reservation []byte) bool {
	return caller.Owns(func(domain string) bool {
		seal := protowire.AppendTag(nil, fieldSeal, protowire.BytesType)
		seal = append(append(seal, byte(len(domain)+macSize)), domain...)
		return bytes.HasSuffix(reservation[:len(reservation)-macSize], seal)
	})
}

// dropGlobal takes the buckets of domain * out of a reset, unless the caller may change that domain: other
// domains count in them too. It is an error if the reset names such a policy.
func (b *Batch) dropGlobal(caller *auth.Caller, policyName string) *Error {
	global := func(s LimitStatus) bool { return s.Policy.Domain == auth.AllDomains }
	if !caller.Limited() || !slices.ContainsFunc(b.limits, global) {
		return nil
	}
	if policyName != "" {
		caller.Confine(auth.AllDomains) // for the access log
		return errOutOfScope
	}
	for i, s := range slices.Backward(b.limits) {
		if global(s) {
			b.decision.Charges = slices.Delete(b.decision.Charges, i, i+1)
		}
	}
	b.limits = slices.DeleteFunc(b.limits, global)
	return nil
}

// ConfineSignal is [Confine] for a report. A report that would feed a signal of domain * needs the scope *, because
// it changes the limits of all domains.
func (l *Limiter) ConfineSignal(caller *auth.Caller, domain, signal string) (string, *Error) {
	domain, refused := Confine(caller, domain)
	if refused != nil || domain == "" || !caller.Limited() {
		return domain, refused
	}
	if s, ok := policy.FindSignal(l.policies().Signals(), domain, signal); ok && s.Domain == auth.AllDomains {
		caller.Confine(auth.AllDomains) // for the access log
		return "", &Error{Code: PermissionDenied, Field: "signal",
			Message: "belongs to domain *, and changes the limits of all domains: report it with a credential of the scope *"}
	}
	return domain, nil
}
