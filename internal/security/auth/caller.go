package auth

import (
	"context"
	"crypto/x509"
	"slices"
)

// AllDomains in a [Scope] stands for every domain, and for the cluster as a whole.
const AllDomains = "*"

// A Scope is the domains of a caller. The zero Scope has none.
type Scope []string

// All reports whether the scope has every domain.
func (s Scope) All() bool { return slices.Contains(s, AllDomains) }

// Covers reports whether a domain is in the scope. Domain * is only in the scope that has all.
func (s Scope) Covers(domain string) bool { return s.All() || slices.Contains(s, domain) }

// A Caller is the author of a call.
type Caller struct {
	Name       string // of the principal; empty if auth is off
	Credential string // key:ID, certificate:SERIAL or oidc:SUBJECT, never a secret; empty if auth is off
	Address    string // where the call came from
	Roles      Roles
	Scope      Scope // shared with others: do not change it
	// Grants, if there are any, say which roles hold in which domains. Scope is then empty until the guard sets
	// it to the domains in which the caller may make the call.
	Grants []*Grant
	NoRole string // why a valid token has no role
	// EndsSoon is set if the key or the principal expires within a week.
	EndsSoon bool
	// Reading, if set, is told of each domain that the caller is allowed to use; "" stands for its whole scope.
	Reading func(domain string)
	// Refusing, if set, is told of each domain that is refused to the caller.
	Refusing func(c *Caller, domain string)
}

// A Grant is roles in some domains. It is immutable.
type Grant struct {
	Roles Roles
	Scope Scope // sorted
}

// ScopeOf returns the domains in which the caller has one of some roles. It assumes that it has one somewhere.
func (c *Caller) ScopeOf(roles Roles) (scope Scope) {
	if len(c.Grants) == 0 {
		return c.Scope
	}
	for _, g := range c.Grants {
		switch {
		case g.Roles&roles == 0 || scope.All():
		case scope == nil || g.Scope.All():
			scope = g.Scope
		default:
			scope = slices.Concat(scope, g.Scope)
			slices.Sort(scope)
			scope = slices.Compact(scope)
		}
	}
	return scope
}

// Limited reports whether the caller has only some domains. The nil Caller has all.
func (c *Caller) Limited() bool { return c != nil && !c.Scope.All() }

// Confine returns the domain that the caller means, and reports whether it may use it. If the domain is
// left out, a caller with one domain means that one.
func (c *Caller) Confine(domain string) (string, bool) {
	switch {
	case !c.Limited():
	case domain == "" && len(c.Scope) == 1:
		domain = c.Scope[0]
	case domain != "" && !c.Scope.Covers(domain):
		c.refuse(domain)
		return "", false
	}
	c.Read(domain)
	return domain, true
}

// Read tells the access log that the call uses a domain, or with "" all of the caller's. c may be nil.
func (c *Caller) Read(domain string) {
	if c != nil && c.Reading != nil {
		c.Reading(domain)
	}
}

// Owns reports whether something that hides its domain is the caller's. of reports whether it is of a domain.
func (c *Caller) Owns(of func(domain string) bool) bool {
	if !c.Limited() || slices.ContainsFunc(c.Scope, of) {
		return true
	}
	c.refuse("")
	return false
}

func (c *Caller) refuse(domain string) {
	if c.Refusing != nil {
		c.Refusing(c, domain)
	}
}

type callerKey struct{}

// WithCaller returns a context for a call of c.
func WithCaller(ctx context.Context, c *Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the caller of a context. It is nil for the node's own work, and for checks while auth is off.
func CallerOf(ctx context.Context) *Caller {
	c, _ := ctx.Value(callerKey{}).(*Caller)
	return c
}

// Credentials are what a caller shows. If there are both, Bearer counts.
type Credentials struct {
	Bearer      string            // an API key or an OIDC token
	Certificate *x509.Certificate // one that TLS has verified; nil = none
	// KeyHash is the [HashOfKey] of Bearer, or zero if that is not known yet.
	KeyHash Hash
	// Throttled forbids costly work, such as verifying a token that was not seen before: too many
	// logins from the caller's address have failed.
	Throttled bool
	// Session says that Bearer is the ID token of a login to the dashboard, taken from its cookie.
	Session bool
}

// A Reason says why credentials were refused. It is the label of weir_auth_failures_total.
type Reason string

// The reasons.
const (
	Missing     Reason = "missing"
	Malformed   Reason = "malformed"
	Unknown     Reason = "unknown" // no such key or principal, or a wrong secret or signature
	Expired     Reason = "expired"
	Revoked     Reason = "revoked"
	Unavailable Reason = "unavailable" // the node cannot tell yet
)

// A Failure is a refusal of credentials.
type Failure struct {
	Reason     Reason
	Message    string // for the caller: what is wrong and what to do; never holds a secret
	Credential string // as in Caller, if that much could be read
	Principal  string // set only if the credential is genuine, although it is refused
}

func (f *Failure) Error() string { return f.Message }

// An Event is a refused call, a failed login, or a read that reveals keys.
type Event struct {
	Actor, Credential, Address string // as Name, Credential and Address of Caller
	Action                     string // the call or route
	Object                     string // the domain, if one is known
	Outcome                    string // allowed, denied or unauthenticated
	Reason                     string
}
