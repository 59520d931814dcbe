package nodes

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/pemfile"
	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/internal/security/certs"
)

const (
	// maxKey is the most bytes of a key or token.
	maxKey = 16 << 10
	// rereadAfter is how long the content of a file is used before it is read again.
	rereadAfter = 100 * time.Millisecond
)

// secretLike matches an API key, a token or PEM that was given in place of a file's name.
var secretLike = regexp.MustCompile(`weir_[a-z0-9]{12}_[\w-]{20}|^eyJ[\w-]+\.|-----BEGIN`)

// readFile returns the content of the file of a flag.
func readFile(flag, path string) ([]byte, error) {
	text, err := smallfile.Read(path)
	if _, unopened := errors.AsType[*fs.PathError](err); unopened && secretLike.MatchString(path) {
		return nil, console.Usage("%s: takes the name of a file, not its content; only WEIR_KEY holds a key itself", flag)
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	return text, nil
}

// read is readFile, unless a copy of s has read the file.
func (s *Security) read(flag, path string) ([]byte, error) {
	if s.files == nil {
		return readFile(flag, path)
	}
	if text, ok := s.files.byPath[path]; ok {
		return text, nil
	}
	text, err := readFile(flag, path)
	if err == nil {
		s.files.byPath[path] = text
	}
	return text, err
}

// readKey returns the key of --key-file or else of WEIR_KEY, "" if there is none.
func (s *Security) readKey() (string, error) {
	if s.KeyFile == "" {
		text := os.Getenv("WEIR_KEY")
		if strings.TrimSpace(text) == "" {
			return "", nil
		}
		return parseKey("WEIR_KEY", text)
	}
	text, err := s.read("--key-file", s.KeyFile)
	if err != nil {
		return "", err
	}
	return parseKey("--key-file: "+s.KeyFile, string(filetext.Decode(text)))
}

// parseKey returns the key in a text: the key alone, or the JSON that weir auth prints. Its errors quote nothing
// of the text.
func parseKey(source, text string) (string, error) {
	key := strings.TrimSpace(strings.TrimPrefix(text, filetext.Mark))
	if strings.HasPrefix(key, "{") {
		var printed struct{ Key string }
		if json.Unmarshal([]byte(key), &printed) != nil || printed.Key == "" {
			return "", fmt.Errorf(`%s is not JSON with a "key": give what weir auth key create -o json prints, or the key alone`, source)
		}
		key = printed.Key
	}
	switch {
	case key == "":
		return "", fmt.Errorf("%s is empty: put a key into it, as weir auth key create prints one", source)
	case strings.Contains(key, "-----BEGIN"):
		return "", fmt.Errorf("%s has PEM, not an API key: the key of a certificate goes to --tls-key", source)
	case len(key) > maxKey:
		return "", fmt.Errorf("%s has %d bytes: a key or token has at most %d", source, len(key), maxKey)
	case strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }):
		return "", fmt.Errorf("%s has more than a key: leave the key alone in one line", source)
	}
	return key, nil
}

func (s *Security) usesTLS() bool {
	return s.TLS || s.TLSCA != "" || s.TLSCert != "" || s.TLSKey != "" || s.TLSServerName != ""
}

// readTLS returns the config that the flags ask for, nil for plaintext.
func (s *Security) readTLS() (*tls.Config, error) {
	if !s.usesTLS() {
		return nil, nil
	}
	roots, err := s.readRoots()
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: roots, ServerName: s.TLSServerName, MinVersion: tls.VersionTLS12}
	if s.TLSCert == "" {
		if s.TLSKey != "" {
			return nil, console.Usage("--tls-key: give its certificate with --tls-cert; an API key goes to --key-file")
		}
		return config, nil
	}
	list, leaf, err := s.readCertificate("--tls-cert", s.TLSCert)
	if err != nil {
		return nil, err
	}
	if _, err := certs.NodeID(leaf); err == nil {
		return config, nil // from the environment of a node, and no credential
	}
	if s.TLSKey == "" {
		return nil, console.Usage("--tls-cert: give its key with --tls-key; give the nodes' CA with --tls-ca")
	}
	key, err := s.read("--tls-key", s.TLSKey)
	if err != nil {
		return nil, err
	}
	pair, err := pemfile.Pair(list, key)
	if err != nil {
		return nil, fmt.Errorf("--tls-key: %s is not the key of %s: %w", s.TLSKey, s.TLSCert, err)
	}
	config.Certificates = []tls.Certificate{pair}
	// Left to itself, TLS shows no certificate if the node names other authorities, and the node could not say why.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	return config, nil
}

// readRoots returns the authorities that are trusted, nil for those of the system.
func (s *Security) readRoots() (*x509.CertPool, error) {
	if s.TLSCA == "" {
		return nil, nil
	}
	text, err := s.read("--tls-ca", s.TLSCA)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if s.TLS {
		if roots, err = x509.SystemCertPool(); err != nil {
			return nil, fmt.Errorf("--tls: %w", err)
		}
	}
	if err := pemfile.AddRoots(roots, text); err != nil {
		return nil, fmt.Errorf("--tls-ca: %s: %w", s.TLSCA, err)
	}
	return roots, nil
}

// readCertificate returns the certificates of a file, and the first that is no authority, or else the first.
func (s *Security) readCertificate(flag, path string) ([]*x509.Certificate, *x509.Certificate, error) {
	text, err := s.read(flag, path)
	if err != nil {
		return nil, nil, err
	}
	list, err := pemfile.Certificates(text)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %s: %w", flag, path, err)
	}
	return list, list[max(0, slices.IndexFunc(list, func(c *x509.Certificate) bool { return !c.IsCA }))], nil
}

// verify does with a server's chain what a handshake does.
func verify(chain []*x509.Certificate, roots *x509.CertPool, host string) error {
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, DNSName: host})
	return err
}

// rereading returns a function that returns what read last gave without an error, beginning with last. It is
// safe for concurrent use.
func rereading[T any](last T, read func() (T, error), unusable func(error)) func() T {
	var mu sync.Mutex
	readAt := time.Now()
	return func() T {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(readAt) < rereadAfter {
			return last
		}
		if now, err := read(); err != nil {
			unusable(err)
		} else {
			last = now
		}
		readAt = time.Now()
		return last
	}
}
