// Package redis keeps snapshots in Redis: a hash for each group, a field for each value.
//
// It uses the commands HSET, HGET, HKEYS, HDEL and PEXPIRE on keys that begin with a prefix,
// and never scans other keys. A group expires when it is no longer needed. A single server, a
// primary behind sentinels and a cluster are supported. Calls are not retried: the caller decides
// when to try again. A [Store] is safe for concurrent use.
package redis

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/file/pemfile"
	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
)

// Config says where the server is.
type Config struct {
	Addrs    []string // host:port; several are a cluster's, or sentinels'
	Username string
	Password string
	// PasswordFile replaces Password. It is read for each new connection, so the password can change
	// while the store is open.
	PasswordFile string
	DB           int
	MasterName   string // of the primary that the sentinels at Addrs know; "" = no sentinels
	SentinelAuth bool   // the sentinels want the user and password too
	Cluster      bool
	TLS          bool
	RootCAs      *x509.CertPool // for TLS; nil = the system's
	Prefix       string         // of all keys
	// CertFile and KeyFile are the PEM files of a client certificate for TLS; "" = none. They are read
	// for each new connection, so the certificate can be renewed while the store is open.
	CertFile, KeyFile string
	// SentinelPassword is that of sentinels that have one of their own, for their default user.
	SentinelPassword string
}

// certificate returns the present client certificate.
func (c *Config) certificate(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	pair, err := pemfile.LoadPair(c.CertFile, c.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("read the client certificate: %w", err)
	}
	return &pair, nil
}

// credentials returns the user and the present password.
func (c *Config) credentials(context.Context) (user, password string, err error) {
	if c.PasswordFile == "" {
		return c.Username, c.Password, nil
	}
	text, err := smallfile.Read(c.PasswordFile)
	return c.Username, strings.TrimRight(string(text), "\r\n"), err
}

// timeout bounds dialling, and each read and write, if a call has more time.
const timeout = 2 * time.Second

// connections is how many calls run at once.
const connections = 16

// A Store keeps values in Redis.
type Store struct {
	// universal is a redis.UniversalClient. With that type in a field, Go would compile wrappers of its hundreds of
	// methods in every package that imports this one.
	universal io.Closer
	prefix    string
}

func clientOf(s *Store) redis.UniversalClient { return s.universal.(redis.UniversalClient) }

var _ snapshot.Store = (*Store)(nil)

// quiet drops what the library logs: its calls return the same errors.
type quiet struct{}

func (quiet) Printf(context.Context, string, ...any) {}

var silence = sync.OnceFunc(func() { redis.SetLogger(quiet{}) })

// Open returns the store of a server, to which it connects when it is first used.
func Open(cfg Config) *Store {
	silence()
	o := &redis.UniversalOptions{
		Addrs: cfg.Addrs, CredentialsProviderContext: cfg.credentials, DB: cfg.DB, MasterName: cfg.MasterName, IsClusterMode: cfg.Cluster,
		DialTimeout: timeout, ReadTimeout: timeout, WriteTimeout: timeout, PoolTimeout: timeout, ContextTimeoutEnabled: true,
		MaxRetries: -1, DialerRetries: 1, PoolSize: connections, SentinelPassword: cfg.SentinelPassword,
		Dialer:          netstack.Dialer(),
		DisableIdentity: true, // CLIENT SETINFO would need a further right, and fill the server's ACL LOG without it
	}
	if cfg.SentinelAuth { // an error comes again with each connection
		o.SentinelUsername, o.SentinelPassword, _ = cfg.credentials(context.Background())
	}
	if cfg.TLS {
		o.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: cfg.RootCAs}
		if cfg.CertFile != "" {
			o.TLSConfig.GetClientCertificate = cfg.certificate
		}
	}
	return &Store{universal: redis.NewUniversalClient(o), prefix: cfg.Prefix + ":"}
}

// failed returns the error of a call. It has the client of a cluster ask for the slots again: a primary
// that is gone sends no redirect, and the library would go on asking it for a minute.
func (s *Store) failed(ctx context.Context, call string, err error) error {
	if cluster, ok := clientOf(s).(*redis.ClusterClient); ok {
		cluster.ReloadState(ctx)
	}
	return fmt.Errorf("%s Redis: %w", call, err)
}

// wrongType reports whether a key holds something else than a hash, and so no value of a snapshot.
func wrongType(err error) bool { return redis.HasErrorPrefix(err, "WRONGTYPE") }

// Put stores all values in one round trip. If a group's key holds no hash, Put fails and removes
// the key.
func (s *Store) Put(ctx context.Context, values []snapshot.Value) error {
	commands, err := clientOf(s).Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := range values {
			v := &values[i]
			p.HSet(ctx, s.prefix+v.Group, v.Name, v.Data)
			if last := i == len(values)-1 || values[i+1].Group != v.Group; last && v.Lasts > 0 {
				p.PExpire(ctx, s.prefix+v.Group, v.Lasts)
			}
		}
		return nil
	})
	for _, c := range commands {
		if wrongType(c.Err()) {
			err = errors.Join(c.Err(), clientOf(s).Do(ctx, "pexpire", c.Args()[1], 0).Err())
		}
	}
	if err != nil {
		return s.failed(ctx, "write to", err)
	}
	return nil
}

// List returns the fields of a group's hash.
func (s *Store) List(ctx context.Context, group string) ([]string, error) {
	names, err := clientOf(s).HKeys(ctx, s.prefix+group).Result()
	if err != nil && !wrongType(err) {
		return nil, s.failed(ctx, "list from", err)
	}
	return names, nil
}

// Get returns a field. The error wraps [chunk.ErrDamaged] if it is larger than any that weir writes.
func (s *Store) Get(ctx context.Context, group, name string) ([]byte, error) {
	v := value{name: name}
	switch err := clientOf(s).Process(ctx, redis.NewRawWriteToCmd(ctx, &v, "hget", s.prefix+group, name)); {
	case wrongType(err):
		return nil, nil
	case errors.Is(err, chunk.ErrDamaged):
		return nil, fmt.Errorf("read %s from Redis: %w", s.prefix+group, err)
	case err != nil:
		return nil, s.failed(ctx, "read from", err)
	}
	return v.bytes(), nil
}

// Delete removes fields.
func (s *Store) Delete(ctx context.Context, group string, names []string) error {
	if len(names) == 0 {
		return nil
	}
	if err := clientOf(s).HDel(ctx, s.prefix+group, names...).Err(); err != nil {
		return s.failed(ctx, "delete from", err)
	}
	return nil
}

// Close closes the connections.
func (s *Store) Close() error { return s.universal.Close() }
