package proxy

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/base/cors"
	"github.com/weir-io/weir/internal/base/socket"
	"github.com/weir-io/weir/internal/proxy/modelapi"
)

// An exchange is one request of a client, and writes the answers to it.
type exchange struct {
	http.ResponseWriter
	request      *http.Request
	body         io.Reader // of the request, as the server has made it
	attributes   []client.Attribute
	knowsInterim bool        // false for a client of HTTP/1.0, which takes the first answer for the final one
	upload       *upload     // nil unless a body of HTTP/1 is forwarded
	visit        *visit      // nil unless requests are counted or logged
	redirect     http.Header // the fields of the service's answer, if that is a redirect
	forwarded    bool        // the request was passed to the transport
	excused      excuse
	fromService  bool // the final answer is the service's, and not the proxy's own
	succeeded    bool // the service has answered with a 2xx status
	own          ownAnswer
	policyBody   bool // own has the body of a policy's response
	api          apiRequest
	call         *modelCall      // nil unless the usage of the request is billed
	meter        *modelapi.Meter // nil unless a call of a model has succeeded
}

// exchangeKey is the key of a request's exchange in its context.
type exchangeKey struct{}

// exchangeOf returns the exchange of a request that came through [Proxy.ServeHTTP].
func exchangeOf(r *http.Request) *exchange { return r.Context().Value(exchangeKey{}).(*exchange) }

// forward lets the body of a request flow to the service while the answer flows back.
func (x *exchange) forward(r *httputil.ProxyRequest) {
	if r.Out.Body != nil && r.In.ProtoMajor == 1 {
		// By default, a server of HTTP/1 discards the rest of the body when the answer begins.
		_ = http.NewResponseController(x).EnableFullDuplex() // fails only if a wrapper hides the server's writer
		x.upload = &upload{ReadCloser: r.Out.Body}
		r.Out.Body = x.upload
	}
}

// recordAnswer records in the exchange that the service answers, and whether with a redirect.
func recordAnswer(answer *http.Response) error {
	x := exchangeOf(answer.Request)
	x.fromService, x.succeeded = true, answer.StatusCode/100 == 2
	if x.succeeded && x.api.isMetered {
		x.meterAnswer(answer)
	}
	if answer.StatusCode/100 == 3 && answer.Header.Get("Location") != "" {
		x.redirect = answer.Header
	}
	return nil
}

// WriteHeader sends the head of an interim or final answer. The proxy's own one waits for [Proxy.sendOwn].
func (x *exchange) WriteHeader(status int) {
	switch {
	case status < http.StatusOK:
		if x.knowsInterim {
			x.ResponseWriter.WriteHeader(status)
		}
	case x.fromService:
		x.sendHead(status)
	default:
		x.own.status = status
	}
}

// Write sends a part of the service's answer, or collects one of the proxy's own.
func (x *exchange) Write(p []byte) (int, error) {
	if x.own.status == 0 {
		return x.ResponseWriter.Write(p)
	}
	x.own.body = append(x.own.body, p...)
	return len(p), nil
}

// sendHead sends the head of the final answer.
func (x *exchange) sendHead(status int) {
	header := x.Header()
	if !x.fromService {
		cors.ExposeRefusal(header, x.request)
		x.discardChunks()
	}
	if x.redirect != nil { // a client without quota would wait before it follows
		header["Ratelimit"], header["Ratelimit-Policy"] = x.redirect["Ratelimit"], x.redirect["Ratelimit-Policy"]
	}
	if _, ok := header["Content-Type"]; !ok {
		header["Content-Type"] = nil // the server would guess one from the body
	}
	if status == http.StatusNotModified { // the server drops these fields under their usual spelling
		header["Content-type"], header["Content-length"] = header["Content-Type"], header["Content-Length"]
		delete(header, "Content-Type")
		delete(header, "Content-Length")
	}
	lowerS3Metadata(header)
	if x.upload != nil && !x.upload.ended.Load() {
		// The service may never read the rest of the body, which must not become the next request.
		header.Set("Connection", "close")
	}
	x.ResponseWriter.WriteHeader(status)
}

