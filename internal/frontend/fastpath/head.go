package fastpath

import (
	"bufio"
	"bytes"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"
	"golang.org/x/net/http/httpguts"
)

// lines finds the end of a head while it arrives, and what parsers are known to disagree on: lines that end without a
// carriage return, and folded lines.
type lines struct {
	routes []string
	// end is the offset behind the last whole line that was scanned.
	end int
	// unusual is true if the request is not plain.
	unusual bool
}

// scan looks at the lines of b that are new, and reports whether b begins with a whole head that may be plain.
func (l *lines) scan(b []byte) bool {
	for {
		n := bytes.IndexByte(b[l.end:], '\n') + 1
		if n == 0 {
			return false
		}
		line, crlf := bytes.CutSuffix(b[l.end:l.end+n], []byte("\r\n"))
		folded := b[l.end] == ' ' || b[l.end] == '\t'
		l.unusual = !crlf || folded || l.end == 0 && !l.routed(line)
		if l.unusual {
			return false
		}
		l.end += n
		if len(line) == 0 {
			return true
		}
	}
}

// routed reports whether a request line is of HTTP/1.1, and spells one of the routes exactly.
func (l *lines) routed(line []byte) bool {
	line, version := bytes.CutSuffix(line, []byte(" HTTP/1.1"))
	route, _, _ := bytes.Cut(line, []byte("?"))
	return version && slices.ContainsFunc(l.routes, func(r string) bool { return r == string(route) })
}

// A head turns the heads of one connection into requests. A client's requests are much alike, so it keeps the strings
// of the last one for use in the next.
type head struct {
	// request is the last one that was parsed, without its context and its body.
	request http.Request
	// text is the head of request.
	text []byte
	// names and values are those of the fields, in their order.
	names, values []string

	parser fasthttp.RequestHeader
	// source and buffered pass a copy of a head to parser, which changes the bytes that it reads.
	source   bytes.Reader
	buffered *bufio.Reader
}

// maxFields is the most fields of a plain request.
const maxFields = 64

func newHead(remoteAddr string) head {
	return head{buffered: bufio.NewReaderSize(nil, 512), request: http.Request{
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: http.Header{}, Body: http.NoBody, RemoteAddr: remoteAddr,
	}}
}

// parse sets h.request to what net/http would make of a head that has passed [lines.scan], and reports whether the head
// is plain. It is not called again after one that is not.
func (h *head) parse(b []byte) bool {
	if bytes.Equal(b, h.text) {
		return true
	}
	h.text = append(h.text[:0], b...)
	if h.buffered.Size() < len(b) {
		h.buffered = bufio.NewReaderSize(nil, min(2*len(b), maxRequest))
	}
	h.source.Reset(b)
	h.buffered.Reset(&h.source)
	if h.parser.Read(h.buffered) != nil || h.buffered.Buffered() > 0 || !h.parser.IsHTTP11() {
		return false
	}
	r := &h.request
	r.Method, r.ContentLength = reuse(r.Method, h.parser.Method()), int64(max(h.parser.ContentLength(), 0))
	if target := h.parser.RequestURI(); r.RequestURI != string(target) {
		var err error
		r.RequestURI = string(target)
		if r.URL, err = url.ParseRequestURI(r.RequestURI); err != nil {
			return false
		}
	}
	return h.parseFields()
}

// parseFields sets the host and the header of h.request, and reports whether all fields are plain.
func (h *head) parseFields() bool {
	r, i := &h.request, 0
	clear(r.Header)
	for rawName, rawValue := range h.parser.AllInOrder() {
		if i == len(h.names) {
			h.names, h.values = append(h.names, ""), append(h.values, "")
		}
		name, value := reuse(h.names[i], rawName), reuse(h.values[i], rawValue)
		if i == maxFields || !plainField(name, value) {
			return false
		}
		h.names[i], h.values[i] = name, value
		if name == "Host" {
			r.Host = value
		} else if earlier := r.Header[name]; earlier != nil {
			r.Header[name] = append(earlier, value)
		} else {
			r.Header[name] = h.values[i : i+1 : i+1]
		}
		i++
	}
	clear(h.names[i:])
	clear(h.values[i:])
	if r.Header.Get("Pragma") == "no-cache" && r.Header["Cache-Control"] == nil { // as net/http does
		r.Header.Set("Cache-Control", "no-cache")
	}
	return true
}

// plainField reports whether a field is valid, and leaves the framing and the connection as they usually are. The parser
// has checked the bytes of the value, and that neither Host nor Content-Length is there twice.
func plainField(name, value string) bool {
	switch name {
	case "Transfer-Encoding", "Trailer", "Expect", "Upgrade":
		return false
	case "Connection":
		return strings.EqualFold(value, "keep-alive")
	case "Host":
		return httpguts.ValidHostHeader(value)
	}
	return httpguts.ValidHeaderFieldName(name)
}

// reuse returns b as a string, which is old if that is equal.
func reuse(old string, b []byte) string {
	if old == string(b) {
		return old
	}
	return string(b)
}
