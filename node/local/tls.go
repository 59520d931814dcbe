package local

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/node"
)

// transportOf returns how to reach the gRPC server of a node. With TLS the connection shows no certificate, and trusts
// what the node's files hold at the time of each handshake.
func transportOf(cfg *node.Config) credentials.TransportCredentials {
	if _, socket := listen.Socket(cfg.GRPCAddr); socket || cfg.TLSCert == "" {
		return insecure.NewCredentials()
	}
	trusted := cfg.TLSCA
	if cfg.PublicCert != "" {
		trusted = cfg.PublicCert
	}
	return credentials.NewTLS(&tls.Config{
		MinVersion:         tls.VersionTLS13,
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection verifies the chain; the node runs in this process, under any name
		VerifyConnection: func(state tls.ConnectionState) error {
			roots, err := certs.Read(trusted)
			if err == nil {
				chain := state.PeerCertificates
				_, err = chain[0].Verify(x509.VerifyOptions{Roots: certs.Pool(roots...), Intermediates: certs.Pool(chain[1:]...)})
			}
			if err != nil {
				return fmt.Errorf("verify the node's certificate: %w", err)
			}
			return nil
		},
	})
}
