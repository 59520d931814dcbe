package security

import (
	"fmt"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/security/certs"
)

// openCerts reads the node's certificates, if it has any. It comes before the data directory, which keeps the first
// id that it is opened with.
func (s *Security) openCerts() (err error) {
	c := s.cfg.TLS
	if c.Own.Cert == "" {
		return nil
	}
	c.Clock, c.Logger = s.cfg.Clock, s.cfg.Log
	if s.Certs, err = certs.Open(c); err != nil {
		return err
	}
	if _, err := s.CertifiedID(s.cfg.NodeID); err != nil {
		return err
	}
	for use, notAfter := range s.Certs.Uses() {
		if err := s.cfg.Metrics.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "weir_certificate_not_after_seconds", Help: "When the first certificate of a file in use expires, in Unix time.",
			ConstLabels: prometheus.Labels{"use": use},
		}, func() float64 { return float64(notAfter().Unix()) })); err != nil { //nolint:forbidigo // a date of the certificate
			return fmt.Errorf("register metrics of certificates: %w", err)
		}
	}
	return nil
}

// CertifiedID returns the id of the node's certificate, or an error if the node has another. id is empty if it has none
// yet. Without TLS it returns id.
func (s *Security) CertifiedID(id string) (string, error) {
	if s.Certs == nil {
		return id, nil
	}
	if id != "" && id != s.Certs.NodeID() {
		return "", fmt.Errorf("--tls-cert: %s is the certificate of node %s, but by --node-id or --data-dir this is node %s: "+
			"give the certificate of weir cert node --node-id %[3]s", s.cfg.TLS.Own.Cert, s.Certs.NodeID(), id)
	}
	return s.Certs.NodeID(), nil
}

// Secured returns a listener of clients with TLS, if the node has a certificate. A Unix socket stays plaintext:
// its file's permissions protect it.
func (s *Security) Secured(l net.Listener, p certs.Protocol) net.Listener {
	if s.Certs == nil || l.Addr().Network() == "unix" {
		return l
	}
	return s.Certs.Listen(l, p)
}
