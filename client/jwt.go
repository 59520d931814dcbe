package client

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/security/usertoken"
)

// JWTOptions say which tokens of users are valid.
type JWTOptions struct {
	// Issuer is the iss of the tokens. Without Keys and SecretFile, it is the URL of an OpenID provider that has the keys.
	Issuer string
	// Audience must be in the aud of the tokens. Issuer and all audiences may be empty only with SecretFile.
	Audience string
	Keys     string // file or URL of a JSON Web Key Set
	// SecretFile has the shared secret of tokens that are signed with HMAC.
	SecretFile string
	RootCAs    *x509.CertPool // verify the server of the keys; nil = those of the system
	// Logger gets a warning when the keys cannot be read. nil stands for [slog.Default].
	Logger *slog.Logger
	// Audiences has further audiences, separated by commas. A token needs one of them, or Audience.
	Audiences string
	// AudienceClaim names the claim that has the audience of a token without aud, such as client_id.
	AudienceClaim string
}

// A JWTVerifier verifies the JWT in a request's field "Authorization: Bearer", and remembers valid tokens until they
// expire or their key is removed. It is safe for concurrent use.
type JWTVerifier struct {
	tokens *usertoken.Verifier
	stop   context.CancelFunc
	reader sync.WaitGroup
}

// NewJWTVerifier returns a verifier that keeps its keys current until it is closed. A file that cannot be used is an
// error. A server that does not answer is asked again, and [JWTVerifier.Err] says so.
func NewJWTVerifier(opts JWTOptions) (*JWTVerifier, error) {
	opts.Logger = cmp.Or(opts.Logger, slog.Default())
	tokens, err := usertoken.New(usertoken.Config(opts), nil)
	if err != nil {
		return nil, fmt.Errorf("client: JWTOptions: %w", err)
	}
	ctx, stop := context.WithCancel(context.Background())
	v := &JWTVerifier{tokens: tokens, stop: stop}
	v.reader.Go(func() { tokens.Run(ctx) })
	return v, nil
}

// Close stops reading the keys.
func (v *JWTVerifier) Close() {
	v.stop()
	v.reader.Wait()
}

// Err returns why the keys cannot be read, or nil. The keys of an earlier read stay in use.
func (v *JWTVerifier) Err() error { return v.tokens.KeysErr() }

// Invalid returns how many requests had no valid token, by reasons such as "expired".
func (v *JWTVerifier) Invalid() map[string]uint64 { return v.tokens.Faults() }

// Require answers 401 to requests without a valid token, except CORS preflights, and 503 while the key of a token
// may still have to be read. Put it outside [Middleware], so that a token which only the handler accepts is no way around a limit.
func (v *JWTVerifier) Require(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !usertoken.IsPreflight(r.Method, r.Header, r.ContentLength != 0) {
			if _, fault := v.tokens.Verify(r); fault != usertoken.Valid {
				usertoken.Refuse(w, fault, 0)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// FromJWT extracts attributes from the claims of a valid token. claims maps attributes to claims, in which dots lead
// to nested ones:
//
//	client.FromJWT(tokens, map[string]string{"user": "sub", "client.tier": "account.plan"})
//
// An invalid token yields no attribute. A repeated Authorization field is refused, as by [FromHeader].
func FromJWT(v *JWTVerifier, claims map[string]string) Extractor {
	claims = maps.Clone(claims)
	names := slices.Sorted(maps.Keys(claims))
	return func(r *http.Request) (attributes []Attribute) {
		token, fault := v.tokens.Verify(r)
		if fault == usertoken.Repeated {
			return FromHeader("authorization", "Authorization")(r)
		}
		for _, name := range names {
			if text := token.Text(claims[name]); text != "" {
				attributes = appendEnds(append(attributes, Attribute{name, httpattr.Value(text)}), name, text)
			}
		}
		return attributes
	}
}
