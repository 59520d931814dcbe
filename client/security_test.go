package client_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/testenv"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A guarded server knows its callers by their key or the name in their certificate. It takes the one that
// is named good, and has no domain for the one that is named foreign.
type guarded struct {
	*server
	ca     *certs.Authority
	good   atomic.Value // a string
	logins atomic.Int64 // calls and streams that began
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// startGuarded serves on l, with TLS if hosts are given.
func startGuarded(t *testing.T, l net.Listener, hosts ...string) *guarded {
	t.Helper()
	g := &guarded{ca: must(certs.NewAuthority(t.TempDir(), certs.ValidFor(time.Now(), time.Hour)))}
	g.good.Store("good")
	opts := []grpc.ServerOption{
		grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			g.logins.Add(1)
			if err := g.admit(ctx); err != nil {
				return nil, err
			}
			return next(ctx, req)
		}),
		grpc.StreamInterceptor(func(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			g.logins.Add(1)
			if err := g.admit(stream.Context()); err != nil {
				return err
			}
			return errors.Join(next(srv, guardedStream{stream, g}), g.admit(stream.Context()))
		}),
	}
	if len(hosts) > 0 {
		files := must(g.ca.IssueNode("n1", hosts, certs.ValidFor(time.Now(), time.Hour)))
		opts = append(opts, grpc.Creds(credentials.NewTLS(&tls.Config{
			Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(files.Cert, files.Key))},
			ClientAuth:   tls.VerifyClientCertIfGiven, ClientCAs: certs.Pool(g.ca.Certificate),
		})))
	}
	g.server = serveOn(t, l, func(ctx context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		if callerOf(ctx) == "foreign" {
			return &weirv1.CheckResponse{Error: &weirv1.ItemError{Code: int32(codes.PermissionDenied), Message: "not your domain"}}, nil
		}
		return allow(ctx, r)
	}, opts...)
	return g
}

func listenLocally() net.Listener { return must(netstack.Listen("tcp", "127.0.0.1:0")) }

func callerOf(ctx context.Context) string {
	p, _ := peer.FromContext(ctx)
	if info, ok := p.AuthInfo.(credentials.TLSInfo); ok && len(info.State.PeerCertificates) > 0 {
		name, _ := certs.ClientName(info.State.PeerCertificates[0])
		return name
	}
	key, _ := strings.CutPrefix(strings.Join(metadata.ValueFromIncomingContext(ctx, "authorization"), ","), "Bearer ")
	return key
}

func (g *guarded) admit(ctx context.Context) error {
	if caller := callerOf(ctx); caller != g.good.Load() && caller != "foreign" {
		return status.Error(codes.Unauthenticated, "unknown caller")
	}
	return nil
}

// A guardedStream ends with the first frame after its caller's revocation.
type guardedStream struct {
	grpc.ServerStream
	g *guarded
}

func (s guardedStream) RecvMsg(m any) error {
	return errors.Join(s.ServerStream.RecvMsg(m), s.g.admit(s.Context()))
}

// trust returns a config that trusts the server, with the certificate of a client if one is named.
func (g *guarded) trust(name string) *tls.Config {
	config := &tls.Config{RootCAs: certs.Pool(g.ca.Certificate)}
	if name != "" {
		files := must(g.ca.IssueClient(name, certs.ValidFor(time.Now(), time.Hour)))
		config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(files.Cert, files.Key))}
	}
	return config
}

var patient = client.WithTimeout(poll.Patience)

// connectPatiently returns the options of a client on real sockets. By default, it has a second to connect.
func connectPatiently() []client.Option {
	params := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: poll.Patience}
	return []client.Option{patient, client.WithGRPC(grpc.WithConnectParams(params)), client.WithSharedFrames()}
}

// wantOnEveryPath makes each kind of call, and wants some words in its error. No words stand for no error.
func wantOnEveryPath(t *testing.T, name string, c *client.Client, want string) {
	t.Helper()
	_, check := c.Check(t.Context(), client.Request{})
	_, batch := c.CheckBatch(t.Context(), []client.Request{{}})
	_, stub := weirv1.NewLimiterClient(c.Conn()).Check(t.Context(), &weirv1.CheckRequest{})
	_, refund := c.Refund(t.Context(), client.Request{Hits: 1})
	for i, err := range []error{check, batch, stub, refund} {
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s, call %d: error %v, want %q", name, i, err, want)
		}
	}
}

// A Unix socket carries the key without TLS. The network of a bubble has no such sockets.
func TestKeyCoversEveryPathOfAUnixSocket(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(testenv.SocketDir(t), "s")
	g := startGuarded(t, must(net.Listen("unix", socket)))
	options := append(connectPatiently(), client.WithTLS(g.trust("")), client.WithKey("good\n"))
	wantOnEveryPath(t, "socket", dialWith(t, []string{"unix:" + socket}, options...), "")
}

func TestTLSAndKeyCoverEveryPath(t *testing.T) { bubble.Run(t, testTLSAndKeyCoverEveryPath) }

