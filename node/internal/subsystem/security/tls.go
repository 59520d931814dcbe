package security

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/file/pemfile"
	"github.com/weir-io/weir/internal/security/certs"
)

// openCerts reads the node's certificates, if it has any. It comes before the data directory, which keeps the first
// id that it is opened with.
func (s *Security) openCerts() (err error) {
	c := s.cfg.TLS
	c.Clock, c.Logger = clock.Dates(s.cfg.Clock), s.cfg.Log
	switch {
	case c.Own.Cert != "":
		s.Certs, err = certs.Open(c)
	case s.cfg.Stateless && s.gossipKeys != nil:
		s.Certs, err = certs.OpenDerived(c, s.cfg.NodeID, s.gossipKeys.Keys)
	default:
		return nil
	}
	if err != nil {
		return err
	}
	if _, err := s.CertifiedID(s.cfg.NodeID); err != nil {
		return err
	}
	for use, validity := range s.Certs.Validities() {
		labels := prometheus.Labels{"use": use}
		end := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "weir_certificate_not_after_seconds", ConstLabels: labels,
			Help: "When the first certificate in use of a file expires, in Unix time.",
		}, func() float64 { return float64(validity().NotAfter.Unix()) }) //nolint:forbidigo // a date of the certificate
		lifetime := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "weir_certificate_lifetime_seconds", ConstLabels: labels,
			Help: "The whole validity period of the certificate in use that expires first.",
		}, func() float64 { return validity().Lifetime().Seconds() })
		if err := errors.Join(s.cfg.Metrics.Register(end), s.cfg.Metrics.Register(lifetime)); err != nil {
			return fmt.Errorf("register metrics of certificates: %w", err)
		}
	}
	return nil
}

// openRoots adds the authorities of ExtraCA to those of the system.
func (s *Security) openRoots() (err error) {
	if s.cfg.ExtraCA == "" {
		return nil
	}
	if s.RootCAs, err = x509.SystemCertPool(); err != nil {
		return err
	}
	return pemfile.LoadRoots(s.RootCAs, s.cfg.ExtraCA)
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

// Secured returns a listener of clients with TLS, if the node has a certificate for them. A Unix socket stays
// plaintext: its file's permissions protect it.
func (s *Security) Secured(l net.Listener, p certs.Protocol) net.Listener {
	if !s.Certs.ServesClients() || l.Addr().Network() == "unix" {
		return l
	}
	return s.Certs.Listen(l, p)
}