// lowerS3Metadata restores the names of S3's metadata, which the transport has capitalised. S3 sends them in lower case,
// and its clients pass that spelling on to their programs.
func lowerS3Metadata(header http.Header) {
	for name, values := range header {
		if strings.HasPrefix(name, "X-Amz-Meta-") {
			delete(header, name)
			header[strings.ToLower(name)] = values
		}
	}
}

// Hijack takes the client's connection over for an upgrade, and closes it when the request ends. After the service has
// closed its side, ReverseProxy would wait for the client without a deadline.
func (x *exchange) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := http.NewResponseController(x.ResponseWriter).Hijack()
	if err == nil {
		context.AfterFunc(x.request.Context(), func() { _ = conn.Close() })
	}
	return conn, buffered, err
}

// Unwrap lets http.ResponseController reach the server's writer.
func (x *exchange) Unwrap() http.ResponseWriter { return x.ResponseWriter }

// newTransport returns the transport to the service.
func (p *Proxy) newTransport() http.RoundTripper {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.Proxy = nil               // the service is named, whatever the environment says
	transport.DisableCompression = true // answers pass as they are
	transport.MaxIdleConnsPerHost = 256
	// This bound evicts the oldest connection, which may still hold a response without a body. That request would fail.
	transport.MaxIdleConns = 0
	transport.DialContext = socket.Dialer(transport.DialContext)
	if p.cfg.RootCAs != nil {
		transport.TLSClientConfig = &tls.Config{RootCAs: p.cfg.RootCAs}
	}
	if !p.servesGRPC() || p.cfg.Upstream.Scheme == "https" {
		return &reuseGuard{next: transport}
	}
	h2c := transport.Clone()
	h2c.Protocols = new(http.Protocols)
	h2c.Protocols.SetUnencryptedHTTP2(true)
	if p.cfg.Upstream.Scheme == "h2c" {
		return h2c
	}
	return byProtocol{grpc: h2c, other: &reuseGuard{next: transport}}
}

// byProtocol sends only gRPC calls in HTTP/2. A service such as etcd serves other requests on that port only in HTTP/1.
type byProtocol struct{ grpc, other http.RoundTripper }

func (t byProtocol) RoundTrip(r *http.Request) (*http.Response, error) {
	if hasGRPCType(r) {
		return t.grpc.RoundTrip(r)
	}
	return t.other.RoundTrip(r)
}

// rewrite makes the request to the service.
func (p *Proxy) rewrite(r *httputil.ProxyRequest) {
	x := exchangeOf(r.In)
	x.forwarded = true
	x.forward(r)
	if x.api.isMetered {
		r.Out = x.beginCall(r.Out)
		r.Out.Header.Del("Accept-Encoding") // the usage must be readable
	}
	r.Out.URL.RawQuery = r.In.URL.RawQuery // ReverseProxy has dropped what it cannot parse
	r.SetURL(p.cfg.Upstream)
	switch sent := r.In.URL; {
	case sent.Path == "*":
		r.Out.URL.Opaque = "*"
	case sent.RawPath != "":
		setPath(r.Out.URL, strings.TrimSuffix(p.cfg.Upstream.EscapedPath(), "/")+sent.RawPath)
	}
	if r.Out.URL.Scheme == "h2c" {
		r.Out.URL.Scheme = "http"
	}
	if !p.cfg.UpstreamHost {
		r.Out.Host = r.In.Host
	}
	if r.Out.Body == nil && r.In.Header.Get("Content-Length") != "" {
		r.Out.Body, r.Out.TransferEncoding = http.NoBody, []string{"identity"} // the transport sends the length 0 then
	}
	r.Out.Trailer = r.In.Trailer // the server fills it in at the end of the body
	if strings.Contains(strings.ToLower(r.Out.Header.Get("Upgrade")), "h2c") {
		// The requests of a connection that has switched to HTTP/2 would reach the service uncounted.
		r.Out.Header.Del("Upgrade")
		r.Out.Header.Del("Connection")
	}
	p.setForwarded(r)
}

