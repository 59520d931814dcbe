package login

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/weir-io/weir/clock"
	"github.com/weir-io/weir/internal/security/auth"
)

const (
	maxToken  = 16 << 10 // bytes
	maxTokens = 10_000   // verified tokens that are remembered
)

// algorithms are those that a token may be signed with. All are asymmetric, whatever the provider announces.
var algorithms = []string{
	oidc.RS256, oidc.RS384, oidc.RS512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.ES256, oidc.ES384, oidc.ES512, oidc.EdDSA,
}

// OIDC says which tokens are credentials.
type OIDC struct {
	Issuer     string // URL of the provider, as its tokens name it; see [CheckIssuer]
	Audience   string
	RolesClaim string // its name, or a path with dots; default: roles
}

// tokens verifies OIDC tokens, and remembers the good ones until they expire.
type tokens struct {
	cfg      OIDC
	clock    clock.Clock
	provider *provider

	mu   sync.RWMutex
	seen map[[sha256.Size]byte]verified // guarded by mu: by the hash of the token
}

type verified struct {
	caller  auth.Caller
	expires time.Time
}

func newTokens(cfg Config) *tokens {
	cfg.OIDC.RolesClaim = cmp.Or(cfg.OIDC.RolesClaim, "roles")
	return &tokens{cfg: cfg.OIDC, clock: cfg.Clock, provider: newProvider(cfg), seen: map[[sha256.Size]byte]verified{}}
}

func (t *tokens) now() time.Time { return time.Unix(0, t.clock.Now()) }

// caller returns whom a token stands for. If throttled is set, only a token that was seen before does.
func (t *tokens) caller(ctx context.Context, token string, throttled bool) (auth.Caller, *auth.Failure) {
	if len(token) > maxToken || strings.Count(token, ".") != 2 {
		return auth.Caller{}, &auth.Failure{Reason: auth.Malformed, Message: "the credential is neither an API key nor a signed token of at most 16 KiB"}
	}
	hash := sha256.Sum256([]byte(token))
	t.mu.RLock()
	v, seen := t.seen[hash]
	t.mu.RUnlock()
	if !seen {
		if throttled {
			return auth.Caller{}, &auth.Failure{
				Reason: auth.Unavailable, Message: "no new token is verified while many logins from this address fail: try again later",
			}
		}
		var bad *auth.Failure
		if v, bad = t.verify(ctx, token); bad != nil {
			return auth.Caller{}, bad
		}
		t.remember(hash, v)
	}
	if !t.now().Before(v.expires) {
		return auth.Caller{}, expiredToken(v.caller.Credential)
	}
	return v.caller, nil
}

func expiredToken(credential string) *auth.Failure {
	return &auth.Failure{Reason: auth.Expired, Credential: credential, Message: "the token has expired: get a new one from the provider"}
}

// remember keeps a verified token. If there are too many, it drops the expired ones, and any others until a
// tenth of the room is free.
func (t *tokens) remember(hash [sha256.Size]byte, v verified) {
	now := t.now()
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.seen) >= maxTokens {
		for h, old := range t.seen {
			if !now.Before(old.expires) {
				delete(t.seen, h)
			}
		}
		for h := range t.seen {
			if len(t.seen) <= maxTokens-maxTokens/10 {
				break
			}
			delete(t.seen, h)
		}
	}
	t.seen[hash] = v
}

// A signatureCheck is the key set of one verification. It keeps its outcome, of which the library's error has
// only the text.
type signatureCheck struct {
	provider *provider
	asked    bool
	err      error
}

// VerifySignature implements oidc.KeySet.
func (s *signatureCheck) VerifySignature(ctx context.Context, token string) (payload []byte, _ error) {
	s.asked = true
	payload, s.err = s.provider.verify(ctx, token)
	return payload, s.err
}

// verify checks a token's signature and claims. Its refusals repeat nothing of the token.
func (t *tokens) verify(ctx context.Context, token string) (verified, *auth.Failure) {
	check := &signatureCheck{provider: t.provider}
	cfg := &oidc.Config{ClientID: t.cfg.Audience, SupportedSigningAlgs: algorithms, Now: t.now}
	good, err := oidc.NewVerifier(t.cfg.Issuer, check, cfg).Verify(ctx, token)
	refuse := func(reason auth.Reason, format string, args ...any) (verified, *auth.Failure) {
		return verified{}, &auth.Failure{Reason: reason, Message: fmt.Sprintf(format, args...)}
	}
	_, expired := errors.AsType[*oidc.TokenExpiredError](err)
	switch {
	case !check.asked:
		return refuse(auth.Malformed, "the token is not a JWT that is signed with one of %s", strings.Join(algorithms, ", "))
	case errors.Is(check.err, errNoKeys):
		return refuse(auth.Unavailable, "this node cannot read the keys of the OpenID provider, and its log says why: try again")
	case check.err != nil:
		return refuse(auth.Unknown, "the token is not signed by the OpenID provider of this node")
	case expired:
		return verified{}, expiredToken("")
	case err != nil:
		return refuse(auth.Unknown, "the token is not valid yet, or not of issuer %s for audience %s", t.cfg.Issuer, t.cfg.Audience)
	}
	caller, err := callerOf(good, t.cfg.RolesClaim)
	if err != nil {
		return refuse(auth.Malformed, "%v", err)
	}
	return verified{caller, good.Expiry}, nil
}
