// Package usertoken verifies the JWTs that end users send to a service, so that their claims can be attributes of a
// check. Such a token gives no right in weir.
//
// A [Verifier] is safe for concurrent use. It starts no goroutine: its owner calls [Verifier.Run], which alone reads
// keys after the start. A slow provider therefore cannot make a request miss its deadline, and pass without a limit.
package usertoken

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/security/jwks"
)

// Config says which tokens are valid.
type Config struct {
	// Issuer is the iss of the tokens. Without Keys and SecretFile, it is the URL of an OpenID provider that has the keys.
	Issuer string
	// Audience must be in the aud of the tokens. Issuer and all audiences may be empty only with SecretFile.
	Audience string
	Keys     string // file or URL of a JSON Web Key Set
	// SecretFile has the shared secret of tokens that are signed with HMAC.
	SecretFile string
	RootCAs    *x509.CertPool // verify the server of the keys; nil = those of the system
	Logger     *slog.Logger   // nil discards
	// Audiences has further audiences, separated by commas. A token needs one of them, or Audience.
	Audiences string
	// AudienceClaim names the claim that has the audience of a token without aud, such as client_id.
	AudienceClaim string
}

// Enabled reports whether any tokens are to be verified.
func (c *Config) Enabled() bool {
	return c.Issuer+c.Audience+c.Audiences+c.AudienceClaim+c.Keys+c.SecretFile != ""
}

// AllAudiences returns Audience and Audiences as one list, without empty ones.
func (c *Config) AllAudiences() (all []string) {
	if c.Audience != "" {
		all = append(all, c.Audience)
	}
	for audience := range strings.SplitSeq(c.Audiences, ",") {
		audience = strings.TrimSpace(audience)
		if audience != "" {
			all = append(all, audience)
		}
	}
	return all
}

func (c *Config) keysAtURL() bool { return strings.Contains(c.Keys, "://") }

// Check returns why the settings cannot work. It reads no file, and repeats no URL, which may hold a password.
func (c *Config) Check() error {
	hasAudience := len(c.AllAudiences()) > 0
	switch {
	case !hasAudience && c.Audiences+c.AudienceClaim != "":
		return errors.New("the audience is missing: give the value that the users' tokens must have")
	case c.SecretFile != "" && c.Keys != "":
		return errors.New("there are both public keys and a shared secret: give one of them")
	case c.SecretFile != "":
		return nil
	case c.Issuer == "":
		return errors.New("the issuer is missing: give the iss of the users' tokens, or the file of a shared secret")
	case !hasAudience:
		return errors.New("the audience is missing, so tokens for other services would count: give the aud of the users' tokens")
	case c.Keys == "":
		if err := jwks.CheckIssuer(c.Issuer); err != nil {
			return fmt.Errorf("the issuer: %w", err)
		}
	case c.keysAtURL():
		u, err := url.Parse(c.Keys)
		if err != nil || u.Hostname() == "" || (u.Scheme != "https" && !jwks.PlainOnLoopback(u)) {
			return errors.New("anybody on the way could forge the keys: give a file, an https URL, or http on loopback")
		}
	}
	return nil
}

// A Fault says why a request has no valid token.
type Fault uint8

// The faults.
const (
	Valid      Fault = iota
	Missing          // there is no bearer token
	Repeated         // the field Authorization is there twice
	Malformed        // it is not a JWT, is too long, or has no exp
	Algorithm        // it is unsigned, or its algorithm does not fit the kind of keys
	Issuer           // it has another iss
	Audience         // it has another aud
	Expired          // its exp has passed
	Early            // its nbf lies ahead
	UnknownKey       // no key has its kid and type
	Signature        // the signature is wrong
	NoKeys           // the keys have never been read, or not since a token first named this one
)

var faultNames = [...]string{
	Valid: "valid", Missing: "missing", Repeated: "repeated", Malformed: "malformed", Algorithm: "algorithm",
	Issuer: "issuer", Audience: "audience", Expired: "expired", Early: "early", UnknownKey: "unknown_key",
	Signature: "signature", NoKeys: "no_keys",
}

