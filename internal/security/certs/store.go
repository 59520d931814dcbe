package certs

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/noverdict"
	"github.com/weir-io/weir/internal/file/pemfile"
	"github.com/weir-io/weir/internal/security/keyring"
)

// A Config names the PEM files of a node.
type Config struct {
	CA       string // the authorities of nodes
	Own      Files  // this node's certificate
	ClientCA string // the authorities of clients; "" = CA
	Public   Files  // the certificate that clients see; zero = Own
	SPIFFE   SPIFFE

	Clock  clock.Clock  // the date by which certificates are judged
	Logger *slog.Logger // nil = discard
}

// A Store holds the certificates of a node, and the connections that rest on its authorities.
type Store struct {
	// ClientRefused, if it is set before Listen, is called for each client whose certificate is not valid.
	ClientRefused func()
	// Refusals, if set before Listen, follows the callers whose handshakes fail.
	Refusals *noverdict.Tally

	cfg     Config
	nodeID  string
	sources []*source // authorities first, since a certificate is judged by them

	nodeCAs, clientCAs *atomic.Pointer[anchors]         // the same if there is no ClientCA
	own, public        *atomic.Pointer[tls.Certificate] // the same if there is no Public

	// gossipKeys is nil unless the certificates of nodes are derived from those keys.
	gossipKeys func() []keyring.Key
	deriving   sync.Mutex
	// derivedFrom has the keys of the current certificates. It is guarded by deriving.
	derivedFrom []keyring.Key

	mu    sync.Mutex
	conns map[*Conn]struct{} // guarded by mu: open connections whose other end has shown a certificate
	// ownRoot is the authority that vouches for the node's certificate. Guarded by mu.
	ownRoot *x509.Certificate
	// clientRoots has the use of each authority that has vouched for a client. Guarded by mu.
	clientRoots map[authorityID]rootUse
}

// anchors are the authorities of one file.
type anchors struct {
	list []*x509.Certificate
	pool *x509.CertPool
}

