package node

import (
	"errors"
	"fmt"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/security/certs"
)

// validateTLS reports the settings of TLS that lack another one.
func (c *Config) validateTLS() error {
	type setting struct{ flag, value string }
	ca, cert, key := setting{"tls-ca", c.TLSCA}, setting{"tls-cert", c.TLSCert}, setting{"tls-key", c.TLSKey}
	publicCert, publicKey := setting{"public-cert", c.PublicCert}, setting{"public-key", c.PublicKey}
	all := []setting{cert, key, ca, {"tls-client-ca", c.TLSClientCA}, publicCert, publicKey}
	var errs []error
	for _, rule := range []struct {
		needed setting
		by     []setting
		what   string
	}{
		{ca, all, "the authority of the nodes' certificates, ca.crt of weir cert ca"},
		{cert, all, "this node's certificate, ID.crt of weir cert node"},
		{key, all, "the key of this node's certificate, ID.key of weir cert node"},
		{publicCert, []setting{publicKey}, "the certificate that clients see"},
		{publicKey, []setting{publicCert}, "the key of the certificate that clients see"},
	} {
		for _, by := range rule.by {
			if rule.needed.value == "" && by.value != "" {
				errs = append(errs, fmt.Errorf("--%s: it is missing, and --%s needs it: give %s", rule.needed.flag, by.flag, rule.what))
				break
			}
		}
	}
	return errors.Join(errs...)
}

// openCerts reads the node's certificates, if it has any. It comes before the data directory, which keeps the first
// id that it is opened with.
func (n *Node) openCerts() (err error) {
	c := &n.cfg
	if c.TLSCert == "" {
		return nil
	}
	n.certs, err = certs.Open(certs.Config{
		CA: c.TLSCA, Own: certs.Files{Cert: c.TLSCert, Key: c.TLSKey},
		ClientCA: c.TLSClientCA, Public: certs.Files{Cert: c.PublicCert, Key: c.PublicKey},
		Clock: c.Clock, Logger: n.log,
	})
	if err != nil {
		return err
	}
	if _, err := n.certifiedID(c.NodeID); err != nil {
		return err
	}
	for use, notAfter := range n.certs.Uses() {
		if err := c.Registry.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "weir_certificate_not_after_seconds", Help: "When the first certificate of a file in use expires, in Unix time.",
			ConstLabels: prometheus.Labels{"use": use},
		}, func() float64 { return float64(notAfter().Unix()) })); err != nil { //nolint:forbidigo // a date of the certificate
			return fmt.Errorf("register metrics of certificates: %w", err)
		}
	}
	return nil
}

// certifiedID returns the id of the node's certificate, or an error if the node has another. id is empty if it has none
// yet. Without TLS it returns id.
func (n *Node) certifiedID(id string) (string, error) {
	if n.certs == nil {
		return id, nil
	}
	if id != "" && id != n.certs.NodeID() {
		return "", fmt.Errorf("--tls-cert: %s is the certificate of node %s, but by --node-id or --data-dir this is node %s: "+
			"give the certificate of weir cert node --node-id %[3]s", n.cfg.TLSCert, n.certs.NodeID(), id)
	}
	return n.certs.NodeID(), nil
}

// secured returns a listener of clients with TLS, if the node has a certificate. A Unix socket stays plaintext:
// its file's permissions protect it.
func (n *Node) secured(l net.Listener, p certs.Protocol) net.Listener {
	if n.certs == nil || l.Addr().Network() == "unix" {
		return l
	}
	return n.certs.Listen(l, p)
}
