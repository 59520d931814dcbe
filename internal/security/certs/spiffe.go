package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/weir-io/weir/internal/base/bounds"
)

// SPIFFE says which SPIFFE ids name nodes and clients. A mesh gives every workload a certificate of the same
// authority, so an id outside these prefixes names nobody. An empty prefix matches no id.
type SPIFFE struct {
	Nodes   string // Nodes/ID is the node ID
	Clients string // Clients/A/B is the principal spiffe:A:B
}

var spiffeID = regexp.MustCompile(`^spiffe://[a-z0-9._-]+(/[A-Za-z0-9._-]+)*$`)

// Check returns an error, which names its flag, if the prefixes cannot be used.
func (s SPIFFE) Check() error {
	nodes, clients := strings.TrimSuffix(s.Nodes, "/"), strings.TrimSuffix(s.Clients, "/")
	switch {
	case s.Nodes != "" && (!spiffeID.MatchString(nodes) || strings.Count(nodes, "/") < 3):
		return fmt.Errorf("--spiffe-nodes: %.200q is not a SPIFFE id with a path: write spiffe://example.org/weir", s.Nodes)
	case s.Clients != "" && !spiffeID.MatchString(clients):
		return fmt.Errorf("--spiffe-clients: %.200q is not a SPIFFE id: write spiffe://example.org", s.Clients)
	case nodes != "" && nodes == clients:
		return errors.New("--spiffe-nodes: it equals --spiffe-clients, so clients would be nodes: give nodes a path of their own")
	}
	return nil
}

// SPIFFEID returns the SPIFFE id of a certificate, or "" if it has none. It must be the only URI.
func SPIFFEID(c *x509.Certificate) string {
	if len(c.URIs) != 1 || c.IsCA || !spiffeID.MatchString(c.URIs[0].String()) {
		return ""
	}
	return c.URIs[0].String()
}

// named returns a copy of c that has the weir:// URI which its SPIFFE id stands for, or else c. It runs once for each
// handshake, so that [IdentityOf] needs neither settings nor memory for each call.
func (s SPIFFE) named(c *x509.Certificate) *x509.Certificate {
	id := SPIFFEID(c)
	below := func(prefix string) (string, bool) { return strings.CutPrefix(id, strings.TrimSuffix(prefix, "/")+"/") }
	var holder Identity
	if rest, ok := below(s.Nodes); ok && !strings.Contains(rest, "/") {
		holder = Identity{Node, rest}
	} else if rest, ok := below(s.Clients); ok {
		holder = Identity{Client, "spiffe:" + strings.ReplaceAll(rest, "/", ":")}
	}
	if !bounds.IsName(holder.Name) {
		return c
	}
	named := *c
	named.URIs = []*url.URL{holder.url()}
	return &named
}
