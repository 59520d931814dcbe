package certs_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/file/pemfile"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	_ "github.com/weir-io/weir/internal/test/testenv" // isolates the tests from the user's environment
)

// foreign issues a certificate as other tools do: an authority if uri is empty, and a root if by is zero.
func foreign(t *testing.T, by certs.Files, uri string) certs.Files {
	key, valid := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), aDay()
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: rand.Text()}, NotBefore: valid.NotBefore, NotAfter: valid.NotAfter,
		IsCA: uri == "", BasicConstraintsValid: true,
	}
	if uri != "" {
		c.URIs, c.IPAddresses = []*url.URL{must(url.Parse(uri))}, []net.IP{net.IPv4(127, 0, 0, 1)}
	}
	parent, signer := c, any(key)
	if by.Cert != "" {
		pair := must(pemfile.LoadPair(by.Cert, by.Key))
		parent, signer = pair.Leaf, pair.PrivateKey
	}
	return writePair(t, block("CERTIFICATE", must(x509.CreateCertificate(rand.Reader, c, parent, key.Public(), signer))),
		block("EC PARAMETERS", nil)+block("EC PRIVATE KEY", must(x509.MarshalECPrivateKey(key))))
}

func block(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func textOf(path string) string { return string(must(os.ReadFile(path))) }

func writePair(t *testing.T, cert, key string) certs.Files {
	dir := t.TempDir()
	f := certs.Files{Cert: dir + "/ca.crt", Key: dir + "/ca.key"}
	must(0, os.WriteFile(f.Cert, []byte(cert), 0o600))
	return must(f, os.WriteFile(f.Key, []byte(key), 0o600))
}

func TestChainsAndEncodings(t *testing.T) { bubble.Run(t, testChainsAndEncodings) }

func testChainsAndEncodings(t *testing.T) {
	root := foreign(t, certs.Files{}, "")
	issuing := foreign(t, root, "")
	concat(t, issuing.Cert, root.Cert, issuing.Cert)
	ca, onlyRoot := must(certs.OpenAuthority(filepath.Dir(issuing.Cert))), must(certs.OpenAuthority(filepath.Dir(root.Cert)))
	s := serve(t, ca, certs.HTTP, nil)
	own, key := leaf(s.cfg.Own), textOf(s.cfg.Own.Key)
	s.wantShown(t, "under an intermediate", trusting(onlyRoot), own)

	alone := block("CERTIFICATE", own.Raw)
	for name, save := range map[string]func(string) string{
		"UTF-16":              func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" },
		"with text before":    func(s string) string { return "\ufeffBag Attributes\n# -----BEGIN CERTIFICATE-----\n" + s },
		"joined":              strings.NewReplacer("-\n-", "--").Replace,
		"indented, with CRLF": strings.NewReplacer("\n", "\r\n  ").Replace,
		"in one line":         strings.NewReplacer("\n", " ").Replace,
		"from JSON":           strings.NewReplacer("\n", `\n`).Replace,
	} {
		serve(t, onlyRoot, certs.HTTP, func(c *certs.Config) { // the root comes first
			c.CA, c.Own = writePair(t, save(textOf(root.Cert)), "").Cert, writePair(t, save(textOf(issuing.Cert)+alone), save(key))
		}).wantShown(t, name, trusting(onlyRoot), own)
	}
	for _, tt := range []struct{ cert, key, want string }{
		{string(own.Raw) + string(ca.Certificate.Raw), key, "<nil>"},
		{alone, key, "if that is an intermediate"},
		{"\n\n" + alone[:200], key, "begins in line 3 is damaged"},
		{base64.StdEncoding.EncodeToString([]byte(alone)), key, "base64 -d"},
		{block("PKCS7", own.Raw), key, "openssl pkcs7"},
		{key, alone, `of type "PRIVATE KEY"`},
		{alone, alone, "no private key"},
		{alone, block("ENCRYPTED PRIVATE KEY", own.Raw), "has a password"},
	} {
		_, err := certs.Open(certs.Config{CA: root.Cert, Own: writePair(t, tt.cert, tt.key), Clock: clock.NewSystem()})
		if !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("got %v, want %q", err, tt.want)
		}
	}
}

func TestSPIFFEIDsNameNodesAndClients(t *testing.T) {
	bubble.Run(t, testSPIFFEIDsNameNodesAndClients)
}

