package certs

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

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
	list, err := parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return list, nil
}

// parse returns the certificates in PEM text. Unlike [x509.CertPool.AppendCertsFromPEM] it skips no damaged
// one: a file that is half written must not take an authority out.
func parse(text []byte) ([]*x509.Certificate, error) {
	text = withoutBOM(text)
	var list []*x509.Certificate
	unread := bytes.Count(text, []byte("-----BEGIN"))
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		unread--
		if block.Type != certBlock {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", len(list)+1, err)
		}
		list = append(list, c)
	}
	switch {
	case unread > 0:
		return nil, errors.New("a PEM block is damaged or cut off")
	case len(list) == 0:
		return nil, errors.New("there is no certificate in PEM, which begins with -----BEGIN CERTIFICATE-----")
	}
	return list, nil
}

// withoutBOM drops the byte order mark that some editors write.
func withoutBOM(text []byte) []byte { return bytes.TrimPrefix(text, []byte("\ufeff")) }

// Pool returns a pool of certificates.
func Pool(list ...*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range list {
		pool.AddCert(c)
	}
	return pool
}
