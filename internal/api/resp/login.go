package resp

import (
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/security/auth"
)

// A login is what a connection knows of its caller while auth is on.
type login struct {
	bearer  string         // of the last AUTH that succeeded
	checked bool           // caller and refusal are those of the present pipeline
	caller  auth.Caller    // valid if refusal is nil
	refusal *limiter.Error // of the credentials
}

// callsOf returns the calls of all commands, by their names.
func callsOf(guard *access.Guard) map[string]*access.Call {
	calls := map[string]*access.Call{}
	for name := range commands {
		if call := guard.Call("RESP " + name); call != nil {
			calls[name] = call
		}
	}
	return calls
}

func (c *connection) request(bearer string) access.Request {
	return access.Request{Bearer: bearer, Certificate: c.client.Certificate(), Connection: c.client, Address: c.conn.RemoteAddr().String()}
}

// admit reports whether the caller may send a command, and answers it if not. Credentials are checked once
// for each pipeline, so a revoked key ends at the next one.
func (c *connection) admit(p *pipeline, name string) bool {
	l, call := &c.login, c.server.calls[name]
	if call == nil {
		return true
	}
	if !l.checked {
		l.caller, l.refusal = c.server.cfg.Guard.Login(c.server.ctx, "RESP "+name, c.request(l.bearer))
		l.checked = true
	}
	refusal := l.refusal
	if refusal == nil {
		refusal = call.Allow(&l.caller)
	}
	if refusal != nil {
		p.refuse("NOAUTH", refusal)
	}
	return refusal == nil
}

// confine returns the domain that a command means. If it is not the caller's, it answers the command.
func (c *connection) confine(p *pipeline, domain string) (string, bool) {
	if !c.server.cfg.Guard.On() {
		return domain, true
	}
	domain, refusal := limiter.Confine(&c.login.caller, domain)
	if refusal != nil {
		p.refuse("", refusal)
	}
	return domain, refusal == nil
}

// refuse answers with the error codes of Redis. unauthenticated is the code for bad credentials.
func (p *pipeline) refuse(unauthenticated string, e *limiter.Error) {
	code := "ERR"
	switch e.Code {
	case limiter.Unauthenticated:
		code = unauthenticated
	case limiter.PermissionDenied:
		code = "NOPERM"
	}
	p.say("-" + code + " " + oneLine.Replace(e.Error()) + "\r\n")
}

// logIn makes a key or token that of the connection. If it is bad, logIn answers the command.
func (c *connection) logIn(p *pipeline, method string, secret []byte) bool {
	bearer := string(secret)
	caller, refusal := c.server.cfg.Guard.Login(c.server.ctx, method, c.request(bearer))
	if refusal != nil {
		p.refuse("WRONGPASS", refusal)
		return false
	}
	c.login = login{bearer: bearer, checked: true, caller: caller}
	return true
}

// authenticate is AUTH [name] key. The key says who the caller is, so the name is ignored.
func authenticate(c *connection, p *pipeline, args [][]byte) {
	switch {
	case !c.server.cfg.Guard.On():
		p.fail("AUTH was sent, but no password is set: connect without one")
	case len(args) > 3:
		p.fail("wrong number of arguments for 'auth' command: give AUTH key")
	case c.logIn(p, "RESP AUTH", args[len(args)-1]):
		p.say("+OK\r\n")
	}
}
