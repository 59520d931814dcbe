package usertoken

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/file/filepoll"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/internal/security/jwks"
)

const (
	// readPause is the least time between two reads of the keys. Files, and servers that fail, are read that often.
	readPause = 5 * time.Second
	// fetchEvery is how often a server is asked while all tokens have known keys.
	fetchEvery   = time.Minute
	fetchTimeout = 5 * time.Second
	// readWait is how long after the start of a read requests wait for it. Proxies wait 500 ms for a verdict.
	readWait = 250 * time.Millisecond

	minSecret = 32 // bytes, as RFC 7518 demands for HS256
	// maxUnknown bounds the ids of unknown keys that are remembered. A forgotten one needs another read.
	maxUnknown = 4096
)

// A source is where keys come from. It has either public keys or a secret, so no public key can serve as a secret.
type source struct {
	algorithms []jose.SignatureAlgorithm
	isFile     bool
	read       func(context.Context) ([]jose.JSONWebKey, error)
}

func sourceOf(cfg *Config) source {
	switch {
	case cfg.SecretFile != "":
		return source{
			algorithms: []jose.SignatureAlgorithm{jose.HS256, jose.HS384, jose.HS512}, isFile: true,
			read: func(context.Context) ([]jose.JSONWebKey, error) { return readSecret(cfg.SecretFile) },
		}
	case cfg.Keys != "" && !cfg.keysAtURL():
		return source{
			algorithms: jwks.Algorithms, isFile: true,
			read: func(context.Context) ([]jose.JSONWebKey, error) { return readFile(cfg.Keys) },
		}
	}
	return source{algorithms: jwks.Algorithms, read: cfg.fetch}
}

func readSecret(path string) ([]jose.JSONWebKey, error) {
	secret, err := jwks.ReadSecret(path)
	if err != nil {
		return nil, err
	}
	if len(secret) < minSecret {
		return nil, fmt.Errorf("the secret in %s can be guessed from any token: use at least %d bytes", path, minSecret)
	}
	return []jose.JSONWebKey{{Key: []byte(secret)}}, nil
}

