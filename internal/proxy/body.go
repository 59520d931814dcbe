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

	"github.com/dustin/go-humanize"

	"github.com/weir-io/weir/internal/api/httpverdict"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/proxy/modelapi"
)

const (
	// smallBody and apiBody are the defaults of Config.MaxBody, in bytes.
	smallBody = 64 << 10
	apiBody   = 32 << 20
	// bodyTimeout is how long a small body may take to arrive, whatever Config.StallTimeout is. A larger one gets another
	// second for each slowestUpload bytes.
	bodyTimeout   = 10 * time.Second
	slowestUpload = 256 << 10
	// manyMissing is the number of bodies in a row without an attribute that suggests a wrong setting.
	manyMissing = 5
)

// Refusals of bodies that cannot be read.
var (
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
	warn := p.warnOfRoute("a route of --read-body may miss requests, whose bodies are then not read")
	p.bodyRoutes, err = parseRoutes(p.cfg.ReadBody, warn)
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
func (p *Proxy) parseBody(x *exchange, r *http.Request) (*http.Request, httpsource.Body, *refusal) {
	w, api := x.ResponseWriter, &x.api
	var body []byte
	var bad *httpsource.BodyError
	if r.ContentLength != 0 {
		r = r.WithContext(r.Context()) // a copy, since the server looks at the body of its own request
		if p.cfg.DryRun {
			body, bad = p.peekBody(r)
		} else {
			body, bad = p.readBody(w, r)
		}
	}
	var values httpsource.Body
	if bad == nil && p.needsBody(r) {
		values, bad = httpsource.ParseBody(r, body, p.proxied)
		if bad == nil {
			p.recordFields(r, values)
		}
	}
	if bad == nil && api.needsBody() {
		body, bad = api.read(r.Header, body)
		if bad == nil {
			replaceBody(r, body)
		}
		if p.cfg.ReserveOutput > 0 {
			api.call.CapOutput(int64(p.cfg.ReserveOutput))
		}
	}
	if bad == nil {
		return r, values, nil
	}
	if p.cfg.DryRun {
		p.wouldRefuse(x, malformed, bad.Detail)
		*api = apiRequest{isMetered: api.isMetered} // without an estimate, a call costs what its response reports
		return r, nil, nil
	}
	refused := &refusal{malformed, func(w http.ResponseWriter) { writeBodyError(w, bad) }}
	if bad == noRoomForBody {
		p.log.Warn("the memory for request bodies is full: unfinished ones get 503", "bytes", bodyBudgetSize+p.largeBudget())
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
	deadline := time.Now().Add(bodyTimeout)
	setDeadline(deadline)
	if r.ProtoMajor == 2 {
		defer setDeadline(time.Time{}) // a deadline would keep a closed stream in memory
	}
	if r.ContentLength > int64(p.maxBody()) {
		return nil, p.bodyTooLarge()
	}
	held := p.bodies.reserve(p.senderOf(r), costOf(r), func() { setDeadline(time.Unix(1, 0)) })
	if held == nil {
		return nil, noRoomForBody
	}
	body, err := readGrowing(source, int(r.ContentLength), p.maxBody(), func(size int) bool {
		setDeadline(deadline.Add(time.Duration(size/slowestUpload) * time.Second)) // first, or it could undo an eviction
		return held.grow(int64(size-smallBody), p.largeBudget())
	})
	kept := held.finish(body)
	if !kept {
		return nil, noRoomForBody
	}
	r.Body = held
	netErr, isNetErr := errors.AsType[net.Error](err)
	switch {
	case len(body) > p.maxBody():
		return nil, p.bodyTooLarge()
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

// readGrowing reads a body until it ends or exceeds most bytes. length is negative if it is not known. Once more than
// smallBody has arrived, it asks mayGrow for each larger buffer, and stops if that refuses.
func readGrowing(source io.Reader, length, most int, mayGrow func(size int) bool) ([]byte, error) {
	size := min(most, smallBody)
	body, err := io.ReadAll(io.LimitReader(source, int64(size)+1))
	for err == nil && len(body) > size && size < most {
		if length > size {
			size = length
		} else {
			size = min(2*size, most)
		}
		granted := mayGrow(size)
		if !granted {
			return body, nil
		}
		body = append(make([]byte, 0, size+modelapi.Growth), body...)
		for err == nil && len(body) <= size {
			var n int
			n, err = source.Read(body[len(body) : size+1])
			body = body[:len(body)+n]
		}
	}
	if errors.Is(err, io.EOF) {
		return body, nil
	}
	return body, err
}

func (p *Proxy) maxBody() int {
	switch {
	case p.cfg.MaxBody > 0:
		return p.cfg.MaxBody
	case p.readsAPI():
		return apiBody
	}
	return smallBody
}

// largeBudget returns the bytes that all bodies together may have beyond their first smallBody.
func (p *Proxy) largeBudget() int64 {
	if p.maxBody() <= smallBody {
		return 0
	}
	return largeBodies * int64(max(p.maxBody(), apiBody))
}

func (p *Proxy) bodyTooLarge() *httpsource.BodyError {
	detail := "the body may have " + humanize.IBytes(uint64(p.maxBody())) + " at most"
	return &httpsource.BodyError{Status: http.StatusRequestEntityTooLarge, Detail: detail}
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
		"error": map[string]string{"message": bad.Detail},
	})
}
