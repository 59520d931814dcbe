package access

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/auth"
)

// A Call admits the requests of one method.
type Call struct {
	guard    *Guard
	rule     Rule
	refusing func(c *auth.Caller, domain string) // outOfScope, bound once
}

func (g *Guard) newCall(r Rule) *Call {
	c := &Call{guard: g, rule: r}
	c.refusing = c.outOfScope
	return c
}

// A Request is what a front end knows of a request before it reads it.
type Request struct {
	Bearer      string            // the key or token; see [Bearer]
	Certificate *x509.Certificate // the verified one of the connection; nil = none
	Address     string            // of the connection's other end: IP:PORT, or anything else for a Unix socket
	Session     bool              // see [auth.Credentials]
	// InProcess is set for a call of the program that runs the node, which needs no credential.
	InProcess bool
	// Connection, unless it is nil, is told of the caller once it is admitted.
	Connection interface{ SetCaller(*auth.Caller) }

	// keyHash is set in a Pass, which hashes its key once for all renewals.
	keyHash auth.Hash
}

// Bearer returns the key or token of an authorization field. A field of another scheme is returned whole,
// and so is refused as malformed.
func Bearer(field string) string {
	if scheme, token, _ := strings.Cut(field, " "); strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token)
	}
	return field
}

// A Pass is a request that was admitted.
type Pass struct {
	call    *Call
	request Request
	caller  *auth.Caller
}

// Admit checks the credentials and rights of a request. If many logins from its address have failed, a
// refusal is delayed.
func (c *Call) Admit(ctx context.Context, r Request) (Pass, *limiter.Error) {
	p := Pass{call: c, request: r}
	p.request.keyHash = auth.HashOfKey(r.Bearer)
	refused := p.Renew(ctx)
	return p, refused
}

// Context returns ctx with the caller, for the code that serves the request.
func (p *Pass) Context(ctx context.Context) context.Context {
	if p.call.rule.Lasts {
		ctx = context.WithValue(ctx, passKey{}, *p)
	}
	return auth.WithCaller(ctx, p.caller)
}

// Caller returns the caller. It is another pointer after a Renew that found other rights.
func (p *Pass) Caller() *auth.Caller { return p.caller }

// Renew admits the request again, as a stream has to for each message.
func (p *Pass) Renew(ctx context.Context) *limiter.Error {
	c, g := p.call, p.call.guard
	caller := auth.Caller{Roles: auth.Admin, Scope: everything}
	if g.On() && !p.request.InProcess && !c.opensFor(&p.request) {
		var refused *limiter.Error
		if caller, refused = g.Login(ctx, c.rule.Method, p.request); refused != nil {
			return refused
		}
	}
	if old := p.caller; old != nil && old.Roles == caller.Roles && sameScope(old, &caller) {
		return nil
	}
	admitted := new(caller)
	admitted.Address = p.request.Address
	if refused := c.Allow(admitted); refused != nil {
		return refused
	}
	if c.rule.Reveals {
		c.logReads(ctx, admitted)
	}
	p.caller = admitted
	if p.request.Connection != nil {
		p.request.Connection.SetCaller(admitted)
	}
	return nil
}

// sameScope reports whether a caller that has logged in again has the domains that it was admitted with.
func sameScope(admitted, now *auth.Caller) bool {
	return slices.Equal(admitted.Grants, now.Grants) && (len(now.Grants) > 0 || slices.Equal(admitted.Scope, now.Scope))
}

// logReads has the access log record each domain that a call reads, once. The request has not been decoded yet, so
// its handler names them. If it names none before ctx ends, the caller's whole scope is recorded.
func (c *Call) logReads(ctx context.Context, caller *auth.Caller) {
	scope := strings.Join(caller.Scope, ",")
	if c.rule.Scope == Cluster {
		c.record(caller, scope, "allowed", "")
		return
	}
	var logged sync.Map
	stop := context.AfterFunc(ctx, func() { c.record(caller, scope, "allowed", "") })
	caller.Reading = func(domain string) {
		stop()
		domain = cmp.Or(domain, scope)
		if _, again := logged.LoadOrStore(domain, nil); !again {
			c.record(caller, domain, "allowed", "")
		}
	}
}

