package certs_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
)

// A server is node a with a listener that echoes. Its files are copies of those that authorities have issued.
type server struct {
	*certs.Store
	cfg      certs.Config
	log      bytes.Buffer // of Look; tests that read it make no handshake fail
	listener net.Listener
	addr     string
	accepted chan *certs.Conn
}

func serve(t *testing.T, ca *certs.Authority, p certs.Protocol, change func(*certs.Config)) *server {
	dir := t.TempDir()
	s := &server{accepted: make(chan *certs.Conn, 100)}
	s.cfg = certs.Config{
		CA: dir + "/ca.crt", Own: certs.Files{Cert: dir + "/tls.crt", Key: dir + "/tls.key"},
		Clock: clock.NewSystem(), Logger: slog.New(slog.NewTextHandler(&s.log, nil)),
	}
	concat(t, s.cfg.CA, ca.Files.Cert)
	s.install(t, must(ca.IssueNode("a", nil, aDay())))
	if change != nil {
		change(&s.cfg)
	}
	s.Store = must(certs.Open(s.cfg))
	l := s.Listen(must(netstack.Listen("tcp", "127.0.0.1:0")), p)
	t.Cleanup(func() { _ = l.Close() })
	s.listener, s.addr = l, l.Addr().String()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			s.accepted <- c.(*certs.Conn)
			go func() { _, _ = io.Copy(c, c); _ = c.Close() }()
		}
	}()
	return s
}

