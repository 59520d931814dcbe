package proxy

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/httpattr"
	"github.com/weir-io/weir/httpverdict"
	"github.com/weir-io/weir/internal/attribute/httpsource"
)

const (
	maxBody = 64 << 10 // bytes of a body that gives attributes
	// bodyTimeout is how long such a body may take to arrive, whatever Config.StallTimeout is.
	bodyTimeout = 10 * time.Second
	// manyMissing is the number of bodies in a row without an attribute that suggests a wrong setting.
	manyMissing = 5
)

// Refusals of bodies that cannot be read.
var (
	bodyTooLarge  = &httpsource.BodyError{Status: http.StatusRequestEntityTooLarge, Detail: "the body may have 64 KiB at most"}
	bodyTooSlow   = &httpsource.BodyError{Status: http.StatusRequestTimeout, Detail: "the body did not arrive in time"}
	bodyBroken    = &httpsource.BodyError{Status: http.StatusBadRequest, Detail: "the body broke off"}
	noRoomForBody = &httpsource.BodyError{
		Status: http.StatusServiceUnavailable, Detail: "the proxy is reading too many bodies: send the request again",
	}
)

// setBodyRoutes checks that sources in the body and their routes come together.
func (p *Proxy) setBodyRoutes() (err error) {
	switch hasSource := slices.ContainsFunc(p.proxied, httpsource.Source.InBody); {
	case hasSource && len(p.cfg.ReadBody) == 0:
		return errors.New("an attribute comes from the body: name the routes whose bodies are read, as 'POST /login'")
	case !hasSource && len(p.cfg.ReadBody) > 0:
		return errors.New("nothing uses the bodies: take an attribute from them, as account=form:username")
	}
	p.bodyRoutes, err = parseRoutes(p.cfg.ReadBody)
	p.missingFields = make([]atomic.Int64, len(p.bodyRoutes))
	return err
}

// needsBody reports whether a request gives attributes by its body. A link to a form may have the field in its query.
func (p *Proxy) needsBody(r *http.Request) bool {
	safe := r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions
	return (r.ContentLength != 0 || !safe) && p.bodyRoutes.match(r)
}

// parseBody reads the body of a request. It returns a request that has the same body to send, for which the caller
// must call [releaseBody].
func (p *Proxy) parseBody(w http.ResponseWriter, r *http.Request) (*http.Request, httpsource.Body, *refusal) {
	var body []byte
	var bad *httpsource.BodyError
	if r.ContentLength != 0 {
		r = r.WithContext(r.Context()) // a copy, since the server looks at the body of its own request
		body, bad = p.readBody(w, r)
	}
	var values httpsource.Body
	if bad == nil {
		values, bad = httpsource.ParseBody(r, body, p.proxied)
	}
	if bad == nil {
		p.recordFields(r, values)
		return r, values, nil
	}
	refused := &refusal{malformed, func(w http.ResponseWriter) { writeBodyError(w, bad) }}
	if bad == noRoomForBody {
		p.log.Warn("the memory for request bodies is full: unfinished ones get 503", "bytes", bodyBudgetSize)
		refused.outcome = undecided
		w.Header().Set("Retry-After", "1")
		// With HTTP/1, the server would wait for the rest of the body before it answers. With HTTP/2, the field makes
		// it send GOAWAY, so that the connection begins no further requests and its memory is freed.
		w.Header().Set("Connection", "close")
	}
	return r, nil, refused
}

// recordFields warns while the bodies of a route give no attribute, as when its form names the field otherwise.
func (p *Proxy) recordFields(r *http.Request, values httpsource.Body) {
	route := p.bodyRoutes.index(r)
	if len(values) > 0 {
		p.missingFields[route].Store(0)
		return
	}
	inARow := p.missingFields[route].Add(1)
	if inARow >= manyMissing {
		p.log.Warn("the bodies of a route give no attribute, so its limits do not apply: compare form: and json: with the fields that clients send",
			"route", p.bodyRoutes[route].text)
	}
}

// readBody reads the body of a request into the budget, and replaces r.Body by the [heldBody].
func (p *Proxy) readBody(w http.ResponseWriter, r *http.Request) ([]byte, *httpsource.BodyError) {
	source, control := withoutStallGuard(r.Body), http.NewResponseController(w)
	setDeadline := func(at time.Time) { _ = control.SetReadDeadline(at) } // fails only if a wrapper hides the server's writer
	setDeadline(time.Now().Add(bodyTimeout))
	if r.ProtoMajor == 2 {
		defer setDeadline(time.Time{}) // a deadline would keep a closed stream in memory
	}
	if r.ContentLength > maxBody {
		return nil, bodyTooLarge
	}
	held := p.bodies.reserve(p.senderOf(r), costOf(r), func() { setDeadline(time.Unix(1, 0)) })
	if held == nil {
		return nil, noRoomForBody
	}
	body, err := io.ReadAll(io.LimitReader(source, maxBody+1))
	kept := held.finish(body)
	if !kept {
		return nil, noRoomForBody
	}
	r.Body = held
	netErr, isNetErr := errors.AsType[net.Error](err)
	switch {
	case len(body) > maxBody:
		return nil, bodyTooLarge
	case isNetErr && netErr.Timeout():
		return nil, bodyTooSlow
	case err != nil:
		return nil, bodyBroken
	}
	if r.ProtoMajor == 1 { // after a refusal, the deadline still bounds the server's wait for the rest of the body
		setDeadline(time.Time{})
	}
	return body, nil
}

// senderOf returns the address of a request's client, or its /64 for IPv6.
func (p *Proxy) senderOf(r *http.Request) netip.Prefix {
	field := httpsource.ClientField(p.proxied)
	client := httpattr.ClientIn(httpattr.Peer(r.RemoteAddr), field, r.Header.Values(field), p.cfg.Proxies)
	return netip.PrefixFrom(client, min(client.BitLen(), 64)).Masked()
}

func writeBodyError(w http.ResponseWriter, bad *httpsource.BodyError) {
	w.Header().Set("Content-Type", httpverdict.ContentType)
	w.WriteHeader(bad.Status)
	_ = json.NewEncoder(w).Encode(map[string]any{ // an error means that the client has disconnected
		"type": "about:blank", "title": http.StatusText(bad.Status), "status": bad.Status, "detail": bad.Detail,
	})
}
