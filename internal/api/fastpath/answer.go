package fastpath

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/textproto"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"
)

// maxUnchunked is the size in bytes up to which a body is sent with its length, as net/http does. A larger one is sent
// in chunks while it is written, so it is never copied as a whole.
const maxUnchunked = 2 << 10

// writers have room for the answer to a small batch, which then takes one system call. Waiting connections hold none.
var writers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, 32<<10) }}

// An answer is the [http.ResponseWriter] of a connection's requests.
type answer struct {
	conn io.Writer
	// out is one of writers between WriteHeader and send. It keeps the first error of a write, and returns it from all later ones.
	out      *bufio.Writer
	header   http.Header
	stopping *atomic.Bool

	// bodiless is true for an answer to HEAD.
	bodiless bool
	// begun is true once the status and the handler's fields are written.
	begun bool
	// chunked is true once the body has outgrown held.
	chunked bool
	// last is true if the connection is closed after the answer.
	last bool
	// held is the body while its length may still be sent before it.
	held []byte

	// date is the value of the field Date during the second dated.
	date  []byte
	dated int64
}

// begin prepares for the answer to a request.
func (a *answer) begin(method string) {
	clear(a.header)
	a.bodiless, a.begun, a.chunked, a.held = method == http.MethodHead, false, false, a.held[:0]
}

// Header returns the fields that WriteHeader sends.
func (a *answer) Header() http.Header { return a.header }

// WriteHeader writes the status and the handler's fields, unless they have been written.
func (a *answer) WriteHeader(status int) {
	if a.begun {
		return
	}
	a.begun = true
	a.out = writers.Get().(*bufio.Writer)
	a.out.Reset(a.conn)
	text := http.StatusText(status)
	if text == "" {
		text = fmt.Sprintf("status code %d", status)
	}
	b := strconv.AppendInt(append(a.out.AvailableBuffer(), "HTTP/1.1 "...), int64(status), 10)
	_, _ = a.out.Write(append(append(append(b, ' '), text...), "\r\n"...))
	if fields, plain := appendFields(a.out.AvailableBuffer(), a.header); plain {
		_, _ = a.out.Write(fields)
	} else {
		_ = a.header.Write(a.out)
	}
}

// appendFields appends what [http.Header.Write] writes, at less cost. It reports false if that would drop or clean a field.
func appendFields(b []byte, header http.Header) (fields []byte, plain bool) {
	names := make([]string, 0, 8)
	for name := range header {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		for _, value := range header[name] {
			hasLineEnd := strings.IndexByte(value, '\n') >= 0 || strings.IndexByte(value, '\r') >= 0
			if hasLineEnd || !httpguts.ValidHeaderFieldName(name) {
				return nil, false
			}
			b = append(append(append(append(b, name...), ": "...), textproto.TrimString(value)...), "\r\n"...)
		}
	}
	return b, true
}

// Write adds to the body.
func (a *answer) Write(p []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	if !a.chunked && len(a.held)+len(p) <= maxUnchunked {
		a.held = append(a.held, p...)
		return len(p), nil
	}
	if !a.chunked {
		a.chunked = true
		a.endHead()
		_ = a.writeChunk(a.held)
	}
	if err := a.writeChunk(p); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (a *answer) writeChunk(p []byte) error {
	if a.bodiless || len(p) == 0 {
		return nil
	}
	_, _ = fmt.Fprintf(a.out, "%x\r\n", len(p))
	_, _ = a.out.Write(p)
	_, err := a.out.WriteString("\r\n")
	return err
}

// endHead writes the fields of the server, and the empty line.
func (a *answer) endHead() {
	if now := time.Now(); now.Unix() != a.dated {
		a.date, a.dated = now.UTC().AppendFormat(a.date[:0], http.TimeFormat), now.Unix()
	}
	b := append(append(a.out.AvailableBuffer(), "Date: "...), a.date...)
	if hasLength := !a.chunked && (!a.bodiless || len(a.held) > 0); hasLength {
		b = strconv.AppendInt(append(b, "\r\nContent-Length: "...), int64(len(a.held)), 10)
	}
	if a.last || a.stopping.Load() {
		b = append(b, "\r\nConnection: close"...)
	}
	if a.chunked && !a.bodiless {
		b = append(b, "\r\nTransfer-Encoding: chunked"...)
	}
	_, _ = a.out.Write(append(b, "\r\n\r\n"...))
}

// finish writes the end of the answer.
func (a *answer) finish() {
	a.WriteHeader(http.StatusOK)
	if !a.chunked {
		a.endHead()
	}
	switch {
	case a.bodiless:
	case a.chunked:
		_, _ = a.out.WriteString("0\r\n\r\n")
	default:
		_, _ = a.out.Write(a.held)
	}
}

// send sends the rest of a finished answer.
func (a *answer) send() error {
	defer writers.Put(a.out)
	return a.out.Flush()
}