func testSPIFFEIDsNameNodesAndClients(t *testing.T) {
	ca, ids := newAuthority(t), certs.SPIFFE{Nodes: "spiffe://example.org/weir", Clients: "spiffe://example.org/"}
	s := serve(t, ca, certs.HTTP, func(c *certs.Config) { c.SPIFFE, c.Own = ids, foreign(t, ca.Files, ids.Nodes+"/n1") })
	for uri, want := range map[string]string{
		"spiffe://example.org/ns/shop/sa/web": "spiffe:ns:shop:sa:web",
		"spiffe://example.org/admin":          "spiffe:admin",
		"spiffe://example.org/weird":          "spiffe:weird",
		"spiffe://example.org/weir/n2":        "",
		"spiffe://example.org/ns:shop":        "",
		"spiffe://example.org.other/web":      "",
	} {
		must(s.dial(t, trusting(ca), foreign(t, ca.Files, uri)))
		if got, _ := certs.ClientName((<-s.accepted).Certificate()); got != want {
			t.Errorf("%s is the client %q, want %q", uri, got, want)
		}
	}
	l := must(netstack.Listen("tcp", "127.0.0.1:0"))
	defer func() { _ = l.Close() }()
	for prefix, want := range map[string]string{ids.Nodes: "n2", "spiffe://example.org/shop": ""} {
		peer := must(certs.Open(certs.Config{
			CA: ca.Files.Cert, Own: foreign(t, ca.Files, prefix+"/n2"), SPIFFE: certs.SPIFFE{Nodes: prefix}, Clock: clock.NewSystem(),
		}))
		near, far := must(netstack.Dial(t.Context(), "tcp", l.Addr().String())), must(l.Accept())
		go func() { _, _, _ = peer.AcceptNode(far); _ = far.Close() }()
		if _, got, err := s.DialNode(near, ""); got != want || !errtest.ContainsIf(want == "", err, "not a node's") {
			t.Errorf("%s/n2 is the node %q, %v; want %q", prefix, got, err, want)
		}
		_ = near.Close()
	}
}

// A fastClock is ahead by so many nanoseconds.
type fastClock struct{ atomic.Int64 }

func (c *fastClock) Now() int64 { return time.Now().UnixNano() + c.Load() }

func TestOnlyCertificatesInUseExpire(t *testing.T) {
	bubble.Run(t, testOnlyCertificatesInUseExpire)
}

func testOnlyCertificatesInUseExpire(t *testing.T) {
	lasting := func(d time.Duration) *certs.Authority {
		return must(certs.NewAuthority(t.TempDir(), certs.ValidFor(time.Now(), d)))
	}
	ca, spare, ofClients, now := lasting(100*time.Hour), lasting(-time.Minute), lasting(50*time.Hour), &fastClock{}
	s := serve(t, ca, certs.HTTP, func(c *certs.Config) {
		c.Clock = now
		concat(t, c.CA, spare.Files.Cert, ofClients.Files.Cert, ca.Files.Cert)
		concat(t, c.Own.Cert, c.Own.Cert, spare.Files.Cert)
	})
	if got := s.Validities()["ca"]().Lifetime(); got != 101*time.Hour || s.Expired() != nil {
		t.Errorf("beside spare authorities: a lifetime of %v, and %v", got, s.Expired())
	}
	must(s.dial(t, trusting(ca), must(ofClients.IssueClient("shop", aDay()))))
	if got := s.Validities()["ca"]().Lifetime(); got != 51*time.Hour {
		t.Errorf("with a client of another authority: a lifetime of %v", got)
	}
	now.Store(int64(30 * time.Hour))
	s.settle()
	if !errtest.Contains(s.Unusable(), "expired at") || !errtest.Contains(s.Expired(), "expired at") || strings.Count(s.log.String(), "in use has expired") != 1 {
		t.Errorf("after the node's certificate has expired: %v, %v, and the log %s", s.Unusable(), s.Expired(), &s.log)
	}
	s.install(t, must(ca.IssueNode("a", nil, certs.ValidFor(time.Now(), 40*time.Hour))))
	s.settle()
	if s.Unusable() != nil || s.Expired() != nil {
		t.Errorf("after its renewal: %v, %v", s.Unusable(), s.Expired())
	}
}
