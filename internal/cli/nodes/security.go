package nodes

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/listen"
	"github.com/weir-io/weir/internal/base/loopback"
	"github.com/weir-io/weir/internal/base/netstack/grpcdial"
	"github.com/weir-io/weir/internal/cli/console"
)

// Security has the flags by which a command trusts nodes and says who calls. The zero value is plaintext, with
// the key in WEIR_KEY if there is one.
type Security struct {
	TLSCA         string `name:"tls-ca" env:"WEIR_TLS_CA" placeholder:"FILE" help:"CA certificates of the nodes' certificates; turns TLS on (${env})."`
	TLSCert       string `name:"tls-cert" env:"WEIR_TLS_CERT" placeholder:"FILE" help:"A client's certificate, as credential; turns TLS on (${env})."`
	TLSKey        string `name:"tls-key" env:"WEIR_TLS_KEY" placeholder:"FILE" help:"Key of that certificate (${env})."`
	TLS           bool   `name:"tls" env:"WEIR_TLS" help:"Use TLS, and trust the system's CAs too (${env})."`
	TLSServerName string `name:"tls-server-name" env:"WEIR_TLS_SERVER_NAME" placeholder:"HOST" help:"Host name to expect in the nodes' certificates; default: the host of --addr (${env})."`
	KeyFile       string `env:"WEIR_KEY_FILE" placeholder:"FILE" help:"File with an API key or an OIDC token; default: the key in WEIR_KEY (${env})."`
	PlaintextKey  bool   `env:"WEIR_PLAINTEXT_KEY" help:"Send the key beyond loopback even without TLS (${env})."`

	loaded *loaded      // set by Load
	files  *sharedFiles // may be nil
}

// sharedFiles lets copies of a Security read each file once between them. It is guarded by loading.
type sharedFiles struct{ byPath map[string][]byte }

// loading is held by Load. It is not a field because flags are copied.
var loading sync.Mutex

// loaded is what the files of a Security held.
type loaded struct {
	tls *tls.Config // nil = plaintext
	key string
}

// An unusableError says that the flags of TLS and key cannot be used as they are.
type unusableError struct{ error }

func (e *unusableError) Unwrap() error { return e.error }

// ErrPlaintextKey is the error of a command that would send its key to another machine unencrypted.
var ErrPlaintextKey error = &unusableError{console.Usage(
	"a key is not sent beyond loopback without TLS: give --tls-ca, or --plaintext-key if others may read the key on its way")}

// Load reads the files, once: they may be pipes. The other methods call it, and may do so concurrently.
// Call it first if s is to be copied.
func (s *Security) Load() error {
	loading.Lock()
	defer loading.Unlock()
	if s.loaded != nil {
		return nil
	}
	config, err := s.readTLS()
	if err != nil {
		return &unusableError{err}
	}
	key, err := s.readKey()
	if err != nil {
		return &unusableError{err}
	}
	s.loaded = &loaded{config, key}
	return nil
}

// HasCredential reports whether a key or a client's certificate is given, and can be read.
func (s *Security) HasCredential() bool {
	return s.Load() == nil && (s.loaded.key != "" || s.loaded.tls != nil && len(s.loaded.tls.Certificates) > 0)
}

// Options returns the options of a client. If unusable is not nil, the client reads changed files again, and
// unusable is told of those that it cannot use.
func (s *Security) Options(unusable func(error)) ([]client.Option, error) {
	if err := s.Load(); err != nil {
		return nil, err
	}
	opts := []client.Option{client.WithKey(s.loaded.key)}
	if unusable != nil && s.KeyFile != "" && regular(s.KeyFile) {
		key := rereading(s.loaded.key, s.readKey, unusable)
		opts[0] = client.WithKeyFunc(func(context.Context) (string, error) { return key(), nil })
	}
	if s.loaded.tls != nil && unusable != nil && regular(s.TLSCA, s.TLSCert, s.TLSKey) {
		opts = append(opts, client.WithTLSFunc(rereading(s.loaded.tls, s.readTLS, unusable)))
	} else if s.loaded.tls != nil {
		opts = append(opts, client.WithTLS(s.loaded.tls))
	}
	if s.PlaintextKey {
		opts = append(opts, client.WithPlaintextKey())
	}
	return opts, nil
}