// String returns the name of a fault in metrics.
func (f Fault) String() string { return faultNames[f] }

// manyInvalid is the number of invalid tokens in a row that suggests a wrong setting. Single ones are ordinary.
const manyInvalid = 10

// A Streak counts the invalid tokens since the last valid one. The zero Streak is ready, and it is safe for concurrent use.
type Streak struct{ invalid atomic.Int64 }

// Add records the result of a verification, and reports whether it is one of many invalid tokens in a row.
func (s *Streak) Add(fault Fault) (many bool) {
	switch fault {
	case Missing, Repeated:
		return false
	case Valid:
		if s.invalid.Load() != 0 {
			s.invalid.Store(0)
		}
		return false
	}
	return s.invalid.Add(1) >= manyInvalid
}

// Claims are the payload of a valid token. They are shared between requests, and must not be changed.
type Claims map[string]any

// Text returns a claim that is a string, a number, a boolean, or a list of one of these. It returns "" for any other.
// Dots in the name lead to nested claims.
func (c Claims) Text(name string) string {
	value := jwks.Claim(c, name)
	if list, ok := value.([]any); ok && len(list) == 1 {
		value = list[0]
	}
	switch v := value.(type) {
	case string:
		return v
	case json.Number:
		return string(v)
	case bool:
		return strconv.FormatBool(v)
	}
	return ""
}

// A Verifier verifies tokens, and remembers the valid ones.
type Verifier struct {
	cfg Config
	// audiences is empty if any token will do.
	audiences []string
	now       func() int64 // nanoseconds since the Unix epoch
	keys      *keyring
	seen      cache
	faults    [len(faultNames)]atomic.Uint64
}

// New returns a Verifier, or why its settings or its file cannot be used. It asks no server. now returns nanoseconds
// since the Unix epoch; nil = the system's clock.
func New(cfg Config, now func() int64) (*Verifier, error) {
	if err := cfg.Check(); err != nil {
		return nil, err
	}
	if now == nil {
		now = func() int64 { return time.Now().UnixNano() }
	}
	keys, err := newKeyring(sourceOf(&cfg), cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)))
	if err != nil {
		return nil, err
	}
	return &Verifier{cfg: cfg, audiences: cfg.AllAudiences(), now: now, keys: keys}, nil
}

// Run keeps the keys current until ctx ends.
func (v *Verifier) Run(ctx context.Context) { v.keys.run(ctx) }

// KeysErr returns why the last read of the keys has failed, or nil. The keys of an earlier read stay in use.
func (v *Verifier) KeysErr() error { return v.keys.current.Load().err }

// HasKeys reports whether the keys have ever been read.
func (v *Verifier) HasKeys() bool { return v.keys.current.Load().version > 0 }

// Faults returns how many requests had no valid token, by the names of the faults.
func (v *Verifier) Faults() map[string]uint64 {
	all := map[string]uint64{}
	for f := Missing; int(f) < len(faultNames); f++ {
		all[f.String()] = v.faults[f].Load()
	}
	return all
}

// Verify returns the claims of a request's bearer token, or counts and returns a fault. It does not allocate for a
// token that it remembers.
func (v *Verifier) Verify(r *http.Request) (Claims, Fault) {
	claims, fault := v.claimsOf(r)
	if fault != Valid {
		v.faults[fault].Add(1)
	}
	return claims, fault
}

func (v *Verifier) claimsOf(r *http.Request) (Claims, Fault) {
	fields := r.Header["Authorization"]
	switch {
	case len(fields) == 0:
		return nil, Missing
	case len(fields) > 1:
		return nil, Repeated
	}
	scheme, token, _ := strings.Cut(fields[0], " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return nil, Missing
	}
	token = strings.TrimLeft(token, " ")
	known, seen := v.seen.get(token)
	if seen && v.now() >= known.expires {
		return nil, Expired
	}
	if seen && known.keys == v.keys.current.Load().version {
		return known.claims, Valid
	}
	fresh, fault := v.verify(r.Context(), token)
	if fault == Valid {
		v.seen.put(token, fresh, v.now())
	}
	return fresh.claims, fault
}