func testTLSAndKeyCoverEveryPath(t *testing.T) {
	g := startGuarded(t, listenLocally(), "weir.test")
	_, port, _ := net.SplitHostPort(g.addr)
	lookUp := client.WithLookUp(func(context.Context, string) ([]string, error) { return []string{"127.0.0.1"}, nil })
	twoAddresses := client.WithLookUp(func(context.Context, string) ([]string, error) { return []string{"127.0.0.1", "127.0.0.2"}, nil })
	trust, key := client.WithTLS(g.trust("")), client.WithKey("good\n")
	named := g.trust("")
	named.ServerName = "weir.test"
	for _, tt := range []struct {
		name, addr string
		opts       []client.Option
		want       string // in the error
	}{
		{"key", g.addr, []client.Option{trust, key}, ""},
		{"certificate", g.addr, []client.Option{client.WithTLS(g.trust("good"))}, ""},
		{"unary", g.addr, []client.Option{trust, key, client.WithGRPC(grpc.WithUserAgent("test"))}, ""},
		{"TLS of gRPC", g.addr, []client.Option{key, client.WithGRPC(grpc.WithTransportCredentials(credentials.NewTLS(named)))}, ""},
		{"name", "dns:///weir.test:" + port, []client.Option{trust, key, lookUp}, ""},
		{"plain name", "weir.test:" + port, []client.Option{trust, key, twoAddresses}, ""},
		{"other plain name", "other.test:" + port, []client.Option{trust, key, twoAddresses}, "not other.test"},
		{"other name", "dns:///other.test:" + port, []client.Option{trust, key, lookUp}, "not other.test"},
		{"server name", "dns:///other.test:" + port, []client.Option{client.WithTLS(named), key, lookUp}, ""},
		{"system's roots", g.addr, []client.Option{client.WithTLS(nil), key}, "x509"},
		{"no key", g.addr, []client.Option{trust}, "Unauthenticated"},
	} {
		c := dialWith(t, []string{tt.addr}, append(tt.opts, patient)...)
		wantOnEveryPath(t, tt.name, c, tt.want)
	}
	c, before := dialWith(t, []string{g.addr}, trust, key, patient), g.logins.Load()
	for range 5 {
		must(c.Check(t.Context(), client.Request{}))
	}
	if got := g.logins.Load() - before; got != 1 {
		t.Errorf("5 checks made %d calls, want 1 stream", got)
	}
}

func TestKeyStaysOnTheMachineWithoutTLS(t *testing.T) {
	bubble.Run(t, testKeyStaysOnTheMachineWithoutTLS)
}

func testKeyStaysOnTheMachineWithoutTLS(t *testing.T) {
	g := startGuarded(t, listenLocally())
	_, port, _ := net.SplitHostPort(g.addr)
	key, beyond := client.WithKey("good"), "0.0.0.0:"+port // the same server, by an address that is not loopback
	if _, err := client.New([]string{g.addr, beyond}, key); !errors.Is(err, client.ErrPlaintextKey) {
		t.Errorf("New = %v, want ErrPlaintextKey", err)
	}
	if _, err := client.New([]string{beyond}, key, client.WithGRPC(grpc.WithUserAgent("test"))); !errtest.Contains(err, "require transport level security") {
		t.Errorf("options of gRPC without TLS let the key out, or the error is wrong: %v", err)
	}
	if _, err := client.New([]string{g.addr}, client.WithKey("two secrets")); err == nil || strings.Contains(err.Error(), "secrets") {
		t.Errorf("New = %v, want an error without the key", err)
	}
	for addr, opts := range map[string][]client.Option{g.addr: {key, patient}, beyond: {key, patient, client.WithPlaintextKey()}} {
		if _, err := dialWith(t, []string{addr}, opts...).Check(t.Context(), client.Request{}); err != nil {
			t.Errorf("%s: %v", addr, err)
		}
	}
}

func TestChangedCredentialsAreUsed(t *testing.T) { bubble.Run(t, testChangedCredentialsAreUsed) }

func testChangedCredentialsAreUsed(t *testing.T) {
	g := startGuarded(t, listenLocally(), "weir.test")
	var key atomic.Value
	var config atomic.Pointer[tls.Config]
	key.Store("foreign")
	config.Store(g.trust("foreign"))
	byKey := dialWith(t, []string{g.addr}, patient, client.WithTLS(g.trust("")),
		client.WithKeyFunc(func(context.Context) (string, error) { return key.Load().(string), nil }))
	byCertificate := dialWith(t, []string{g.addr}, patient, client.WithTLSFunc(config.Load))
	for _, c := range []*client.Client{byKey, byCertificate} {
		if _, err := c.Check(t.Context(), client.Request{}); status.Code(err) != codes.PermissionDenied {
			t.Fatalf("Check = %v, want PermissionDenied", err)
		}
	}
	key.Store("good")
	config.Store(g.trust("good"))
	for _, c := range []*client.Client{byKey, byCertificate} {
		poll.Eventually(t, "the new credential", func() error {
			_, err := c.Check(t.Context(), client.Request{})
			return err
		})
	}
	key.Store("next")
	g.good.Store("next")
	if _, err := byKey.Check(t.Context(), client.Request{}); err != nil {
		t.Errorf("the first check after the stream's key was revoked: %v", err)
	}
}

