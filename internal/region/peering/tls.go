package peering

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// publicKey returns the key of this region, nil if it has none.
func publicKey(r *weirv1.StoredRegions) ed25519.PublicKey {
	if len(r.GetSeed()) == 0 {
		return nil
	}
	return ed25519.NewKeyFromSeed(r.GetSeed()).Public().(ed25519.PublicKey)
}

// certificate returns a self-signed certificate. It only carries the key: peers look at neither names nor dates.
func certificate(seed []byte) (*tls.Certificate, error) {
	if len(seed) == 0 {
		return nil, errors.New("this cluster has no peers and no invitations")
	}
	key, template := ed25519.NewKeyFromSeed(seed), &x509.Certificate{}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("make the region's certificate: %w", err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}

// serverTLS accepts every key, since each call is checked against the peers of that moment.
func (p *Peering) serverTLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return p.view().certificate() },
	}
}

// clientTLS accepts only the key of one region.
func (p *Peering) clientTLS(to Peer) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{"h2"},
		InsecureSkipVerify:   true, // VerifyConnection compares the key with the pinned one.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return p.view().certificate() },
		VerifyConnection: func(s tls.ConnectionState) error {
			if key := remoteKey(s.PeerCertificates); key == nil || string(key) != to.key {
				return fmt.Errorf("the server does not have the key of region %s", to.Name)
			}
			return nil
		},
	}
}

// remoteKey returns the key that has signed a handshake, nil unless it is an Ed25519 key.
func remoteKey(chain []*x509.Certificate) ed25519.PublicKey {
	if len(chain) == 0 {
		return nil
	}
	key, _ := chain[0].PublicKey.(ed25519.PublicKey)
	return key
}

// callerKey is remoteKey for the connection of a call.
func callerKey(ctx context.Context) ed25519.PublicKey {
	from, ok := peer.FromContext(ctx)
	if !ok {
		return nil
	}
	info, _ := from.AuthInfo.(credentials.TLSInfo)
	return remoteKey(info.State.PeerCertificates)
}
