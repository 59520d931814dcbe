package proxy_test

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
)

func TestClientThatNeverEndsItsHead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, err := proxy.New(proxy.Config{Upstream: &url.URL{Scheme: "http", Host: "x"}, Checker: new(client.Client), Domain: "d"})
		if err != nil {
			t.Fatal(err)
		}
		l := bufconn.Listen(1024)
		go func() { _ = p.Serve(t.Context(), l, time.Second) }()
		if took := apitest.HungUpAfter(t, l.Dial, "GET / HTTP/1.1\r\nHost"); took > 11*time.Second {
			t.Errorf("disconnected after %v", took)
		}
		time.Sleep(time.Minute) // the server lingers before it closes its side
	})
}

// unlimited allows every request.
type unlimited struct{ client.Checker }

func (unlimited) Check(context.Context, client.Request) (client.Verdict, error) {
	return client.Verdict{LimitStatus: client.LimitStatus{Allowed: true}}, nil
}

// A proxy that stops accepts no more connections, and answers the requests in flight.
func TestDrains(t *testing.T) { bubble.Run(t, testDrains) }

func testDrains(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	finish, release := context.WithCancel(t.Context())
	service := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		stop()
		<-finish.Done()
		_, _ = io.WriteString(w, "served")
	}))
	defer service.Close()
	defer release()
	p, err := proxy.New(proxy.Config{Upstream: &url.URL{Scheme: "http", Host: service.Listener.Addr().String()}, Checker: unlimited{}, Domain: "d"})
	if err != nil {
		t.Fatal(err)
	}
	l := bufconn.Listen(1024)
	served := make(chan error, 1)
	go func() { served <- p.Serve(ctx, l, time.Hour) }()
	conn, err := l.Dial()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	poll.Eventually(t, "the listener to close", poll.True(func() bool {
		c, err := l.Dial()
		if err == nil {
			_ = c.Close()
		}
		return err != nil
	}))
	if len(served) > 0 {
		t.Error("Serve returned while a request was in flight")
	}
	release()
	if answer, err := io.ReadAll(conn); err != nil || !strings.HasSuffix(string(answer), "served") {
		t.Errorf("got %q, %v; want the service's answer", answer, err)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
}

// A client in the middle of its head has no request in flight, and still holds the server up until the grace ends.
func TestAStopClosesAConnectionWithHalfAHead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range 20 { // Serve may notice first that the grace has ended, or that no request is left
			p := must(proxy.New(proxy.Config{Upstream: &url.URL{Scheme: "http", Host: "x"}, Checker: unlimited{}, Domain: "d"}))
			ctx, stop := context.WithCancel(t.Context())
			l, served := bufconn.Listen(1024), make(chan error, 1)
			go func() { served <- p.Serve(ctx, l, time.Second) }()
			conn := must(l.Dial())
			must(io.WriteString(conn, "GET / HTTP/1.1\r\nHost"))
			synctest.Wait()
			stop()
			err, stopped := <-served, time.Now()
			_, _ = io.Copy(io.Discard, conn) // until the server closes the connection
			if open := time.Since(stopped); err != nil || open > 0 {
				t.Errorf("Serve returned %v, and the connection stayed open for %v; want no error, and the connection closed", err, open)
			}
		}
		time.Sleep(time.Minute) // the server lingers before it closes its side
	})
}
