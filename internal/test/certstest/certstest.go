// Package certstest makes certificates for tests. Its functions end the test instead of returning errors.
package certstest

import (
	"crypto/tls"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/security/certs"
)

// An Authority issues certificates that are valid for a day, into a directory of the test.
type Authority struct {
	*certs.Authority
	t testing.TB
}

func aDay() certs.Validity { return certs.ValidFor(time.Now(), 24*time.Hour) }

// New returns a new authority.
func New(t testing.TB) *Authority {
	t.Helper()
	ca, err := certs.NewAuthority(t.TempDir(), aDay())
	a := &Authority{ca, t}
	a.check(err)
	return a
}

func (a *Authority) check(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

// Node issues or renews the certificate of a node on loopback.
func (a *Authority) Node(id string) certs.Files {
	files, err := a.IssueNode(id, nil, aDay())
	a.check(err)
	return files
}

// Client issues or renews the certificate of a client.
func (a *Authority) Client(name string) certs.Files {
	files, err := a.IssueClient(name, aDay())
	a.check(err)
	return files
}

// Store returns the store of a node with a new certificate.
func (a *Authority) Store(id string) *certs.Store {
	s, err := certs.Open(certs.Config{CA: a.Files.Cert, Own: a.Node(id), Clock: clock.NewSystem()})
	a.check(err)
	return s
}

// Dialler returns the settings of a client that trusts this authority. Unless shown is zero, it shows that certificate
// whichever authorities the server names.
func (a *Authority) Dialler(shown certs.Files) *tls.Config {
	cfg := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: certs.Pool(a.Certificate)}
	if shown != (certs.Files{}) {
		pair, err := tls.LoadX509KeyPair(shown.Cert, shown.Key)
		a.check(err)
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return cfg
}