// everything is the scope of callers while auth is off.
var everything = auth.Scope{auth.AllDomains}

// opensFor reports whether a request may make the cluster's first admin.
func (c *Call) opensFor(r *Request) bool {
	if c.rule.Method != bootstrap || c.guard.cfg.Authenticator.Bootstrapped() {
		return false
	}
	addr, err := netip.ParseAddrPort(r.Address)
	return err == nil && addr.Addr().Unmap().IsLoopback() || r.Address == "" || r.Address == "@" // a Unix socket has no name
}

// Login returns the caller behind credentials. method is for the access log.
func (g *Guard) Login(ctx context.Context, method string, r Request) (auth.Caller, *limiter.Error) {
	credentials := auth.Credentials{Bearer: r.Bearer, KeyHash: r.keyHash, Certificate: r.Certificate, Session: r.Session}
	if r.Bearer != "" && !strings.HasPrefix(r.Bearer, "weir_") { // only tokens are costly to verify
		credentials.Throttled = g.throttle.exhausted(r.Address)
	}
	caller, failure := g.cfg.Authenticator.Authenticate(ctx, credentials)
	if failure == nil {
		caller.Address = r.Address
		if caller.EndsSoon {
			g.callers.used(method, &caller)
		}
		return caller, nil
	}
	g.callers.failed(method, r.Bearer, failure)
	if failure.Reason == auth.Unavailable {
		return auth.Caller{}, &limiter.Error{Code: limiter.Shed, Message: failure.Message}
	}
	g.failures.WithLabelValues(string(failure.Reason)).Inc()
	g.cfg.Record(auth.Event{
		Credential: failure.Credential, Address: r.Address, Action: method, Outcome: "unauthenticated", Reason: string(failure.Reason),
	})
	if failure.Reason == auth.Malformed || failure.Reason == auth.Unknown { // the others are no guesses
		g.throttle.fail(ctx, r.Address)
	}
	return auth.Caller{}, &limiter.Error{Code: limiter.Unauthenticated, Message: failure.Message}
}

// Allow checks the roles of a caller, and its scope if the call is about the cluster. Domains that are refused
// to the caller afterwards count as refusals of this call.
func (c *Call) Allow(caller *auth.Caller) *limiter.Error {
	caller.Refusing, caller.Scope = c.refusing, caller.ScopeOf(c.rule.Roles)
	var why string
	switch {
	case caller.NoRole != "":
		why = caller.NoRole
	case caller.Roles&c.rule.Roles == 0:
		why = fmt.Sprintf("the call needs the role %s", strings.Join(c.rule.Roles.Names(), " or "))
	case c.rule.Scope == Cluster && !caller.Scope.All():
		why = "the call is about the whole cluster, and needs the scope *"
	default:
		return nil
	}
	c.deny(caller, "", why)
	return &limiter.Error{Code: limiter.PermissionDenied, Message: why + ": use another credential, or ask an admin for the right"}
}

func (c *Call) outOfScope(caller *auth.Caller, domain string) {
	c.deny(caller, domain, "the domain is outside the caller's scope")
}

func (c *Call) deny(caller *auth.Caller, domain, why string) {
	c.guard.failures.WithLabelValues(string(forbidden)).Inc()
	if c.rule.Roles == checking { // people try what they may not, but a service that checks needs its verdicts
		c.guard.callers.refused(caller.Name, forbidden)
	}
	c.record(caller, domain, "denied", why)
}

func (c *Call) record(caller *auth.Caller, domain, outcome, why string) {
	c.guard.cfg.Record(auth.Event{
		Actor: caller.Name, Credential: caller.Credential, Address: caller.Address, Action: c.rule.Method,
		Object:  strings.Clone(domain[:min(len(domain), 256)]), // the domain may be a view of a request's buffer
		Outcome: outcome, Reason: why,
	})
}
