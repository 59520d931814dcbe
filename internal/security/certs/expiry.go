package certs

import (
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
)

// An authorityID identifies an authority across renewals that keep its name and key.
type authorityID struct{ subject, key string }

func idOf(c *x509.Certificate) authorityID {
	return authorityID{string(c.RawSubject), string(c.RawSubjectPublicKeyInfo)}
}

// A rootUse says how clients use an authority.
type rootUse struct {
	open int       // connections
	last time.Time // when one was opened or closed
}

// usedFor is how long an authority counts as in use after its last client has disconnected.
const usedFor = 24 * time.Hour

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// countLocked records that a connection was opened or closed. Those of nodes do not count: they outlive the
// certificates that they began with, and each node reports its own authority.
func (s *Store) countLocked(c *Conn, change int) {
	if holder, _ := IdentityOf(c.leaf); holder.Kind != Node {
		id := idOf(slices.MaxFunc(c.roots, byExpiry))
		s.clientRoots[id] = rootUse{s.clientRoots[id].open + change, s.now()}
	}
}

// expiringAuthority returns the first to expire of the authorities in a file that this node or its clients depend on.
// If there is none, it returns the one that lasts longest.
func (s *Store) expiringAuthority(of *atomic.Pointer[anchors]) *x509.Certificate {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.clientRoots, func(_ authorityID, u rootUse) bool { return u.open == 0 && s.now().Sub(u.last) > usedFor })
	list, used := of.Load().list, map[authorityID]*x509.Certificate{}
	for _, c := range list {
		id := idOf(c)
		_, byClients := s.clientRoots[id]
		inUse := of == s.clientCAs && byClients || of == s.nodeCAs && id == idOf(s.ownRoot)
		if inUse && (used[id] == nil || byExpiry(c, used[id]) > 0) {
			used[id] = c
		}
	}
	if len(used) == 0 {
		return slices.MaxFunc(list, byExpiry)
	}
	return slices.MinFunc(slices.Collect(maps.Values(used)), byExpiry)
}

// Validities returns a function for each file, which gives the validity of its certificate in use that expires first. The
// keys are node and ca, and public and client_ca if those files are given.
func (s *Store) Validities() map[string]func() Validity {
	uses := map[string]func() Validity{}
	for _, source := range s.sources {
		uses[source.use] = func() Validity {
			c := source.expiring()
			return Validity{c.NotBefore, c.NotAfter}
		}
	}
	return uses
}

func (s *Store) checkExpiry(c *x509.Certificate, flag string) error {
	if !s.now().After(c.NotAfter) {
		return nil
	}
	return fmt.Errorf("the certificate %q of %s expired at %s: renew it", c.Subject, flag, c.NotAfter.Format(time.RFC3339))
}

// Expired returns an error if any certificate in use has expired. s may be nil.
func (s *Store) Expired() error {
	if s == nil {
		return nil
	}
	for _, source := range s.sources {
		if err := s.checkExpiry(source.expiring(), source.files[0].flag); err != nil {
			return err
		}
	}
	return nil
}

// Unusable returns an error if the certificate that clients see has expired, so that none can connect. s may be nil.
func (s *Store) Unusable() error {
	switch {
	case s == nil:
		return nil
	case s.public == s.own:
		return s.checkExpiry(s.own.Load().Leaf, "--tls-cert")
	}
	return s.checkExpiry(s.public.Load().Leaf, "--public-cert")
}

// logExpiry logs once that a certificate in use has expired.
func (s *Store) logExpiry(of *source) {
	err := s.checkExpiry(of.expiring(), of.files[0].flag)
	if err != nil && !of.expired {
		s.cfg.Logger.Error("a certificate in use has expired: new connections fail", "use", of.use, "file", of.files[0].path, "err", err,
			condition.Until(of), condition.Alert("CertificateExpires"))
	}
	of.expired = err != nil
	if !of.expired {
		condition.End(s.cfg.Logger, of)
	}
}
