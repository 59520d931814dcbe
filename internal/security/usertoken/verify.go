package usertoken

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/weir-io/weir/internal/security/jwks"
)

const (
	maxToken  = 16 << 10        // bytes
	maxTries  = 4               // keys that one token is tried with
	clockSkew = 5 * time.Minute // how far a token's nbf may lie ahead
	lastTime  = 9e9             // seconds since the Unix epoch; their nanoseconds fit an int64
)

// A header is the first part of a token.
type header struct {
	Algorithm jose.SignatureAlgorithm `json:"alg"`
	KeyID     string                  `json:"kid"`
}

// verify checks a token that is not remembered. The signature comes last, since it costs the most.
func (v *Verifier) verify(ctx context.Context, token string) (verified, Fault) {
	if len(token) > maxToken || strings.Count(token, ".") != 2 {
		return verified{}, Malformed
	}
	var head header
	var claims Claims
	parts := strings.Split(token, ".")
	if !decode(parts[0], &head) {
		return verified{}, Malformed
	}
	if !slices.Contains(v.keys.source.algorithms, head.Algorithm) {
		return verified{}, Algorithm
	}
	if !decode(parts[1], &claims) {
		return verified{}, Malformed
	}
	expires, fault := v.checkClaims(claims)
	if fault != Valid {
		return verified{}, fault
	}
	set := v.keys.current.Load()
	fault = set.verify(token, head)
	// A wrong signature may come from a new key, unless the token names a known one.
	if fault != Valid && (fault != Signature || head.KeyID == "") {
		neededRead := v.keys.firstReadAfter(head.KeyID)
		newer := v.keys.await(ctx)
		if newer.version != set.version {
			set, fault = newer, newer.verify(token, head)
		}
		if fault == UnknownKey && newer.read < neededRead {
			fault = NoKeys // the provider may have published the key after the last read
		}
	}
	if fault != Valid {
		return verified{}, fault
	}
	return verified{claims: claims, expires: expires, keys: set.version}, Valid
}

// decode reads one part of a token, and reports whether it could.
func decode(part string, into any) bool {
	text, err := base64.RawURLEncoding.DecodeString(part)
	if err != nil {
		return false
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(into) == nil
}

// checkClaims checks issuer, audience and times, and returns when the token expires.
func (v *Verifier) checkClaims(claims Claims) (expires int64, fault Fault) {
	issuer, _ := claims["iss"].(string)
	expires, hasExpiry := timeOf(claims["exp"])
	begins, hasBeginning := timeOf(claims["nbf"])
	switch now := v.now(); {
	case v.cfg.Issuer != "" && !jwks.SameIssuer(issuer, v.cfg.Issuer):
		return 0, Issuer
	case len(v.audiences) > 0 && !v.hasAudience(claims):
		return 0, Audience
	case !hasExpiry, claims["nbf"] != nil && !hasBeginning:
		return 0, Malformed
	case now >= expires:
		return 0, Expired
	case begins > now+int64(clockSkew):
		return 0, Early
	}
	return expires, Valid
}

// hasAudience reports whether a token names one of the audiences. Another claim counts only if the token has no aud.
func (v *Verifier) hasAudience(claims Claims) bool {
	claim := claims["aud"]
	if claim == nil && v.cfg.AudienceClaim != "" {
		claim = jwks.Claim(claims, v.cfg.AudienceClaim)
	}
	list, _ := claim.([]any)
	return slices.ContainsFunc(v.audiences, func(audience string) bool {
		return claim == audience || slices.Contains(list, any(audience))
	})
}

// timeOf returns a claim that is a time in nanoseconds since the Unix epoch.
func timeOf(claim any) (at int64, ok bool) {
	number, _ := claim.(json.Number)
	seconds, err := number.Float64()
	return int64(min(max(seconds, 0), lastTime)) * int64(time.Second), err == nil
}

// verify checks the signature of a token whose algorithm is allowed.
func (s *keySet) verify(token string, head header) Fault {
	if s.version == 0 {
		return NoKeys
	}
	var candidates []any
	for _, key := range s.keys {
		named := head.KeyID == "" || key.KeyID == "" || key.KeyID == head.KeyID
		if named && fits(key.Key, head.Algorithm) && len(candidates) < maxTries {
			candidates = append(candidates, key.Key)
		}
	}
	if len(candidates) == 0 {
		return UnknownKey
	}
	signed, err := jose.ParseSignedCompact(token, []jose.SignatureAlgorithm{head.Algorithm})
	if err != nil {
		return Malformed
	}
	for _, key := range candidates {
		if _, err := signed.Verify(key); err == nil {
			return Valid
		}
	}
	return Signature
}

// fits reports whether a key has the type that an algorithm needs.
func fits(key any, algorithm jose.SignatureAlgorithm) bool {
	family := string(algorithm[:2])
	switch key.(type) {
	case *rsa.PublicKey:
		return family == "RS" || family == "PS"
	case *ecdsa.PublicKey:
		return family == "ES"
	case ed25519.PublicKey:
		return algorithm == jose.EdDSA
	case []byte:
		return family == "HS"
	}
	return false
}
