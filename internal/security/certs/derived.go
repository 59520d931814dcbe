package certs

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"math/big"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/security/keyring"
)

// derivationLabel separates the key of a derived CA from all other uses of a gossip key. Nodes of different releases must
// derive the same CA, so neither this label nor the CA's subject may change.
const derivationLabel = "weir stateless node CA v1"

// derivedValidity never ends in practice. A derived certificate becomes invalid when its gossip key is removed.
var derivedValidity = Validity{time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)}

// IsDerived reports whether the certificates of nodes are derived from gossip keys. s may be nil.
func (s *Store) IsDerived() bool { return s != nil && s.gossipKeys != nil }

// OpenDerived returns a Store without files for the certificates of nodes. It derives one CA from each gossip key, and trusts
// them all. The CA of the first key issues this node's certificate. When the keys change, so do the CAs.
//
// Of the files in cfg it reads only Public. Without that, the Store has no certificate for clients: see [Store.ServesClients].
func OpenDerived(cfg Config, nodeID string, keys func() []keyring.Key) (*Store, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Store{
		cfg: cfg, nodeID: nodeID, gossipKeys: keys, nodeCAs: new(atomic.Pointer[anchors]), own: new(atomic.Pointer[tls.Certificate]),
		clientCAs: new(atomic.Pointer[anchors]), conns: map[*Conn]struct{}{}, clientRoots: map[authorityID]rootUse{},
	}
	s.clientCAs.Store(&anchors{pool: Pool()})
	s.public = s.own
	if _, err := s.derive(); err != nil {
		return nil, err
	}
	if cfg.Public == (Files{}) {
		return s, nil
	}
	s.public = new(atomic.Pointer[tls.Certificate])
	s.sources = []*source{s.publicPair()}
	return s, s.sources[0].open()
}

// ServesClients reports whether the Store has a certificate that clients can verify. s may be nil.
func (s *Store) ServesClients() bool { return s != nil && (s.gossipKeys == nil || s.public != s.own) }

// followKeys derives the certificates again if the gossip keys have changed. Each handshake between nodes calls it, because
// the steps of a rotation may follow each other faster than files are polled.
func (s *Store) followKeys() {
	if s.gossipKeys == nil {
		return
	}
	changed, err := s.derive()
	if err != nil {
		s.cfg.Logger.Error("no certificate was derived from the new gossip keys", "err", err, condition.Repeats)
	}
	if changed {
		s.endUntrusted()
	}
}

// derive makes the CAs and the node's certificate from the current gossip keys, unless it has done so already.
func (s *Store) derive() (changed bool, err error) {
	s.deriving.Lock()
	defer s.deriving.Unlock()
	keys := s.gossipKeys()
	if slices.Equal(keys, s.derivedFrom) {
		return false, nil
	}
	var own *tls.Certificate
	var cas []*x509.Certificate
	for i := range keys {
		ca, caKey, err := deriveCA(&keys[i])
		if err == nil && i == 0 {
			own, err = issueDerived(s.nodeID, ca, caKey)
		}
		if err != nil {
			return false, fmt.Errorf("derive a certificate from --gossip-keys: %w", err)
		}
		cas = append(cas, ca)
	}
	s.nodeCAs.Store(&anchors{cas, Pool(cas...)})
	s.own.Store(own)
	s.derivedFrom = keys
	return true, nil
}

// deriveCA returns the same CA at every node that has a key.
func deriveCA(key *keyring.Key) (*x509.Certificate, ed25519.PrivateKey, error) {
	seed, err := hkdf.Key(sha256.New, key[:], nil, derivationLabel, ed25519.SeedSize)
	if err != nil {
		return nil, nil, err
	}
	private := ed25519.NewKeyFromSeed(seed)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: fmt.Sprintf("weir derived CA %.4x", private.Public())},
		NotBefore: derivedValidity.NotBefore, NotAfter: derivedValidity.NotAfter,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		return nil, nil, err
	}
	ca, err := x509.ParseCertificate(der)
	return ca, private, err
}

// issueDerived returns a certificate for a node, with a new key.
func issueDerived(nodeID string, ca *x509.Certificate, caKey ed25519.PrivateKey) (*tls.Certificate, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		Subject: pkix.Name{CommonName: nodeID}, URIs: []*url.URL{Identity{Node, nodeID}.url()},
		NotBefore: derivedValidity.NotBefore, NotAfter: derivedValidity.NotAfter, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, ca, public, caKey)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private, Leaf: leaf}, err
}
