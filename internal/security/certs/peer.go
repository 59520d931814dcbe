package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
)

// ErrRefused is wrapped by the error of a handshake in which this node refused the other end's certificate.
var ErrRefused = errors.New("certificate refused")

// AcceptNode runs the handshake of a connection that another node has dialled, and returns that node's id. The
// caller sets a deadline on raw before, and closes raw after an error.
func (s *Store) AcceptNode(raw net.Conn) (_ *Conn, id string, err error) {
	c := &Conn{store: s}
	c.Conn = tls.Server(raw, c.amongNodes(x509.ExtKeyUsageClientAuth, "", &id))
	c, err = c.handshake()
	return c, id, err
}

// DialNode is AcceptNode for the end that has dialled. want is the id of the node that must answer; "" = any node.
// In TLS 1.3 the other end's refusal of this node's certificate arrives with the first read.
func (s *Store) DialNode(raw net.Conn, want string) (_ *Conn, id string, err error) {
	c := &Conn{store: s}
	c.Conn = tls.Client(raw, c.amongNodes(x509.ExtKeyUsageServerAuth, want, &id))
	c, err = c.handshake()
	return c, id, err
}

// amongNodes returns the settings of either end of a connection between nodes. The handshake stores the other end's id.
// Host names are not compared: a node is known by its id, wherever it runs.
func (c *Conn) amongNodes(usage x509.ExtKeyUsage, want string, id *string) *tls.Config {
	c.store.followKeys()
	own := c.store.own.Load()
	return &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, ClientAuth: tls.RequireAnyClientCert,
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own, nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own, nil },
		InsecureSkipVerify:   true, //nolint:gosec // VerifyConnection verifies the chain and the id
		VerifyConnection: func(state tls.ConnectionState) error {
			err := c.accept(state.PeerCertificates, c.store.nodeCAs, usage)
			if err == nil {
				*id, err = NodeID(c.leaf)
			}
			if err == nil && want != "" && *id != want {
				err = fmt.Errorf("it is that of node %s, not of %s", *id, want)
			}
			if err != nil {
				return fmt.Errorf("%w: %w", ErrRefused, err)
			}
			return nil
		},
	}
}
