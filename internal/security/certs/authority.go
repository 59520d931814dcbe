package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/file/pemfile"
	"github.com/weir-io/weir/internal/file/smallfile"
)

// authorityName is the name of an authority's files, without their extensions.
const authorityName = "ca"

// A Validity is the time in which a certificate is valid.
type Validity struct{ NotBefore, NotAfter time.Time }

// Lifetime returns the length of the validity.
func (v Validity) Lifetime() time.Duration { return v.NotAfter.Sub(v.NotBefore) }

// ValidFor returns a validity that ends d after now. It begins an hour ago, for machines whose clocks are behind.
func ValidFor(now time.Time, d time.Duration) Validity {
	return Validity{now.Add(-time.Hour), now.Add(d)}
}

// Files are the paths of a certificate and its key.
type Files struct{ Cert, Key string }

func filesOf(dir, name string) Files {
	return Files{filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")}
}

// An Authority issues certificates into its directory.
type Authority struct {
	Files       Files // ca.crt and ca.key
	Certificate *x509.Certificate

	dir   string
	key   crypto.PrivateKey
	chain []byte // the intermediate authorities in PEM, which follow each certificate that is issued
}

// NewAuthority makes an authority in dir, and dir if it is missing. It never replaces one: the error then
// wraps [fs.ErrExist].
func NewAuthority(dir string, valid Validity) (*Authority, error) {
	files := filesOf(dir, authorityName)
	for _, path := range []string{files.Key, files.Cert} {
		if _, err := os.Lstat(path); err == nil {
			return nil, fmt.Errorf("%s: %w", path, fs.ErrExist)
		}
	}
	// The names of two authorities differ, so that a client can tell from a server's list which certificate to show.
	cert, key, err := sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: "weir CA " + rand.Text()[:8]}, NotBefore: valid.NotBefore, NotAfter: valid.NotAfter,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, nil)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := atomicfile.Create(files.Key, key, secretMode); err != nil {
		return nil, err
	}
	if err := atomicfile.Create(files.Cert, cert, publicMode); err != nil {
		return nil, errors.Join(err, os.Remove(files.Key))
	}
	return OpenAuthority(dir)
}

// OpenAuthority returns the authority in dir. Its ca.crt may hold other authorities too, as during a rotation.
func OpenAuthority(dir string) (*Authority, error) {
	files := filesOf(dir, authorityName)
	list, err := Read(files.Cert)
	if err != nil {
		return nil, err
	}
	key, err := smallfile.Read(files.Key)
	if err != nil {
		return nil, err
	}
	pair, err := pemfile.Pair(list, key)
	if err != nil {
		return nil, fmt.Errorf("%s is not the key of %s: %w", files.Key, files.Cert, err)
	}
	if !pair.Leaf.IsCA {
		return nil, fmt.Errorf("%s is not a CA certificate", files.Cert)
	}
	chain := slices.DeleteFunc(pemfile.Chain(pair.Leaf, list), selfIssued)
	return &Authority{Files: files, Certificate: pair.Leaf, dir: dir, key: pair.PrivateKey, chain: pemfile.Encode(chain...)}, nil
}

// IssueNode writes ID.crt and ID.key for a node, valid as a server and as a client. hosts are the names and
// addresses under which clients dial it; those of loopback are added. Earlier files of that node are replaced.
func (a *Authority) IssueNode(id string, hosts []string, valid Validity) (Files, error) {
	c := &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	for _, host := range slices.Concat(hosts, []string{"localhost", "127.0.0.1", "::1"}) {
		if err := addHost(c, host); err != nil {
			return Files{}, err
		}
	}
	return a.issue(Identity{Node, id}, c, valid)
}

// IssueClient writes NAME.crt and NAME.key for a client. Earlier files of that client are replaced.
func (a *Authority) IssueClient(name string, valid Validity) (Files, error) {
	return a.issue(Identity{Client, name}, &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}, valid)
}

// CheckName returns why no certificate is issued for a node's id or a client's name, nil if one is.
func CheckName(name string) error {
	switch {
	case !bounds.IsName(name):
		return fmt.Errorf("%q is not a name: use %s", name, bounds.NameRule)
	case strings.EqualFold(name, authorityName): // some file systems ignore case
		return fmt.Errorf("%q is the name of the CA's own files: choose another", name)
	}
	return nil
}

// CheckHost returns why a certificate cannot name a host, nil if it can.
func CheckHost(host string) error { return addHost(&x509.Certificate{}, host) }

var hostName = regexp.MustCompile(`^(\*\.)?[a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})*$`)

const maxHostName = 253 // bytes

// addHost adds a DNS name or an IP address to a certificate, unless it has it.
func addHost(c *x509.Certificate, host string) error {
	if addr, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		if ip := net.IP(addr.AsSlice()); !slices.ContainsFunc(c.IPAddresses, ip.Equal) {
			c.IPAddresses = append(c.IPAddresses, ip)
		}
		return nil
	}
	name := strings.TrimSuffix(strings.ToLower(host), ".")
	if len(name) > maxHostName || !hostName.MatchString(name) {
		return fmt.Errorf("%q is neither a DNS name nor an IP address: give it in ASCII, without a scheme or port", host)
	}
	if !slices.Contains(c.DNSNames, name) {
		c.DNSNames = append(c.DNSNames, name)
	}
	return nil
}

// issue completes c for its holder, and writes it with a new key.
func (a *Authority) issue(id Identity, c *x509.Certificate, valid Validity) (Files, error) {
	if err := CheckName(id.Name); err != nil {
		return Files{}, err
	}
	files := filesOf(a.dir, id.Name)
	if before, err := Read(files.Cert); err == nil {
		if holder, _ := IdentityOf(before[0]); holder != id {
			return Files{}, fmt.Errorf("%s is not a certificate of %s: choose another name, or move that file away", files.Cert, id)
		}
	}
	c.Subject, c.URIs = pkix.Name{CommonName: id.Name}, append(c.URIs, id.url())
	c.NotBefore, c.NotAfter = valid.NotBefore, valid.NotAfter
	c.KeyUsage, c.BasicConstraintsValid = x509.KeyUsageDigitalSignature, true
	cert, key, err := sign(c, a)
	if err != nil {
		return Files{}, err
	}
	return files, replace(files, append(cert, a.chain...), key)
}

// sign returns a certificate for a new key, and that key, in PEM. Without an authority it signs itself.
func sign(c *x509.Certificate, by *Authority) (cert, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("make a key: %w", err)
	}
	if by == nil {
		by = &Authority{Certificate: c, key: private}
	}
	if cert, err = x509.CreateCertificate(rand.Reader, c, by.Certificate, private.Public(), by.key); err != nil {
		return nil, nil, fmt.Errorf("sign a certificate: %w", err)
	}
	if key, err = x509.MarshalPKCS8PrivateKey(private); err != nil {
		return nil, nil, fmt.Errorf("encode a key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: certBlock, Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: keyBlock, Bytes: key}), nil
}