// Open reads the files of a node. Its errors name the flag of the file at fault.
func Open(cfg Config) (*Store, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Store{cfg: cfg, nodeCAs: new(atomic.Pointer[anchors]), own: new(atomic.Pointer[tls.Certificate]), conns: map[*Conn]struct{}{}}
	s.clientRoots = map[authorityID]rootUse{}
	s.clientCAs, s.public = s.nodeCAs, s.own
	s.sources = []*source{s.authorities("ca", file{"--tls-ca", cfg.CA}, s.nodeCAs)}
	if cfg.ClientCA != "" {
		s.clientCAs = new(atomic.Pointer[anchors])
		s.sources = append(s.sources, s.authorities("client_ca", file{"--tls-client-ca", cfg.ClientCA}, s.clientCAs))
	}
	s.sources = append(s.sources, s.pair("node", file{"--tls-cert", cfg.Own.Cert}, file{"--tls-key", cfg.Own.Key}, s.own, s.checkOwn))
	if cfg.Public != (Files{}) {
		s.public = new(atomic.Pointer[tls.Certificate])
		s.sources = append(s.sources, s.publicPair())
	}
	for _, source := range s.sources {
		if err := source.open(); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// NodeID returns the id in the node's certificate. It never changes.
func (s *Store) NodeID() string { return s.nodeID }

func (s *Store) now() time.Time { return time.Unix(0, s.cfg.Clock.Now()) }

// lookEvery lies between two readings of the files. A change is in force after two readings.
const lookEvery = 250 * time.Millisecond

// Follow puts changes of the files in force until ctx ends. It must be called at most once.
func (s *Store) Follow(ctx context.Context) { await.Loop(ctx, clock.Beat, lookEvery, s.look) }

// look reads all files once.
func (s *Store) look() {
	s.followKeys()
	before := s.nodeCAs.Load()
	for _, source := range s.sources {
		switch changed, err := source.look(); {
		case err != nil:
			s.cfg.Logger.Warn("TLS file not loaded: the last good one stays in use", "use", source.use, "err", err,
				condition.While(source.stale.Load))
		case changed:
			s.cfg.Logger.Info("TLS file loaded", "use", source.use, "file", source.files[0].path, "not_after", source.notAfter())
			s.endUntrusted()
		}
		s.logExpiry(source)
	}
	if s.nodeCAs.Load() == before || s.gossipKeys != nil {
		return
	}
	// The authorities count even so: an operator must be able to take out one whose key was stolen.
	if err := s.ownRefused(); err != nil {
		s.cfg.Logger.Error("other nodes with these CAs refuse this node's certificate", "file", s.cfg.Own.Cert, "err", err,
			condition.While(func() bool { return s.ownRefused() != nil }))
	}
}

// ownRefused returns why the authorities in force refuse this node's certificate, or nil.
func (s *Store) ownRefused() error {
	chain, err := parseChain(s.own.Load())
	if err != nil {
		return err
	}
	return s.checkOwn(chain)
}

// authorities returns the source of a file of authorities.
func (s *Store) authorities(use string, f file, to *atomic.Pointer[anchors]) *source {
	expiring := func() *x509.Certificate { return s.expiringAuthority(to) }
	return &source{use: use, files: []file{f}, expiring: expiring, apply: func(texts [][]byte) error {
		list, err := pemfile.Certificates(texts[0])
		if err != nil {
			return f.wrap(err)
		}
		if !slices.ContainsFunc(list, func(c *x509.Certificate) bool { return s.checkDates(c) == nil }) {
			return f.wrap(s.checkDates(list[0]))
		}
		if !slices.ContainsFunc(list, func(c *x509.Certificate) bool { return c.IsCA || !c.BasicConstraintsValid || selfIssued(c) }) {
			return f.wrap(errors.New("it has no CA certificate: give the ca.crt of weir cert ca"))
		}
		to.Store(&anchors{list, Pool(list...)})
		return nil
	}}
}

func selfIssued(c *x509.Certificate) bool { return slices.Equal(c.RawSubject, c.RawIssuer) }

// pair returns the source of a certificate and its key. check, unless it is nil, may refuse the certificate.
func (s *Store) pair(use string, cert, key file, to *atomic.Pointer[tls.Certificate], check func([]*x509.Certificate) error) *source {
	var expiring atomic.Pointer[x509.Certificate]
	return &source{use: use, files: []file{cert, key}, expiring: expiring.Load, apply: func(texts [][]byte) error {
		list, err := pemfile.Certificates(texts[0])
		if err != nil {
			return cert.wrap(err)
		}
		pair, err := pemfile.Pair(list, texts[1])
		if err != nil {
			return key.wrap(fmt.Errorf("it is not the key of %s: %w", cert.path, err))
		}
		err = s.checkDates(pair.Leaf)
		if err == nil && check != nil {
			err = check(append([]*x509.Certificate{pair.Leaf}, list...))
		}
		if err != nil {
			return cert.wrap(err)
		}
		// The other end uses its own copy of the root.
		chain := pemfile.Chain(pair.Leaf, slices.DeleteFunc(list, selfIssued))
		expiring.Store(slices.MinFunc(chain, byExpiry))
		to.Store(&pair)
		return nil
	}}
}

// publicPair returns the source of the certificate that clients see.
func (s *Store) publicPair() *source {
	return s.pair("public", file{"--public-cert", s.cfg.Public.Cert}, file{"--public-key", s.cfg.Public.Key}, s.public, nil)
}

func parseChain(pair *tls.Certificate) ([]*x509.Certificate, error) {
	return x509.ParseCertificates(slices.Concat(pair.Certificate...))
}

// checkDates returns an error if a certificate is not valid now.
func (s *Store) checkDates(c *x509.Certificate) error {
	switch now := s.now(); {
	case now.After(c.NotAfter):
		return fmt.Errorf("the certificate expired at %s: renew it", c.NotAfter.Format(time.RFC3339))
	case now.Before(c.NotBefore):
		return fmt.Errorf("the certificate is not valid before %s: check this machine's clock", c.NotBefore.Format(time.RFC3339))
	}
	return nil
}

// checkOwn returns why other nodes would refuse a certificate from this one. The first call, by Open, settles the node's id.
func (s *Store) checkOwn(chain []*x509.Certificate) error {
	id, err := NodeID(s.cfg.SPIFFE.named(chain[0]))
	switch {
	case err != nil && SPIFFEID(chain[0]) != "":
		return fmt.Errorf("its SPIFFE id %s names no node: set --spiffe-nodes to the part before the node's id", SPIFFEID(chain[0]))
	case err != nil:
		return fmt.Errorf("%w: make one with weir cert node", err)
	case s.nodeID == "":
		s.nodeID = id
	case id != s.nodeID:
		return fmt.Errorf("it is the certificate of node %s, and this is node %s", id, s.nodeID)
	}
	var roots []*x509.Certificate
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		roots, err = s.verify(chain, s.nodeCAs, usage)
		if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
			return fmt.Errorf("it is not signed by --tls-ca %s: add the certificate of its issuer %q there, "+
				"or to this file if that is an intermediate: %w", s.cfg.CA, chain[0].Issuer, err)
		} else if err != nil {
			return fmt.Errorf("it must be valid for servers and clients, and signed by --tls-ca %s: %w", s.cfg.CA, err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ownRoot = slices.MaxFunc(roots, byExpiry)
	return nil
}

// verify returns the authorities that vouch for a chain, which begins with its leaf.
func (s *Store) verify(chain []*x509.Certificate, by *atomic.Pointer[anchors], usage x509.ExtKeyUsage) ([]*x509.Certificate, error) {
	paths, err := chain[0].Verify(x509.VerifyOptions{
		Roots: by.Load().pool, Intermediates: Pool(chain[1:]...), CurrentTime: s.now(), KeyUsages: []x509.ExtKeyUsage{usage},
	})
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		// The text of package x509 has the present time, so no two log lines would be alike.
		return nil, cmp.Or(s.checkDates(invalid.Cert), err)
	}
	var roots []*x509.Certificate
	for _, path := range paths {
		roots = append(roots, path[len(path)-1])
	}
	return roots, err
}