func TestAKeyFileIsReadAgain(t *testing.T) { bubble.Run(t, testAKeyFileIsReadAgain) }

func testAKeyFileIsReadAgain(t *testing.T) {
	g, path := startGuarded(t, listenLocally()), filepath.Join(t.TempDir(), "key")
	write := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := client.New([]string{g.addr}, client.WithKeyFile(path)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("New without the file = %v, want ErrNotExist", err)
	}
	for _, text := range []string{"\n", "two words"} {
		write(text)
		if _, err := client.New([]string{g.addr}, client.WithKeyFile(path)); err == nil {
			t.Errorf("New accepts a file with %q", text)
		}
	}
	write("good\n")
	c := dialWith(t, []string{g.addr}, client.WithKeyFile(path), patient)
	for _, step := range []struct{ file, accepted string }{{"good\n", "good"}, {"next\n", "next"}, {"", "next"}} {
		write(step.file)
		g.good.Store(step.accepted)
		time.Sleep(time.Second)
		_, checkErr := c.Check(t.Context(), client.Request{})
		_, releaseErr := c.Release(t.Context(), client.Permit("p")) // each release sends the key, unlike a check on a stream
		if err := errors.Join(checkErr, releaseErr); err != nil {
			t.Errorf("%+v: %v", step, err)
		}
	}
}

func TestRefusedChecksAreFewLogins(t *testing.T) { bubble.Run(t, testRefusedChecksAreFewLogins) }

func testRefusedChecksAreFewLogins(t *testing.T) {
	first, second := startGuarded(t, listenLocally()), startGuarded(t, listenLocally())
	c, began := dialWith(t, []string{first.addr, second.addr}, client.WithKey("bad"), patient), time.Now()
	for range 500 {
		if _, err := c.Check(t.Context(), client.Request{}); status.Code(err) != codes.Unauthenticated || errors.Is(err, client.ErrNoNode) {
			t.Fatalf("Check = %v, want Unauthenticated", err)
		}
	}
	if got, most := first.logins.Load(), int64(time.Since(began)/(100*time.Millisecond))+1; got > most || second.logins.Load() > 0 {
		t.Errorf("%d and %d logins, want at most %d and 0", got, second.logins.Load(), most)
	}
}

func TestRefusalsAreLoudAndFollowTheFailMode(t *testing.T) {
	bubble.Run(t, testRefusalsAreLoudAndFollowTheFailMode)
}

func testRefusalsAreLoudAndFollowTheFailMode(t *testing.T) {
	var lines bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&lines) // the default of slog writes there
	g := startGuarded(t, listenLocally(), "weir.test")
	trust := client.WithTLS(g.trust(""))
	for want, opts := range map[string][]client.Option{
		"unknown caller":  {patient, trust, client.WithKey("bad")},
		"not your domain": {patient, trust, client.WithKey("foreign")},
		"x509":            {patient, client.WithTLS(nil)},
	} {
		for mode, wantStatus := range map[client.FailMode]int{client.FailOpen: http.StatusNotFound, client.FailClosed: http.StatusServiceUnavailable} {
			plain, moded := dialWith(t, []string{g.addr}, opts...), dialWith(t, []string{g.addr}, append(opts, client.WithNoAnswer(mode))...)
			async := client.NewAsync(plain, client.AsyncOptions{OnError: func(error) {}})
			poll.Eventually(t, "the refusal of a report", func() error {
				if _, err := async.Check(t.Context(), client.Request{Domain: "site"}); !errtest.Contains(err, want) {
					return fmt.Errorf("got %w, want %q", err, want)
				}
				return nil
			})
			lines.Reset()
			for name, c := range map[string]client.Checker{"client": plain, "WithNoAnswer": moded, "async": async} {
				var told error
				options := client.MiddlewareOptions{NoAnswer: mode, OnError: func(_ *http.Request, err error) { told = err }}
				w := httptest.NewRecorder()
				client.Middleware(c, client.HTTPRequest("site", client.FromHTTP(nil)), options)(http.NotFoundHandler()).
					ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
				if w.Code != wantStatus || told == nil || !strings.Contains(told.Error(), want) {
					t.Errorf("%s, mode %d: status %d and OnError(%v), want %d and %q", name, mode, w.Code, told, wantStatus, want)
				}
				intercept := client.UnaryServerInterceptor(c, func(context.Context, string) client.Request { return client.Request{Domain: "site"} },
					client.CallOptions{NoAnswer: mode, OnError: func(context.Context, string, error) {}})
				_, err := intercept(t.Context(), nil, &grpc.UnaryServerInfo{}, func(context.Context, any) (any, error) { return nil, nil })
				if wantCode := map[client.FailMode]codes.Code{client.FailClosed: codes.Unavailable}[mode]; status.Code(err) != wantCode {
					t.Errorf("%s, mode %d, %s: the interceptor returned %v, want %v", name, mode, want, err, wantCode)
				}
			}
			if strings.Count(lines.String(), want) != 1 {
				t.Errorf("WithNoAnswer logged %q, want %q once", &lines, want)
			}
			_ = async.Close()
		}
	}
}
