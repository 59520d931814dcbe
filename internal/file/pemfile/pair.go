package pemfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/file/smallfile"
)

// Pair returns a private key with its certificate, which may be any of list. If several have that key, it is the
// first. Its issuers follow in order, and then the rest of list, which may be cross-signed.
func Pair(list []*x509.Certificate, keyText []byte) (pair tls.Certificate, _ error) {
	all, err := blocks(keyText)
	if err != nil {
		return pair, err
	}
	at := slices.IndexFunc(all, func(b *pem.Block) bool { return strings.HasSuffix(b.Type, "PRIVATE KEY") })
	if at < 0 {
		return pair, errors.New("it has no private key in PEM: " + describe(keyText, all))
	}
	if strings.Contains(all[at].Type+all[at].Headers["Proc-Type"], "ENCRYPTED") {
		return pair, errors.New("the key has a password, which openssl pkey removes")
	}
	for _, leaf := range list {
		pair, err = tls.X509KeyPair(Encode(leaf), pem.EncodeToMemory(all[at]))
		if err != nil {
			continue
		}
		chain := Chain(leaf, list)
		rest := slices.DeleteFunc(slices.Clone(list), func(c *x509.Certificate) bool { return slices.ContainsFunc(chain, c.Equal) })
		for _, c := range slices.Concat(chain[1:], rest) {
			pair.Certificate = append(pair.Certificate, c.Raw)
		}
		pair.Leaf = leaf
		break
	}
	return pair, err
}

// LoadPair is [Pair] for two files, which may be the same.
func LoadPair(certFile, keyFile string) (pair tls.Certificate, _ error) {
	cert, err := smallfile.Read(certFile)
	if err != nil {
		return pair, err
	}
	key, err := smallfile.Read(keyFile)
	if err != nil {
		return pair, err
	}
	list, err := Certificates(cert)
	if err != nil {
		return pair, fmt.Errorf("%s: %w", certFile, err)
	}
	if pair, err = Pair(list, key); err != nil {
		return pair, fmt.Errorf("%s is not the key of %s: %w", keyFile, certFile, err)
	}
	return pair, nil
}

// Chain returns a certificate followed by those of its issuers that are in list. Of two issuers of one certificate it
// takes the one that expires later.
func Chain(c *x509.Certificate, list []*x509.Certificate) (chain []*x509.Certificate) {
	for c != nil && !slices.ContainsFunc(chain, c.Equal) {
		chain = append(chain, c)
		var issuer *x509.Certificate
		for _, by := range list {
			later := issuer == nil || by.NotAfter.After(issuer.NotAfter)
			if later && bytes.Equal(c.RawIssuer, by.RawSubject) && c.CheckSignatureFrom(by) == nil {
				issuer = by
			}
		}
		c = issuer
	}
	return chain
}

// Encode returns certificates in PEM.
func Encode(list ...*x509.Certificate) (text []byte) {
	for _, c := range list {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: certBlock, Bytes: c.Raw})...)
	}
	return text
}
