package login

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/security/jwks"
)

const (
	maxToken   = 16 << 10        // bytes
	maxTokens  = 10_000          // verified tokens that are remembered
	maxSubject = 250             // bytes; it leaves a caller's name short enough for the history
	clockSkew  = 5 * time.Minute // how far a token's nbf may lie ahead
)

// algorithms are the names of [jwks.Algorithms].
var algorithms = func() (names []string) {
	for _, a := range jwks.Algorithms {
		names = append(names, string(a))
	}
	return names
}()

// OIDC says which tokens are credentials.
type OIDC struct {
	Issuer     string // URL of the provider, as its tokens name it; see [jwks.CheckIssuer]
	Audience   string
	RolesClaim string // its name, or a path with dots; default: roles
	Grants     Grants // if there are any, they alone give rights
	TokenFile  string // has a bearer token for reading the provider's discovery document and keys; "" = none

	ClientID         string // of the dashboard; "" = people cannot log in through the provider
	ClientSecretFile string // "" = the dashboard is a public client
	// Scopes are those of the dashboard's login, separated by spaces. If it is empty, they follow from the grants.
	Scopes string

	RootCAs *x509.CertPool // verify the provider's certificate; nil = those of the system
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
	session bool // it was verified as the ID token of a dashboard session
	nonce   string
}

func newTokens(cfg Config) *tokens {
	cfg.OIDC.RolesClaim = cmp.Or(cfg.OIDC.RolesClaim, "roles")
	return &tokens{cfg: cfg.OIDC, clock: cfg.Clock, provider: newProvider(cfg), seen: map[[sha256.Size]byte]verified{}}
}

func (t *tokens) now() time.Time { return time.Unix(0, t.clock.Now()) }

// caller returns whom a token stands for. If c.Throttled is set, only a token that was seen before does.
func (t *tokens) caller(ctx context.Context, c auth.Credentials) (auth.Caller, *auth.Failure) {
	token := c.Bearer
	if len(token) > maxToken || strings.Count(token, ".") != 2 {
		return auth.Caller{}, &auth.Failure{Reason: auth.Malformed, Message: "the credential is neither an API key nor a signed token of at most 16 KiB"}
	}
	hash := sha256.Sum256([]byte(token))
	t.mu.RLock()
	v, seen := t.seen[hash]
	t.mu.RUnlock()
	if !seen || v.session != c.Session {
		if c.Throttled {
			return auth.Caller{}, &auth.Failure{
				Reason: auth.Unavailable, Message: "no new token is verified while many logins from this address fail: try again later",
			}
		}
		var bad *auth.Failure
		if v, bad = t.verify(ctx, token, c.Session); bad != nil {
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
	payload  []byte
	err      error
}

// VerifySignature implements oidc.KeySet.
func (s *signatureCheck) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	s.asked = true
	s.payload, s.err = s.provider.verify(ctx, token)
	return s.payload, s.err
}

// verify checks a token's signature and claims. Its refusals quote only claims that the provider has signed.
func (t *tokens) verify(ctx context.Context, token string, session bool) (verified, *auth.Failure) {
	check := &signatureCheck{provider: t.provider}
	// The claims are checked below, so that each refusal can name its cause.
	cfg := &oidc.Config{SupportedSigningAlgs: algorithms, SkipIssuerCheck: true, SkipClientIDCheck: true, SkipExpiryCheck: true}
	good, err := oidc.NewVerifier(t.cfg.Issuer, check, cfg).Verify(ctx, token)
	refuse := func(reason auth.Reason, format string, args ...any) (verified, *auth.Failure) {
		return verified{}, &auth.Failure{Reason: reason, Message: fmt.Sprintf(format, args...)}
	}
	var payload claims
	if err == nil {
		decoder := json.NewDecoder(bytes.NewReader(check.payload))
		decoder.UseNumber()
		err = decoder.Decode(&payload)
	}
	audience, grace := t.cfg.Audience, time.Duration(0)
	if session {
		audience, grace = t.cfg.ClientID, SessionLife
	}
	notBefore, _ := strconv.ParseFloat(fmt.Sprint(payload["nbf"]), 64) // 0 if there is none
	switch {
	case !check.asked:
		return refuse(auth.Malformed, "the token is not a JWT that is signed with one of %s", strings.Join(algorithms, ", "))
	case errors.Is(check.err, errNoKeys):
		return refuse(auth.Unavailable, "this node cannot read the keys of the OpenID provider, and its log says why: try again")
	case check.err != nil:
		return refuse(auth.Unknown, "the token is not signed by the OpenID provider of this node")
	case err != nil:
		return refuse(auth.Malformed, "the token's claims cannot be read: %.200s", err.Error())
	case !jwks.SameIssuer(good.Issuer, t.cfg.Issuer):
		return refuse(auth.Unknown, "the token's iss is %.200q, but oidc_issuer is %q", good.Issuer, t.cfg.Issuer)
	case audience == "" || !slices.Contains(good.Audience, audience):
		return refuse(auth.Unknown, "the token's aud is %.100q: have the provider issue it for the audience %q", good.Audience, audience)
	case notBefore > float64(t.now().Add(clockSkew).Unix()):
		return refuse(auth.Unknown, "the token is not valid yet: compare the clocks of the provider and this node")
	}
	caller, err := t.callerOf(good.Subject, payload)
	if err != nil {
		return refuse(auth.Malformed, "%v", err)
	}
	return verified{caller: caller, expires: good.Expiry.Add(grace), session: session, nonce: good.Nonce}, nil
}

// callerOf returns whom a verified token stands for.
func (t *tokens) callerOf(subject string, token claims) (c auth.Caller, err error) {
	unprintable := func(r rune) bool { return !strconv.IsPrint(r) }
	if subject == "" || len(subject) > maxSubject || strings.ContainsFunc(subject, unprintable) {
		return c, fmt.Errorf("the token's sub is not 1 to %d bytes of printable text", maxSubject)
	}
	c.Name = auth.TokenPrefix + subject
	c.Credential = c.Name
	mail, _ := token["email"].(string)
	if strings.Contains(mail, "@") && !token.unverified("email") && len(mail) <= maxSubject && !strings.ContainsFunc(mail, unprintable) {
		c.Name = auth.TokenPrefix + mail
	}
	if len(t.cfg.Grants) > 0 {
		t.cfg.Grants.apply(token, &c)
	} else {
		err = applyRolesClaim(token, t.cfg.RolesClaim, &c)
	}
	return c, err
}
