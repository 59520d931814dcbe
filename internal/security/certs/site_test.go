package certs_test

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/bubble"
)

// A publicCA issues certificates as public authorities do: by an intermediate, and with no identity of weir.
type publicCA struct {
	root, intermediate *x509.Certificate
	key                crypto.Signer // of both
}

func ecKey() *ecdsa.PrivateKey { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

func newPublicCA() *publicCA {
	ca := &publicCA{key: ecKey()}
	for _, name := range []string{"root", "intermediate"} {
		c := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().AddDate(1, 0, 0), IsCA: true, BasicConstraintsValid: true,
		}
		ca.intermediate = must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, c, cmp.Or(ca.root, c), ca.key.Public(), ca.key))))
		ca.root = cmp.Or(ca.root, ca.intermediate)
	}
	return ca
}

func inPEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// issue returns the chain of a certificate, and its key in the older form that the key's kind has.
func (ca *publicCA) issue(name string, private crypto.Signer, notAfter time.Time) (chain, key []byte) {
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{"shop.example"}, NotAfter: notAfter}
	chain = inPEM("CERTIFICATE", must(x509.CreateCertificate(rand.Reader, c, ca.intermediate, private.Public(), ca.key)))
	chain = append(chain, inPEM("CERTIFICATE", ca.intermediate.Raw)...)
	if private, ok := private.(*rsa.PrivateKey); ok {
		return chain, inPEM("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(private))
	}
	return chain, inPEM("EC PRIVATE KEY", must(x509.MarshalECPrivateKey(private.(*ecdsa.PrivateKey))))
}

func TestSiteFollowsItsFiles(t *testing.T) { bubble.Run(t, testSiteFollowsItsFiles) }

func testSiteFollowsItsFiles(t *testing.T) {
	dir, ca, inAMonth := t.TempDir(), newPublicCA(), time.Now().AddDate(0, 1, 0).Truncate(time.Second)
	at := func(name string) string { return filepath.Join(dir, name) }
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func(name string, text []byte) {
		check(errors.Join(os.MkdirAll(filepath.Dir(at(name)), 0o700), os.WriteFile(at(name), text, 0o600)))
	}
	link := func(name, to string) { check(errors.Join(os.Symlink(to, at("new")), os.Rename(at("new"), at(name)))) }
	issue := func(name string, private crypto.Signer, notAfter time.Time) {
		chain, key := ca.issue(name, private, notAfter)
		write(name+"/crt", chain)
		write(name+"/key", key)
	}
	issue("first", ecKey(), inAMonth)
	issue("rsa", must(rsa.GenerateKey(rand.Reader, 2048)), inAMonth)
	issue("expired", ecKey(), time.Now().Add(-time.Hour))
	issue("last", ecKey(), inAMonth.Add(time.Hour))
	link("..data", "first")
	link("crt", "..data/crt")
	link("key", "..data/key")

	var log bytes.Buffer
	site := must(certs.OpenSite(certs.Files{Cert: at("crt"), Key: at("key")}, clock.NewSystem(), slog.New(slog.NewTextHandler(&log, nil))))
	l := site.Listen(must(netstack.Listen("tcp", "127.0.0.1:0")), func() {})
	defer func() { _ = l.Close() }()
	for _, step := range []struct {
		what   string
		change func()
		shown  string
		warns  string // once; "" = the files are good
	}{
		{"at the start", func() {}, "first", ""},
		{"a secret of Kubernetes is swapped", func() { link("..data", "rsa") }, "rsa", ""},
		{"it has expired", func() { link("..data", "expired") }, "rsa", "expired at"},
		{"it is swapped back", func() { link("..data", "rsa") }, "rsa", ""},
		{"certbot links the key", func() { link("key", "last/key") }, "rsa", "is not the key of"},
		{"the certificate is gone", func() { check(os.Remove(at("crt"))) }, "rsa", "no such file"},
		{"it is half written", func() { write("crt", must(os.ReadFile(at("last/crt")))[:700]) }, "rsa", "cut off"},
		{"certbot links the certificate", func() { link("crt", "last/crt") }, "last", ""},
	} {
		log.Reset()
		step.change()
		for range 5 {
			site.Look()
		}
		bad := step.warns != ""
		if n := strings.Count(log.String(), "WARN"); n > 1 || bad != (n == 1) || !strings.Contains(log.String(), step.warns) {
			t.Errorf("%s: the log has %q, want one warning with %q", step.what, &log, step.warns)
		}
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			config := &tls.Config{RootCAs: certs.Pool(ca.root), ServerName: "shop.example", MaxVersion: version}
			c := must(bubble.DialTLS(t.Context(), l.Addr().String(), config))
			shown := c.ConnectionState().PeerCertificates[0]
			if shown.Subject.CommonName != step.shown || !site.NotAfter().Equal(shown.NotAfter) || site.Stale() != bad {
				t.Errorf("%s: shows %s until %v, stale %v; want %s", step.what, shown.Subject, site.NotAfter(), site.Stale(), step.shown)
			}
			_, _ = must(l.Accept()).Close(), c.Close()
		}
	}
}

func TestSiteEndsBadHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		var failed atomic.Int64
		files := must(newAuthority(t).IssueNode("www", nil, aDay()))
		site := must(certs.OpenSite(files, clock.NewSystem(), slog.New(slog.NewTextHandler(&log, nil))))
		raw := bufconn.Listen(1024)
		l := site.Listen(raw, func() { failed.Add(1) })
		for range 20 {
			c := must(raw.Dial())
			must(io.WriteString(c, "DELETE / HTTP/1.1\r\n\r\n"))
			if got := string(must(io.ReadAll(c))); !strings.HasPrefix(got, "HTTP/1.1 400") || !strings.Contains(got, "use https://") {
				t.Errorf("plain HTTP gets %q", got)
			}
		}
		began := time.Now()
		if _, err := io.ReadAll(must(raw.Dial())); time.Since(began) != 10*time.Second {
			t.Errorf("a silent client is cut after %v, %v; want 10s", time.Since(began), err)
		}
		_ = l.Close()
		if failed.Load() != 21 || strings.Count(log.String(), "\n") != 1 {
			t.Errorf("%d failures are counted, and the log has %q; want 21 and one line", failed.Load(), &log)
		}
	})
}
