package fastpath

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var routes = []string{"POST /a", "GET /a", "HEAD /a"}

const (
	get  = "GET /a HTTP/1.1\r\nHost: x\r\n"
	post = "POST /a HTTP/1.1\r\nHost: x\r\n"
	next = get + "\r\n"

	chunked = post + "Transfer-Encoding: chunked\r\n\r\n"

	unread = "POST /a?unread HTTP/1.1\r\nHost: x\r\nContent-Length: 20000\r\n\r\n"
)

type connKey struct{}

func standard(h http.HandlerFunc) *http.Server {
	return &http.Server{
		Handler: h, ErrorLog: log.New(io.Discard, "", 0),
		ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 15 * time.Second, WriteTimeout: 30 * time.Second, IdleTimeout: time.Minute,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, fmt.Sprintf("%T", c))
		},
	}
}

func onFastPath(r *http.Request) bool { return r.Context().Value(http.ServerContextKey) == nil }

// echo answers with all that a handler can see of a request. The query can ask for a status, or for a body of some size.
func echo(w http.ResponseWriter, r *http.Request) {
	if r.URL.RawQuery == "unread" {
		r = r.Clone(r.Context())
		r.Body = http.NoBody
	}
	body, err := io.ReadAll(r.Body)
	w.Header().Set("Content-Type", "text/plain")
	w.Header().Set("Cut", " a\r\nb ")
	query := r.URL.Query()
	if status, _ := strconv.Atoi(query.Get("status")); status >= 400 && status <= 599 {
		w.WriteHeader(status)
		w.Header().Set("Too", "late")
	}
	if size, err := strconv.ParseUint(query.Get("size"), 10, 13); err == nil {
		_, _ = w.Write(bytes.Repeat([]byte("x"), int(size)))
		return
	}
	if query.Has("panic") {
		panic("asked for")
	}
	target := *r.URL
	target.User = nil // it would be printed as an address
	_, _ = w.Write(fmt.Appendf(nil, "%s %q %#v %q %s %q %q %d %q %t %q %t %s %v %v", r.Method, r.RequestURI, target, r.URL.User,
		r.Proto, r.Host, r.Header, r.ContentLength, r.TransferEncoding, r.Close, body, err == nil,
		r.RemoteAddr, r.Context().Value(http.LocalAddrContextKey), r.Context().Value(connKey{})))
}

// A script is a connection whose client sends some bytes, a few at a time, and then closes its half.
type script struct {
	net.Conn
	sent  io.Reader
	piece int
	got   bytes.Buffer
}

func (s *script) Read(p []byte) (int, error)  { return s.sent.Read(p[:min(len(p), s.piece)]) }
func (s *script) Write(p []byte) (int, error) { return s.got.Write(p) }

// pipes is a listener of connections in memory.
type pipes struct{ handover }

func listen() *pipes {
	return &pipes{handover{conns: make(chan net.Conn), closed: make(chan struct{})}}
}

func (p *pipes) Addr() net.Addr { return &net.UnixAddr{} }

func (p *pipes) Close() error {
	p.closing.Do(func() { close(p.closed) })
	return nil
}

func (p *pipes) dial() net.Conn {
	client, server := net.Pipe()
	p.give(pipeEnd{server})
	return client
}

// A pipeEnd lets its client see the end of the answers as soon as the server has closed its sending half, as with TCP.
type pipeEnd struct{ net.Conn }

func (p pipeEnd) CloseWrite() error { return p.Close() }

type server interface {
	Serve(net.Listener) error
	Shutdown(context.Context) error
	Close() error
}

var date = regexp.MustCompile(`\r\nDate: \w{3}, \d\d \w{3} \d{4} [\d:]{8} GMT`)

