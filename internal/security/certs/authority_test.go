package certs_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/errtest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func aDay() certs.Validity { return certs.ValidFor(time.Now(), 24*time.Hour) }

func newAuthority(t *testing.T) *certs.Authority {
	return must(certs.NewAuthority(t.TempDir(), aDay()))
}

func TestIdentityOf(t *testing.T) {
	for uris, want := range map[string]string{ // "" = none
		"weir://node/a":                   "weir://node/a",
		"weir://node/eu:a.1":              "weir://node/eu:a.1",
		"spiffe://x/y weir://client/shop": "weir://client/shop",
		"":                                "",
		"weir://node/a weir://node/a":     "",
		"weir://client/a weir://node/a":   "",
		"weir://node/":                    "",
		"weir://node/a/b":                 "",
		"weir://node/a?b":                 "",
		"weir://node/a#b":                 "",
		"weir://b@node/a":                 "",
		"weir://node:1/a":                 "",
		"weir://admin/a":                  "",
		"weir:node/a":                     "",
	} {
		c := &x509.Certificate{}
		for uri := range strings.FieldsSeq(uris) {
			c.URIs = append(c.URIs, must(url.Parse(uri)))
		}
		id, err := certs.IdentityOf(c)
		if !errtest.ContainsIf(want == "", err, "URI SAN") || err == nil && id.String() != want {
			t.Errorf("IdentityOf(%q) = %v, %v, want %q", uris, id, err, want)
		}
		if _, ok := certs.ClientName(c); ok != strings.HasPrefix(want, "weir://client/") {
			t.Errorf("ClientName(%q) reports %v", uris, ok)
		}
	}
}

func TestAuthorityIssuesAndRenews(t *testing.T) {
	dir := t.TempDir()
	ca := must(certs.NewAuthority(dir, aDay()))
	var serials []string
	for range 2 {
		files := must(must(certs.OpenAuthority(dir)).IssueNode("eu:a.1", []string{"A.example", "10.0.0.1", "localhost"}, aDay()))
		leaf := must(tls.LoadX509KeyPair(files.Cert, files.Key)).Leaf
		for _, host := range []string{"a.example", "10.0.0.1", "localhost", "127.0.0.1", "::1"} {
			if _, err := leaf.Verify(x509.VerifyOptions{Roots: certs.Pool(ca.Certificate), DNSName: host}); err != nil {
				t.Errorf("as %s: %v", host, err)
			}
		}
		if id, err := certs.NodeID(leaf); id != "eu:a.1" {
			t.Errorf("NodeID = %q, %v", id, err)
		}
		for _, key := range []string{files.Key, ca.Files.Key} {
			if mode := must(os.Stat(key)).Mode(); mode != 0o600 {
				t.Errorf("%s has mode %v", key, mode)
			}
		}
		serials = append(serials, leaf.SerialNumber.String())
	}
	if serials[0] == serials[1] {
		t.Error("the certificate was not renewed")
	}
	if _, err := certs.NewAuthority(dir, aDay()); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a second authority: %v, want fs.ErrExist", err)
	}
	for _, name := range []string{"", "ca", "CA", "../x", "a/b", "eu:a.1"} { // the last is a node's
		if _, err := ca.IssueClient(name, aDay()); !errtest.Contains(err, "is not a name", "choose another") {
			t.Errorf("client %q got a certificate, or the error is wrong: %v", name, err)
		}
	}
	for _, host := range []string{"", "a:7070", "https://a", "a b", "a..b"} {
		if _, err := ca.IssueNode("b", []string{host}, aDay()); !errtest.Contains(err, "neither a DNS name nor") {
			t.Errorf("host %q got a certificate, or the error is wrong: %v", host, err)
		}
	}
	if left := must(os.ReadDir(dir)); len(left) != 4 || !must(certs.OpenAuthority(dir)).Certificate.Equal(ca.Certificate) {
		t.Errorf("the directory has %v, want the files of the first authority and one node", left)
	}
}
