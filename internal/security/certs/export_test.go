package certs

import (
	"net"
	"time"
)

// Look reads the store's files once, as Follow does four times a second.
func (s *Store) Look() { s.look() }

// Look reads the site's files once.
func (s *Site) Look() { s.store.look() }

// SetHandshakeTime changes how long a listener of this package waits for a handshake. None may be under way.
func SetHandshakeTime(of net.Listener, d time.Duration) {
	l := of.(*listener)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.within = d
}

// DeriveCA returns the CA of a gossip key.
var DeriveCA = deriveCA