// play returns all that a server answers to sent. It runs in virtual time.
func play(s server, sent string, piece int) string {
	l := listen()
	go func() { _ = s.Serve(l) }()
	_, pipe := net.Pipe()
	c := &script{Conn: pipe, sent: strings.NewReader(sent), piece: piece}
	l.give(c)
	time.Sleep(time.Hour)
	synctest.Wait()
	_ = s.Close()
	return date.ReplaceAllString(c.got.String(), "\r\nDate: today")
}

// streams are what clients send, each with the number of its requests that the fast path answers.
var streams = map[string]int{
	next + next + next:                          3,
	post + "Content-Length: 2\r\n\r\nab" + next: 2,
	post + "content-length:002 \r\nconnection: Keep-Alive\r\n\r\nab" + next: 2,
	post + "Content-Length: 2\r\n\r\nab\r\n" + next:                         2,
	post + "Content-Length: 2\r\n\r\nab\r\n\r\n\r\n" + next:                 1,
	post + "\r\n" + next:                             2,
	get + "Content-Length: 28\r\n\r\n" + next + next: 2,
	get + "A: 1\r\nB:\r\na: \t2\xff \r\nCookie: a=b;c\r\nCookie: d\r\n\r\n" + next: 2,
	get + "Pragma: no-cache\r\nContent-Type: a\r\nUser-Agent:\r\n\r\n" + next:      2,
	"HEAD /a HTTP/1.1\r\nHost: x\r\n\r\n" + next:                                   2,
	"HEAD /a?size=0 HTTP/1.1\r\nHost: x\r\n\r\n" + next:                            2,
	"HEAD /a?size=5000 HTTP/1.1\r\nHost: x\r\n\r\n" + next:                         2,
	"GET /a?size=0&status=499 HTTP/1.1\r\nHost: x\r\n\r\n" + next:                  2,
	"GET /a?size=2048&status=429 HTTP/1.1\r\nHost: x\r\n\r\n" + next:               2,
	"GET /a?size=2049 HTTP/1.1\r\nHost: x\r\n\r\n" + next:                          2,
	"GET /a?%zz#b HTTP/1.1\r\nHost: x\r\n\r\n" + next:                              2,
	"GET /a?panic HTTP/1.1\r\nHost: x\r\n\r\n" + next:                              1,
	next + "GET /b HTTP/1.1\r\nHost: x\r\n\r\n" + next:                             1,
	next + "\r\n" + next: 1,
	next + "GET":         1,
	next + get:           1,
	next + post + "Content-Length: 9\r\n\r\nab":                                1,
	post + "Content-Length: 8100\r\n\r\n" + strings.Repeat("b", 8100) + next:   2,
	post + "Content-Length: 8192\r\n\r\n" + strings.Repeat("b", 8192) + next:   2,
	post + "Content-Length: 20000\r\n\r\n" + strings.Repeat("b", 20000) + next: 2,
	post + "Content-Length: 20000\r\n\r\n" + strings.Repeat("b", 19999):        1,
	post + "Content-Length: 261121\r\n\r\nb":                                   0,
	unread + strings.Repeat("b", 20000) + next:                                 2,
	unread + next: 1,
	get + "A: " + strings.Repeat("b", 8192) + "\r\n\r\n" + next:                                      0,
	get + strings.Repeat("A: b\r\n", maxFields) + "\r\n" + next:                                      0,
	post + "Content-Length: 3\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n" + next:                 0,
	post + "Transfer-Encoding: identity\r\n\r\n" + next:                                              0,
	post + "Transfer-Encoding : chunked\r\n\r\n0\r\n\r\n" + next:                                     0,
	post + "Content-Length: 2\r\nContent-Length: 2\r\n\r\nab" + next:                                 0,
	post + "Content-Length: 0\r\nContent-Length: 28\r\n\r\n" + next:                                  0,
	post + "Content-Length: +2\r\n\r\nab" + next:                                                     0,
	post + "Content-Length: -1\r\n\r\nab" + next:                                                     0,
	post + "Content-Length: 2, 2\r\n\r\nab" + next:                                                   0,
	post + "Content-Length:\r\n\r\nab" + next:                                                        0,
	post + "Content-Length: 9223372036854775807\r\n\r\nab" + next:                                    0,
	post + "Content-Length: 18446744073709551618\r\n\r\nab" + next:                                   0,
	post + "Content-Length : 2\r\n\r\nab" + next:                                                     0,
	post + "Content\rLength: 2\r\n\r\nab" + next:                                                     0,
	post + "A: b\r\n Content-Length: 2\r\n\r\nab" + next:                                             0,
	post + "A: b\nContent-Length: 2\r\n\r\nab" + next:                                                0,
	post + "A: b\rContent-Length: 2\r\n\r\nab" + next:                                                0,
	post + "Expect: 100-continue\r\nContent-Length: 2\r\n\r\nab" + next:                              0,
	get + "Connection: close\r\n\r\n" + next:                                                         1,
	next + get + "Connection: TE, Close\r\nTE: gzip\r\n\r\n" + next:                                  2,
	"GET /a?size=5000 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n":                              1,
	"HEAD /a?size=5000 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n":                             1,
	get + "Connection: keep-alive close\r\n\r\n" + next:                                              0,
	get + "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AA\r\n\r\n" + next: 2,
	get + "Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n" + next:                                 0,
	get + "A: " + strings.Repeat("b", 5000) + "\r\n\r\n" + next:                                      2,
	get + "k: 1\r\n\r\n" + get + "K: 1\r\n\r\n" + get + "\u212a: 1\r\n\r\n":                          2,
	get + "A: 1\r\nB: 2\r\n\r\n" + get + "B: 2\r\n\r\n" + get + "B: \r2\r\n\r\n":                     2,
	get + "A: x\r\n\r\n" + get + "Host: x\r\n\r\n":                                                   1,
	get + ":\r\n\r\n" + next:                                                                         0,
	get + "A\r\n\r\n" + next:                                                                         0,
	get + "Host: y\r\n\r\n" + next:                                                                   0,
	get + "A b: c\r\n\r\n" + next:                                                                    0,
	get + "A: \x00\r\n\r\n" + next:                                                                   0,
	get + "A: \x7f\r\n\r\n" + next:                                                                   0,
	get + "\n" + next:                                                                                0,
	"GET /a HTTP/1.1\r\n\r\n" + next:                                                                 0,
	"GET /a HTTP/1.1\r\nHost: a/b\r\n\r\n" + next:                                                    0,
	"GET /a?b c HTTP/1.1\r\nHost: x\r\n\r\n" + next:                                                  0,
	"GET /a? HTTP/1.1 HTTP/1.1\r\nHost: x\r\n\r\n" + next:                                            0,
	"GET /a?\x01 HTTP/1.1\r\nHost: x\r\n\r\n" + next:                                                 0,
	"GET /%61 HTTP/1.1\r\nHost: x\r\n\r\n" + next:                                                    0,
	"GET http://y/a HTTP/1.1\r\nHost: x\r\n\r\n" + next:                                              0,
	"GET http://u@y/a HTTP/1.1\r\nHost: x\r\n\r\n" + next:                                            0,
	"GET /a HTTP/1.0\r\nConnection: keep-alive\r\n\r\n" + next:                                       0,
	"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n":                                                               0,

	chunked + "2\r\nab\r\n0\r\n\r\n" + next:                                      2,
	chunked + "0\r\n\r\n" + chunked + "1\r\na\r\n0\r\n\r\n" + next:               3,
	chunked + "00A\r\n0\r\n\r\n56789\r\n1\r\nb\r\n00\r\n\r\n" + next:             2,
	chunked + strings.Repeat("1\r\na\r\n", 1300) + "0\r\n\r\n" + next:            2,
	chunked + strings.Repeat("1\r\na\r\n", 1400) + "0\r\n\r\n" + next:            0,
	chunked + "2000\r\n" + strings.Repeat("b", 0x2000) + "\r\n0\r\n\r\n":         0,
	chunked + "00000000000000002\r\nab\r\n0\r\n\r\n" + next:                      0,
	chunked + "ffffffffffffffff\r\nab\r\n0\r\n\r\n" + next:                       0,
	chunked + "+2\r\nab\r\n0\r\n\r\n" + next:                                     0,
	chunked + "0x2\r\nab\r\n0\r\n\r\n" + next:                                    0,
	chunked + "2 \r\nab\r\n0\r\n\r\n" + next:                                     0,
	chunked + "2;a=b\r\nab\r\n0\r\n\r\n" + next:                                  0,
	chunked + "2\nab\r\n0\r\n\r\n" + next:                                        0,
	chunked + "2\r\nabc\r\n0\r\n\r\n" + next:                                     0,
	chunked + "\r\n\r\n" + next:                                                  0,
	chunked + "0\r\nA: b\r\n\r\n" + next:                                         0,
	chunked + "2\r\nab\r\n0\r\n":                                                 0,
	get + "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n" + next:         2,
	post + "Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n" + next:            0,
	post + "Transfer-Encoding: chunked\r\nContent-Length: 0\r\n\r\n0\r\n\r\n":    0,
	post + strings.Repeat("Transfer-Encoding: chunked\r\n", 2) + "\r\n0\r\n\r\n": 0,
}

