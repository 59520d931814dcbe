package fastpath

import (
	"bytes"
	"net/http"
	"net/textproto"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// version ends the request line of a plain request.
const version = " HTTP/1.1"

var crlf = []byte("\r\n")

// lines finds the end of a head while it arrives, and what parsers are known to disagree on: lines that end without a
// carriage return, and folded lines.
type lines struct {
	routes []string
	// end is the offset behind the last whole line that was scanned.
	end int
	// unusual says why the request is not plain. It is empty while the request may be.
	unusual Reason
}

// scan looks at the lines of b that are new, and reports whether b begins with a whole head that may be plain.
func (l *lines) scan(b []byte) bool {
	for {
		n := bytes.IndexByte(b[l.end:], '\n') + 1
		if n == 0 {
			return false
		}
		line, hasCRLF := bytes.CutSuffix(b[l.end:l.end+n], crlf)
		folded := b[l.end] == ' ' || b[l.end] == '\t'
		if !hasCRLF || folded {
			l.unusual = Header
		} else if l.end == 0 {
			l.unusual = l.unrouted(line)
		}
		if l.unusual != "" {
			return false
		}
		l.end += n
		if len(line) == 0 {
			return true
		}
	}
}

// unrouted returns "" if a request line is of HTTP/1.1 and spells one of the routes exactly, and otherwise the reason.
func (l *lines) unrouted(line []byte) Reason {
	line, hasVersion := bytes.CutSuffix(line, []byte(version))
	route, _, _ := bytes.Cut(line, []byte("?"))
	switch {
	case !hasVersion:
		return Version
	case !slices.ContainsFunc(l.routes, func(r string) bool { return r == string(route) }):
		return Route
	}
	return ""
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
}

// maxFields is the most fields of a plain request.
const maxFields = 64

func newHead(remoteAddr string) head {
	return head{request: http.Request{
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
	line, fields, _ := bytes.Cut(b[:len(b)-len(crlf)], crlf)
	return h.parseRequestLine(line) && h.parseFields(fields) && h.fillRequest()
}

// parseRequestLine sets the method and the target of h.request, and reports whether the target is valid.
func (h *head) parseRequestLine(line []byte) bool {
	r := &h.request
	method, target, _ := bytes.Cut(line[:len(line)-len(version)], []byte(" "))
	if r.Method != string(method) {
		r.Method = string(method)
	}
	if r.RequestURI == string(target) {
		return true
	}
	var err error
	r.RequestURI = string(target)
	r.URL, err = url.ParseRequestURI(r.RequestURI)
	return err == nil && !strings.Contains(r.RequestURI, " ")
}

// parseFields sets h.names and h.values from the lines of a head's fields, and reports whether each field is plain.
func (h *head) parseFields(fields []byte) bool {
	i := 0
	for line := range bytes.Lines(fields) {
		name, value, hasColon := bytes.Cut(line[:len(line)-len(crlf)], []byte(":"))
		if !hasColon || len(name) == 0 || i == maxFields {
			return false
		}
		if i == len(h.names) {
			h.names, h.values = append(h.names, ""), append(h.values, "")
		}
		if !h.setField(i, name, bytes.Trim(value, " \t")) {
			return false
		}
		i++
	}
	clear(h.names[i:])
	clear(h.values[i:])
	h.names, h.values = h.names[:i], h.values[:i]
	return true
}

// setField sets the i-th field, and reports whether it is plain. A field that equals that of the last request was plain then.
func (h *head) setField(i int, name, value []byte) bool {
	// The old name is ASCII, so with the same length the comparison folds only ASCII letters.
	sameName := len(name) == len(h.names[i]) && (string(name) == h.names[i] || bytes.EqualFold(name, []byte(h.names[i])))
	if sameName && string(value) == h.values[i] {
		return true
	}
	if !sameName {
		h.names[i] = textproto.CanonicalMIMEHeaderKey(string(name))
	}
	h.values[i] = string(value)
	return plainField(h.names[i], h.values[i])
}

// fillRequest sets what h.request takes from its fields. It reports whether there is one host, and at most one
// field that says where the body ends.
func (h *head) fillRequest() bool {
	r := &h.request
	clear(r.Header)
	r.ContentLength, r.TransferEncoding, r.Close = 0, nil, false
	hosts, framings, hasPragma := 0, 0, false
	for i, name := range h.names {
		value := h.values[i : i+1 : i+1]
		switch name {
		case "Host":
			r.Host = value[0]
			hosts++
			continue
		case "Content-Length":
			length, err := strconv.ParseUint(value[0], 10, 63)
			if err != nil {
				return false
			}
			r.ContentLength = int64(length)
			framings++
		case "Transfer-Encoding":
			r.ContentLength, r.TransferEncoding = -1, value
			framings++
			continue
		case "Connection":
			r.Close = r.Close || httpguts.HeaderValuesContainsToken(value, "close")
		case "Pragma":
			hasPragma = true
		}
		if earlier := r.Header[name]; earlier != nil {
			value = append(earlier, value[0])
		}
		r.Header[name] = value
	}
	if hasPragma && r.Header.Get("Pragma") == "no-cache" && r.Header["Cache-Control"] == nil { // as net/http does
		r.Header.Set("Cache-Control", "no-cache")
	}
	return hosts == 1 && framings <= 1
}

// usualOptions are those that the field Connection of a plain request may have.
var usualOptions = []string{"keep-alive", "close", "upgrade", "http2-settings", "te"}

// plainField reports whether a field is valid, and leaves the framing and the protocol as they usually are.
func plainField(name, value string) bool {
	switch name {
	case "Trailer", "Expect":
		return false
	case "Transfer-Encoding":
		return value == "chunked"
	case "Upgrade": // Java's client and curl offer HTTP/2 like this. A server may ignore that, and net/http does.
		return value == "h2c"
	case "Connection":
		for option := range strings.SplitSeq(value, ",") {
			isOption := func(usual string) bool { return strings.EqualFold(strings.Trim(option, " "), usual) }
			if !slices.ContainsFunc(usualOptions, isOption) {
				return false
			}
		}
	case "Host":
		return httpguts.ValidHostHeader(value)
	}
	return httpguts.ValidHeaderFieldName(name) && httpguts.ValidHeaderFieldValue(value)
}