func concat(t *testing.T, to string, from ...string) {
	t.Helper()
	var text []byte
	for _, path := range from {
		text = append(text, must(os.ReadFile(path))...)
	}
	if err := os.WriteFile(to, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func (s *server) install(t *testing.T, f certs.Files) {
	concat(t, s.cfg.Own.Cert, f.Cert)
	concat(t, s.cfg.Own.Key, f.Key)
}

func (s *server) settle() {
	for range 4 {
		s.Look()
	}
}

// dial returns a connection on which a byte was echoed. It shows a certificate unless that is zero.
func (s *server) dial(t *testing.T, cfg *tls.Config, shown certs.Files) (*tls.Conn, error) {
	if shown.Cert != "" {
		pair := must(tls.LoadX509KeyPair(shown.Cert, shown.Key))
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	c, err := bubble.DialTLS(t.Context(), s.addr, cfg)
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { _ = c.Close() })
	return c, echo(c)
}

func echo(c net.Conn) error {
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	if _, err := c.Write([]byte{1}); err != nil {
		return err
	}
	_, err := c.Read(make([]byte, 1))
	return err
}

func trusting(list ...*certs.Authority) *tls.Config {
	pool := x509.NewCertPool()
	for _, ca := range list {
		pool.AddCert(ca.Certificate)
	}
	return &tls.Config{RootCAs: pool}
}

func (s *server) wantShown(t *testing.T, what string, cfg *tls.Config, want *x509.Certificate) {
	t.Helper()
	if got := must(s.dial(t, cfg, certs.Files{})).ConnectionState().PeerCertificates[0]; !got.Equal(want) {
		t.Errorf("%s: the node shows certificate %v, want %v", what, got.SerialNumber, want.SerialNumber)
	}
}

func leaf(f certs.Files) *x509.Certificate { return must(certs.Read(f.Cert))[0] }

func expired() certs.Validity { return certs.ValidFor(time.Now().Add(-time.Minute), 0) }

// This test has real sockets, because the kernel resets a connection that is closed with an unread request.
func TestClientsOfAListener(t *testing.T) {
	t.Parallel()
	ca, clients, public := newAuthority(t), newAuthority(t), newAuthority(t)
	s := serve(t, ca, certs.GRPC, func(c *certs.Config) {
		c.ClientCA, c.Public, c.Logger = clients.Files.Cert, must(public.IssueNode("www", nil, aDay())), nil
	})
	certs.SetHandshakeTime(s.listener, time.Hour)
	silent := must(netstack.Dial(t.Context(), "tcp", s.addr)) // keeps no other client waiting
	defer func() { _ = silent.Close() }()
	for _, test := range []struct {
		name    string
		version uint16
		shown   certs.Files
		refused bool
		want    string // the client's name
	}{
		{"TLS 1.1", tls.VersionTLS11, certs.Files{}, true, ""},
		{"no certificate", tls.VersionTLS13, certs.Files{}, false, ""},
		{"a client", tls.VersionTLS13, must(clients.IssueClient("shop", aDay())), false, "shop"},
		{"a client by TLS 1.2", tls.VersionTLS12, must(clients.IssueClient("cart", aDay())), false, "cart"},
		{"a node", tls.VersionTLS13, must(ca.IssueNode("b", nil, aDay())), false, ""},
		{"a client of another authority", tls.VersionTLS13, must(ca.IssueClient("shop", aDay())), true, ""},
		{"an expired client", tls.VersionTLS12, must(clients.IssueClient("old", expired())), true, ""},
	} {
		cfg := trusting(public)
		cfg.MinVersion, cfg.MaxVersion, cfg.NextProtos = test.version, test.version, []string{"h2"}
		c, err := s.dial(t, cfg, test.shown)
		if !errtest.ContainsIf(test.refused, err, "version not supported", "bad certificate") {
			t.Fatalf("%s: %v, want refused = %v", test.name, err, test.refused)
		}
		if err != nil {
			continue
		}
		cert := (<-s.accepted).Certificate()
		if name, _ := certs.ClientName(cert); name != test.want || (cert == nil) != (name == "") {
			t.Errorf("%s: the connection is of %q, want %q", test.name, name, test.want)
		}
		if got := c.ConnectionState().NegotiatedProtocol; got != "h2" {
			t.Errorf("%s: ALPN chose %q", test.name, got)
		}
	}
	r := must(http.Post("http://"+s.addr, "text/plain", strings.NewReader(strings.Repeat("x", 20_000))))
	defer func() { _ = r.Body.Close() }()
	if text := must(io.ReadAll(r.Body)); r.StatusCode != http.StatusBadRequest || !bytes.Contains(text, []byte("https://")) {
		t.Errorf("plaintext HTTP: %s %q", r.Status, text)
	}
	if uses := s.Validities(); len(uses) != 4 || !uses["public"]().NotAfter.Equal(leaf(s.cfg.Public).NotAfter) {
		t.Errorf("uses are %v", uses)
	}
}

func TestBadFilesKeepTheLastGoodOnes(t *testing.T) {
	bubble.Run(t, testBadFilesKeepTheLastGoodOnes)
}

func testBadFilesKeepTheLastGoodOnes(t *testing.T) {
	ca, other := newAuthority(t), newAuthority(t)
	write := func(path, text string) { _ = os.WriteFile(path, []byte(text), 0o600) }
	for want, spoil := range map[string]func(*server){
		"no certificate in PEM":    func(s *server) { write(s.cfg.Own.Cert, "") },
		"no such file":             func(s *server) { _ = os.Remove(s.cfg.Own.Key) },
		"is not the key of":        func(s *server) { concat(t, s.cfg.Own.Key, ca.Files.Key) },
		"of node b, and this is":   func(s *server) { s.install(t, must(ca.IssueNode("b", nil, aDay()))) },
		"is a client's":            func(s *server) { s.install(t, must(ca.IssueClient("shop", aDay()))) },
		"expired at":               func(s *server) { s.install(t, must(ca.IssueNode("a", nil, expired()))) },
		"signed by --tls-ca":       func(s *server) { s.install(t, must(other.IssueNode("a", nil, aDay()))) },
		"it has no CA certificate": func(s *server) { concat(t, s.cfg.CA, s.cfg.Own.Cert) },
		"damaged or cut off": func(s *server) {
			write(s.cfg.CA, string(must(os.ReadFile(other.Files.Cert)))+string(must(os.ReadFile(ca.Files.Cert)))[:200])
		},
	} {
		s := serve(t, ca, certs.HTTP, nil)
		good, client := leaf(s.cfg.Own), must(s.dial(t, trusting(ca), must(ca.IssueClient("cart", aDay()))))
		spoil(s)
		s.settle()
		if log := s.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, want) {
			t.Errorf("the log has %q, want one line with %q", log, want)
		}
		s.wantShown(t, want, trusting(ca), good)
		if err := echo(client); err != nil {
			t.Errorf("%s: an open connection: %v", want, err)
		}
	}
}

func TestRotation(t *testing.T) { bubble.Run(t, testRotation) }

func testRotation(t *testing.T) {
	old, next := newAuthority(t), newAuthority(t)
	s := serve(t, old, certs.HTTP, nil)
	first, oldClient := leaf(s.cfg.Own), must(old.IssueClient("shop", aDay()))
	ofOld, anonymous := must(s.dial(t, trusting(old), oldClient)), must(s.dial(t, trusting(old), certs.Files{}))

	renewed := must(next.IssueNode("a", nil, certs.ValidFor(time.Now(), time.Hour)))
	concat(t, s.cfg.Own.Cert, renewed.Cert)
	s.Look()
	concat(t, s.cfg.Own.Key, renewed.Key)
	s.Look()
	if s.log.Len() > 0 {
		t.Errorf("a key that follows its certificate was logged: %s", &s.log)
	}
	s.settle()
	s.wantShown(t, "before its authority", trusting(old), first)
	concat(t, s.cfg.CA, old.Files.Cert, next.Files.Cert)
	s.settle()
	s.wantShown(t, "after its authority", trusting(next), leaf(renewed))
	if got := s.Validities()["node"]().NotAfter; !got.Equal(leaf(renewed).NotAfter) {
		t.Errorf("the certificate is said to expire at %v", got)
	}
	ofNext := must(s.dial(t, trusting(next), must(next.IssueClient("shop", aDay()))))
	if err := echo(ofOld); err != nil {
		t.Errorf("a connection of the old authority, which is still there: %v", err)
	}

	concat(t, s.cfg.CA, next.Files.Cert)
	s.settle()
	if got := []bool{echo(ofOld) == nil, echo(ofNext) == nil, echo(anonymous) == nil}; !slices.Equal(got, []bool{false, true, true}) {
		t.Errorf("of the old authority, the new one and none, these connections are open: %v", got)
	}
	if _, err := s.dial(t, trusting(next), oldClient); !errtest.Contains(err, "bad certificate") {
		t.Errorf("a client of the old authority has connected again, or the error is wrong: %v", err)
	}
}

// Kubernetes swaps a link to the directory of a secret's files.
func TestSwappedLink(t *testing.T) { bubble.Run(t, testSwappedLink) }

func testSwappedLink(t *testing.T) {
	old, next, dir := newAuthority(t), newAuthority(t), t.TempDir()
	link := func(ca *certs.Authority) {
		if err := os.Symlink(filepath.Dir(ca.Files.Cert), dir+"/new"); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(dir+"/new", dir+"/data"); err != nil {
			t.Fatal(err)
		}
	}
	link(old)
	s := serve(t, old, certs.HTTP, func(c *certs.Config) {
		c.CA, c.Own = dir+"/data/ca.crt", certs.Files{Cert: dir + "/data/a.crt", Key: dir + "/data/a.key"}
	})
	renewed := must(next.IssueNode("a", nil, aDay()))
	link(next)
	s.settle()
	s.wantShown(t, "after the swap", trusting(next), leaf(renewed))
	if log := s.log.String(); strings.Count(log, "level=INFO") != strings.Count(log, "\n") {
		t.Errorf("the swap was warned of: %s", log)
	}
}