func TestWhichRequestsArePlain(t *testing.T) {
	for sent, want := range streams {
		for _, piece := range []int{1, 1 << 20} {
			synctest.Test(t, func(t *testing.T) {
				var fast atomic.Int64
				play(New(standard(func(w http.ResponseWriter, r *http.Request) {
					if onFastPath(r) {
						fast.Add(1)
					}
					echo(w, r)
				}), routes...), sent, piece)
				if got := fast.Load(); got != int64(want) {
					t.Errorf("%.200q in pieces of %d: %d requests took the fast path, want %d", sent, piece, got, want)
				}
			})
		}
	}
}

func TestAHandoverHasItsReason(t *testing.T) {
	for sent, want := range map[string]Reason{
		next + next:                                  "",
		"GET /b HTTP/1.1\r\nHost: x\r\n\r\n":         Route,
		"GET /a HTTP/1.0\r\n\r\n":                    Version,
		post + "Expect: 100-continue\r\n\r\n":        Header,
		post + "Content-Length: 261121\r\n\r\n":      Size,
		get + "A: " + strings.Repeat("b", 8192):      Size,
		post + "Content-Length: 9\r\n\r\nab":         Incomplete,
		chunked + "2;a=b\r\n":                        Header,
		chunked + "2000\r\n":                         Size,
		chunked + strings.Repeat("1\r\na\r\n", 1400): Size,
		chunked + "2\r\nab\r\n":                      Incomplete,
	} {
		synctest.Test(t, func(t *testing.T) {
			var got Reason
			s := New(standard(echo), routes...)
			s.OnHandover = func(why Reason) { got = why }
			if play(s, sent, 1<<20); got != want {
				t.Errorf("%.80q: got the reason %q, want %q", sent, got, want)
			}
		})
	}
}

// With and without the fast path, any bytes are the same requests and get the same answers, byte for byte. So both agree
// on where each request ends.
func FuzzAgreesWithNetHTTP(f *testing.F) {
	for sent := range streams {
		f.Add(sent, uint16(0))
		f.Add(sent, uint16(9000))
	}
	f.Fuzz(func(t *testing.T, sent string, piece uint16) {
		synctest.Test(t, func(t *testing.T) {
			got, want := play(New(standard(echo), routes...), sent, int(piece)+1), play(standard(echo), sent, int(piece)+1)
			if got != want {
				t.Errorf("%q:\n got %q\nwant %q", sent, got, want)
			}
		})
	})
}