// regular reports whether all files that are named can be read more than once.
func regular(paths ...string) bool {
	for _, path := range paths {
		if info, err := os.Stat(path); path != "" && (err != nil || !info.Mode().IsRegular()) {
			return false
		}
	}
	return true
}

// Client returns a client of the nodes at the values of --addr.
func (s *Security) Client(addrs []string, more ...client.Option) (*client.Client, error) {
	opts, err := s.Options(nil)
	if err != nil {
		return nil, err
	}
	c, err := client.New(Addresses(addrs), append(opts, more...)...)
	if errors.Is(err, client.ErrPlaintextKey) {
		return nil, ErrPlaintextKey
	} else if err != nil {
		return nil, fmt.Errorf("--addr: %w", err)
	}
	return c, nil
}

// Dial is the function [Dial] with TLS and key.
func (s *Security) Dial(addr string) (*grpc.ClientConn, error) {
	if err := s.Load(); err != nil {
		return nil, err
	}
	if s.loaded.tls == nil && s.loaded.key == "" {
		return Dial(addr)
	}
	addr = Reachable(strings.TrimPrefix(addr, dnsScheme), grpcPort)
	transport := insecure.NewCredentials()
	switch _, socket := listen.Socket(addr); {
	case socket:
	case s.loaded.tls != nil:
		transport = credentials.NewTLS(s.loaded.tls)
	case !s.PlaintextKey && !onLoopback(addr):
		return nil, ErrPlaintextKey
	}
	opts := []grpc.DialOption{
		grpc.WithNoProxy(), grpc.WithTransportCredentials(transport),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(bounds.MaxAnswer)),
	}
	if s.loaded.key != "" {
		opts = append(opts, grpc.WithPerRPCCredentials(bearer{"authorization": "Bearer " + s.loaded.key}))
	}
	conn, err := grpcdial.NewClient("passthrough:///"+addr, opts...)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", addr, err)
	}
	return conn, nil
}

func onLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr) // Reachable has made it
	return loopback.Host(strings.ToLower(host))
}

// A bearer is the metadata of every call of a bare connection.
type bearer map[string]string

// GetRequestMetadata returns b.
func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return b, nil
}

// RequireTransportSecurity is false: Dial has decided where the key may go.
func (bearer) RequireTransportSecurity() bool { return false }

// OwnNodeTLS returns the config for one connection to a node, nil for plaintext. Beside what the flags trust it
// accepts the very certificate in publicCert or --tls-cert, so that the settings of a node reach that node
// under any address. It shows no certificate itself.
func (s *Security) OwnNodeTLS(addr, publicCert string) (*tls.Config, error) {
	if _, socket := listen.Socket(addr); socket || !s.usesTLS() && publicCert == "" {
		return nil, nil
	}
	roots, err := s.readRoots()
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(addr) // Reachable has made it
	config := &tls.Config{RootCAs: roots, ServerName: cmp.Or(s.TLSServerName, host), MinVersion: tls.VersionTLS12}
	flag, path := "--public-cert", publicCert
	if path == "" {
		flag, path = "--tls-cert", s.TLSCert
	}
	if path == "" {
		return config, nil
	}
	_, own, err := s.readCertificate(flag, path)
	if err != nil {
		return nil, err
	}
	config.InsecureSkipVerify = true //nolint:gosec // VerifyConnection verifies
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if state.PeerCertificates[0].Equal(own) {
			return nil
		}
		return verify(state.PeerCertificates, roots, config.ServerName)
	}
	return config, nil
}
