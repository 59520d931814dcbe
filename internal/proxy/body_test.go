package proxy_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/certstest"
)

// withLoginProxy runs a test on a fake clock, once for each version of HTTP. The proxy reads the body of each request
// and then denies it. post returns the status of a login, or 0 if there was no response.
func withLoginProxy(t *testing.T, stall time.Duration, test func(t *testing.T, post func(body io.Reader) int)) {
	files := certstest.New(t).Node("www")
	certificate := must(tls.LoadX509KeyPair(files.Cert, files.Key))
	for _, version := range []int{1, 2} {
		t.Run(fmt.Sprintf("HTTP%d, stall timeout %v", version, stall), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := must(proxy.New(proxy.Config{
					Upstream: &url.URL{Scheme: "http", Host: "service.invalid"}, Checker: byPath{}, Domain: "site",
					StallTimeout: stall, ReadBody: []string{"/none"}, Attributes: []proxy.Attribute{{Name: "user", Form: "user"}},
				}))
				pipes := newPipeListener()
				transport := &http.Transport{
					DialContext:     pipes.dial,
					TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true,
				}
				l, scheme := netstack.Layered{Listener: pipes, Secure: func(l net.Listener) net.Listener { return l }}, "http"
				if version == 2 {
					config := &tls.Config{Certificates: []tls.Certificate{certificate}, NextProtos: []string{"h2"}}
					l.Secure, scheme = func(l net.Listener) net.Listener { return tls.NewListener(l, config) }, "https"
				}
				go func() { _ = p.Serve(t.Context(), l, time.Second) }()
				test(t, func(body io.Reader) int {
					r := must(http.NewRequest(http.MethodPost, scheme+"://proxy.invalid/none", body))
					r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
					resp, err := transport.RoundTrip(r)
					if err != nil || resp.ProtoMajor != version {
						t.Errorf("got %v, %v; want a response of HTTP/%d", resp, err, version)
						return 0
					}
					_, _ = io.Copy(io.Discard, resp.Body) // only the status matters
					_ = resp.Body.Close()
					return resp.StatusCode
				})
				transport.CloseIdleConnections()
				time.Sleep(time.Hour) // the server lingers before it closes its side
			})
		})
	}
}

// A pipeListener accepts the connections of net.Pipe. Those of bufconn can time out after their deadline was lifted.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newPipeListener() *pipeListener {
	return &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *pipeListener) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case l.conns <- far:
		return near, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// A slowBody is a body that gives one byte a second, and never ends.
type slowBody struct{}

func (slowBody) Read(p []byte) (int, error) {
	time.Sleep(time.Second)
	return copy(p, "a"), nil
}

func TestBodiesGetTenSeconds(t *testing.T) {
	t.Parallel()
	for _, stall := range []time.Duration{0, time.Second / 2, time.Minute} {
		withLoginProxy(t, stall, func(t *testing.T, post func(io.Reader) int) {
			body, sender := io.Pipe()
			defer func() { _ = body.Close() }()
			go func() { _, _ = io.Copy(sender, io.LimitReader(slowBody{}, 9)) }()
			began := time.Now()
			if status, took := post(body), time.Since(began); status != http.StatusRequestTimeout || took != 10*time.Second {
				t.Errorf("status %d after %v, want 408 after 10s", status, took)
			}
		})
	}
}

func TestOldestUnfinishedBodyMakesRoom(t *testing.T) {
	t.Parallel()
	// A body of unknown length counts as 96 KiB and its head, so that 16 MiB hold about 170.
	const sent, least, most = 200, 160, 170
	withLoginProxy(t, time.Minute, func(t *testing.T, post func(io.Reader) int) {
		var statuses [sent]atomic.Int32
		var senders [sent]*io.PipeWriter
		var requests sync.WaitGroup
		for i := range sent {
			body, sender := io.Pipe()
			senders[i] = sender
			requests.Go(func() { statuses[i].Store(int32(post(body))) })
			_, _ = io.WriteString(sender, "user=") // an error shows in the status
			synctest.Wait()
		}
		if status := post(strings.NewReader("user=ann")); status != http.StatusTooManyRequests {
			t.Errorf("a whole login got %d, want the verdict 429", status)
		}
		synctest.Wait()
		evicted := 0
		for evicted < sent && statuses[evicted].Load() == http.StatusServiceUnavailable {
			evicted++
		}
		if kept := sent - evicted; kept < least || kept > most {
			t.Errorf("%d bodies are kept, want %d to %d", kept, least, most)
		}
		for _, sender := range senders {
			_ = sender.Close()
		}
		requests.Wait()
		for i := evicted; i < sent; i++ {
			if status := statuses[i].Load(); status != http.StatusTooManyRequests {
				t.Fatalf("body %d got %d after it had ended, want the verdict 429", i, status)
			}
		}
	})
}

func TestAnsweredBodiesLeaveTheBudget(t *testing.T) {
	t.Parallel()
	withLoginProxy(t, 0, func(t *testing.T, post func(io.Reader) int) {
		for form, want := range map[string]int{"user=ann": http.StatusTooManyRequests, "user=a&user=b": http.StatusBadRequest} {
			for i := range 200 { // more than the budget holds, since their length is not known
				if status := post(io.MultiReader(strings.NewReader(form))); status != want {
					t.Fatalf("%s, request %d: status %d, want %d", form, i, status, want)
				}
			}
		}
	})
}