// setPath makes u be sent with a path as raw spells it. Package url would escape a path with a
// character such as "|" anew, and so turn its "%2F" into "/".
func setPath(u *url.URL, raw string) {
	if decoded, err := url.PathUnescape(raw); err != nil || decoded != u.Path {
		return // a handler before the proxy has changed the path
	}
	if !strings.HasPrefix(raw, "//") {
		u.Opaque = raw
		return
	}
	// An Opaque that begins with two slashes is sent as a host. The segments are escaped one by one.
	segments := strings.Split(raw, "/")
	for i, segment := range segments {
		decoded, _ := url.PathUnescape(segment) // raw has no malformed escape
		if u := (url.URL{Path: decoded, RawPath: segment}); u.EscapedPath() != segment {
			segments[i] = url.PathEscape(decoded)
		}
	}
	u.RawPath = strings.Join(segments, "/")
}

// isForwarding reports whether a field is one in which proxies describe their client's request.
// gunicorn accepts SCRIPT_NAME from a proxy, and removes its value from the front of the path.
func (p *Proxy) isForwarding(name string) bool {
	return strings.HasPrefix(name, "X-Forwarded-") || name == "Forwarded" || name == "X-Real-Ip" || name == "Script_name" ||
		slices.ContainsFunc(p.proxied, func(s httpsource.Source) bool {
			return s.Replaces() && strings.EqualFold(s.Header, name)
		})
}

// setForwarded passes the forwarding fields of a trusted proxy on, and drops those of other peers.
// It sets X-Forwarded-For, and X-Forwarded-Host and -Proto if they are missing.
func (p *Proxy) setForwarded(r *httputil.ProxyRequest) {
	peer := httpattr.Peer(r.In.RemoteAddr)
	trusted := p.cfg.Proxies.Contains(peer)
	for name := range r.Out.Header {
		// A trusted proxy passes a name such as X_Forwarded_For on as its client wrote it.
		read := http.CanonicalHeaderKey(httpsource.Hyphenated(name))
		isAlias := read != name && p.isForwarding(read)
		if isAlias || (!trusted && p.isForwarding(name)) {
			delete(r.Out.Header, name)
		}
	}
	r.SetXForwarded()
	if r.In.Host == "" {
		r.Out.Header.Del("X-Forwarded-Host")
	}
	if !trusted {
		return
	}
	for _, name := range []string{"Forwarded", "X-Forwarded-Host", "X-Forwarded-Proto"} { // ReverseProxy has dropped them
		if r.In.Header.Get(name) != "" {
			r.Out.Header[name] = r.In.Header[name]
		}
	}
	list := r.In.Header.Values(httpsource.ForwardedFor)
	if len(list) > 0 && !strings.EqualFold(httpsource.ClientField(p.proxied), httpsource.ForwardedFor) {
		r.Out.Header.Set(httpsource.ForwardedFor, strings.Join(list, ", ")+", "+peer.String())
		return
	}
	// The list begins at the client, since the client may have written all that stands before.
	if hops := p.hopsFromClient(list); hops != "" {
		r.Out.Header.Set(httpsource.ForwardedFor, hops+", "+peer.String())
	}
}

// hopsFromClient returns the entries of X-Forwarded-For that trusted proxies wrote: those from the last one on
// that is not a trusted proxy. That one may be no address, as "unknown".
func (p *Proxy) hopsFromClient(forwardedFor []string) string {
	var hops []string
	for _, item := range slices.Backward(strings.Split(strings.Join(forwardedFor, ","), ",")) {
		if item = strings.Trim(item, " \t"); item == "" {
			continue
		}
		addr, ok := httpattr.ParseAddr(item)
		if ok {
			item = addr.String()
		}
		if hops = append(hops, item); !ok || !p.cfg.Proxies.Contains(addr) {
			break
		}
	}
	slices.Reverse(hops)
	return strings.Join(hops, ", ")
}
