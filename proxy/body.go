package proxy

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/weir-io/weir/httpverdict"
	"github.com/weir-io/weir/internal/attribute/httpsource"
)

const (
	maxBody = 64 << 10 // bytes of a body that gives attributes
	// bodyTimeout is how long such a body may take to arrive, unless Config.StallTimeout bounds its pauses.
	bodyTimeout = 10 * time.Second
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
	return err
}

// needsBody reports whether a request gives attributes by its body. A link to a form may have the field in its query.
func (p *Proxy) needsBody(r *http.Request) bool {
	safe := r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions
	return (r.ContentLength != 0 || !safe) && p.bodyRoutes.match(r)
}

// parseBody reads the body of a request. It returns a request that has the same body to send.
func (p *Proxy) parseBody(w http.ResponseWriter, r *http.Request) (*http.Request, httpsource.Body, *refusal) {
	body, bad := p.readBody(w, r)
	var values httpsource.Body
	if bad == nil {
		values, bad = httpsource.ParseBody(r, body, p.proxied)
	}
	if bad != nil {
		return r, nil, &refusal{malformed, func(w http.ResponseWriter) { writeBodyError(w, bad) }}
	}
	if r.ContentLength != 0 {
		r = r.WithContext(r.Context()) // a copy, since the server looks at the body of its own request
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	return r, values, nil
}

func (p *Proxy) readBody(w http.ResponseWriter, r *http.Request) ([]byte, *httpsource.BodyError) {
	if r.ContentLength == 0 {
		return nil, nil
	}
	control := http.NewResponseController(w)
	if p.cfg.StallTimeout == 0 {
		_ = control.SetReadDeadline(time.Now().Add(bodyTimeout)) // fails only if a wrapper hides the server's writer
	}
	var body []byte
	var err error
	if r.ContentLength <= maxBody {
		body, err = io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	}
	switch {
	case r.ContentLength > maxBody || len(body) > maxBody:
		return nil, &httpsource.BodyError{Status: http.StatusRequestEntityTooLarge, Detail: "the body may have 64 KiB at most"}
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, &httpsource.BodyError{Status: http.StatusRequestTimeout, Detail: "the body did not arrive in time"}
	case err != nil:
		return nil, &httpsource.BodyError{Status: http.StatusBadRequest, Detail: "the body broke off"}
	}
	_ = control.SetReadDeadline(time.Time{})
	return body, nil
}

func writeBodyError(w http.ResponseWriter, bad *httpsource.BodyError) {
	w.Header().Set("Content-Type", httpverdict.ContentType)
	w.WriteHeader(bad.Status)
	_ = json.NewEncoder(w).Encode(map[string]any{ // an error means that the client has disconnected
		"type": "about:blank", "title": http.StatusText(bad.Status), "status": bad.Status, "detail": bad.Detail,
	})
}
