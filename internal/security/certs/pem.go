package certs

import (
	"crypto/x509"
	"fmt"

	"github.com/weir-io/weir/internal/file/pemfile"
	"github.com/weir-io/weir/internal/file/smallfile"
)

// Types of PEM blocks.
const (
	certBlock = "CERTIFICATE"
	keyBlock  = "PRIVATE KEY"
)

// Read returns the certificates of a PEM file, at least one.
func Read(path string) ([]*x509.Certificate, error) {
	text, err := smallfile.Read(path)
	if err != nil {
		return nil, err
	}
	list, err := pemfile.Certificates(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return list, nil
}

// Pool returns a pool of certificates.
func Pool(list ...*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range list {
		pool.AddCert(c)
	}
	return pool
}