func readFile(path string) ([]jose.JSONWebKey, error) {
	if filepoll.Irregular(path) {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	text, err := smallfile.Read(path)
	if err != nil {
		return nil, err
	}
	keys, err := jwks.Parse(filetext.Decode(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return keys, nil
}

// fetch reads the keys at their URL, or at the one that the issuer names.
func (c *Config) fetch(ctx context.Context) ([]jose.JSONWebKey, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	reader, from := jwks.Reader{IssuerSetting: "the issuer"}, c.Keys
	if from != "" {
		reader.Client = jwks.NewClient(from, c.RootCAs)
	} else {
		reader.Client = jwks.NewClient(c.Issuer, c.RootCAs)
		found, err := reader.Discover(ctx, c.Issuer)
		if err != nil {
			return nil, err
		}
		from = found.Keys
	}
	keys, err := reader.Keys(ctx, from)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err // the URL may hold a secret
	}
	return keys, err
}

var (
	errNotRead = errors.New("the first read has not ended")
	errEmpty   = errors.New("the key set has no public key for signatures")
)

// A keySet is the outcome of a read. It is immutable.
type keySet struct {
	keys []jose.JSONWebKey // of the last read that succeeded
	// version is 0 before any read has succeeded. It rises when a key is removed or added.
	version uint64
	// read is the number of the last read that succeeded. See keyring.begun.
	read uint64
	err  error // of the last read
}

// A read is one read of the keys that is due or in progress.
type read struct {
	began atomic.Pointer[time.Time] // set by whoever needs it first
	asked chan struct{}             // closed by the one that has set began
	done  chan struct{}             // closed by run when it has ended
}

func newRead() *read { return &read{asked: make(chan struct{}), done: make(chan struct{})} }

// begin asks for the read, and returns when that was first done.
func (r *read) begin() time.Time {
	if r.began.Load() == nil && r.began.CompareAndSwap(nil, new(time.Now())) {
		close(r.asked)
	}
	return *r.began.Load()
}

// A keyring holds the current keys of a source.
type keyring struct {
	source  source
	log     *slog.Logger
	current atomic.Pointer[keySet] // stored by run alone
	next    atomic.Pointer[read]   // nil during the pause after a read
	// begun counts the reads that run has begun.
	begun atomic.Uint64
	// needed is the highest result of firstReadAfter.
	needed atomic.Uint64

	mu sync.Mutex
	// unknown has the result of firstReadAfter, by the hash of a key's id. It is guarded by mu.
	unknown map[[sha256.Size]byte]uint64
}

// newKeyring returns an error if the source is a file that cannot be used.
func newKeyring(from source, log *slog.Logger) (*keyring, error) {
	k := &keyring{source: from, log: log, unknown: map[[sha256.Size]byte]uint64{}}
	k.next.Store(newRead())
	k.current.Store(&keySet{err: errNotRead})
	if !from.isFile {
		return k, nil
	}
	keys, err := from.read(context.Background())
	k.current.Store(k.current.Load().after(0, keys, err))
	return k, k.current.Load().err
}

// after returns the set that follows s after the read of a number. An empty key set is an error, and still withdraws all keys.
func (s *keySet) after(number uint64, keys []jose.JSONWebKey, err error) *keySet {
	if err != nil {
		return &keySet{keys: s.keys, version: s.version, read: s.read, err: fmt.Errorf("%.300s", err.Error())}
	}
	next := &keySet{keys: keys, version: s.version, read: number}
	same := func(a, b jose.JSONWebKey) bool { return a.KeyID == b.KeyID && reflect.DeepEqual(a.Key, b.Key) }
	if !slices.EqualFunc(keys, s.keys, same) {
		next.version++
	}
	if len(keys) == 0 {
		next.err = errEmpty
	}
	return next
}

// firstReadAfter returns the number of the first read that begins after a token first named a key. Only that read can
// show that the provider does not have the key.
func (k *keyring) firstReadAfter(keyID string) uint64 {
	id := sha256.Sum256([]byte(keyID))
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.unknown[id] == 0 {
		if len(k.unknown) == maxUnknown {
			clear(k.unknown)
		}
		k.unknown[id] = k.begun.Load() + 1
		k.needed.Store(k.unknown[id])
	}
	return k.unknown[id]
}

// await asks for a read, unless one has just ended, and returns the newest keys. It waits readWait at most.
func (k *keyring) await(ctx context.Context) *keySet {
	if r := k.next.Load(); r != nil {
		if left := readWait - time.Since(r.begin()); left > 0 {
			wait(ctx, left, r.done)
		}
	}
	return k.current.Load()
}

// run reads the keys when they are due or asked for, until ctx ends.
func (k *keyring) run(ctx context.Context) {
	for r := k.next.Load(); ctx.Err() == nil; {
		r.begin()
		k.refresh(ctx)
		k.next.Store(nil)
		close(r.done)
		wait(ctx, readPause, nil)
		r = newRead()
		k.next.Store(r)
		overdue := k.needed.Load() > k.begun.Load() // a token named an unknown key during the last read or pause
		if !k.source.isFile && k.current.Load().err == nil && !overdue {
			wait(ctx, fetchEvery-readPause, r.asked)
		}
	}
}

// refresh reads the keys once, and logs when reads begin or cease to fail.
func (k *keyring) refresh(ctx context.Context) {
	had, number := k.current.Load(), k.begun.Add(1)
	keys, err := k.source.read(ctx)
	next := had.after(number, keys, err)
	if ctx.Err() != nil {
		return
	}
	k.current.Store(next)
	switch failing := had.err != nil && !errors.Is(had.err, errNotRead); {
	case next.err != nil && !failing:
		k.log.Warn("the keys of users' tokens cannot be read", "err", next.err, "keys_in_use", len(next.keys),
			condition.While(func() bool { return k.current.Load().err != nil }), condition.Alert("TokenKeysStale"))
	case next.err == nil && failing:
		k.log.Info("the keys of users' tokens can be read again")
	}
}

// wait returns when d has passed, ctx has ended or early is closed.
func wait(ctx context.Context, d time.Duration, early <-chan struct{}) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-early:
	}
}
