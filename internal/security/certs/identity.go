package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/weir-io/weir/internal/base/bounds"
)

// scheme is that of the URI that names the holder of a certificate.
const scheme = "weir"

// A Kind says what holds a certificate.
type Kind string

// The kinds of holders.
const (
	Node   Kind = "node"
	Client Kind = "client"
)

// An Identity is the holder of a certificate.
type Identity struct {
	Kind Kind
	Name string // a node's id or a principal's name
}

// String returns the identity as its URI.
func (i Identity) String() string { return scheme + "://" + string(i.Kind) + "/" + i.Name }

func (i Identity) url() *url.URL {
	return &url.URL{Scheme: scheme, Host: string(i.Kind), Path: "/" + i.Name}
}

const uriForms = "weir://node/NODE_ID or weir://client/NAME"

var (
	errNoIdentity = errors.New("the certificate has no URI SAN " + uriForms)
	errIdentities = errors.New("the certificate has more than one weir:// URI SAN")
	errBadURI     = errors.New("the certificate's weir:// URI SAN is not " + uriForms + ", with a name of " + bounds.NameRule)
)

// IdentityOf returns the holder that a certificate names. It verifies nothing and allocates nothing. URIs of
// other schemes are ignored, and c may be nil.
func IdentityOf(c *x509.Certificate) (Identity, error) {
	if c == nil {
		return Identity{}, errNoIdentity
	}
	var u *url.URL
	for _, uri := range c.URIs {
		if uri.Scheme != scheme {
			continue
		}
		if u != nil {
			return Identity{}, errIdentities
		}
		u = uri
	}
	if u == nil {
		return Identity{}, errNoIdentity
	}
	id := Identity{Kind(u.Host), strings.TrimPrefix(u.Path, "/")}
	plain := u.User == nil && u.RawQuery == "" && !u.ForceQuery && u.Fragment == ""
	if !plain || id.Kind != Node && id.Kind != Client || !bounds.IsName(id.Name) {
		return Identity{}, errBadURI
	}
	return id, nil
}

// ClientName returns the name in a client's certificate, and false for any other certificate and for nil.
func ClientName(c *x509.Certificate) (string, bool) {
	if id, _ := IdentityOf(c); id.Kind == Client {
		return id.Name, true
	}
	return "", false
}

// NodeID returns the id in a node's certificate, or why c is none.
func NodeID(c *x509.Certificate) (string, error) {
	id, err := IdentityOf(c)
	if err != nil {
		return "", err
	}
	if id.Kind != Node {
		return "", fmt.Errorf("the certificate is a client's, %s, and not a node's", id)
	}
	return id.Name, nil
}
