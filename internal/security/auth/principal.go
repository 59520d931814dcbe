package auth

import (
	"cmp"
	"slices"
	"time"
)

// The bounds of a [Table].
const (
	MaxPrincipals = 10_000
	MaxDomains    = 100 // of one principal
	MaxKeys       = 2   // live keys of one principal
	MaxLifetime   = 100 * 365 * 24 * time.Hour

	maxEnded = 4096 // keys that are remembered after their end
)

// TokenPrefix begins the name of a caller that shows an OIDC token. No stored principal's name begins with it.
const TokenPrefix = "oidc:"

// A Principal is a caller that the cluster knows by name. Its times are nanoseconds since the Unix epoch.
type Principal struct {
	Name    string
	Roles   Roles
	Scope   Scope // sorted
	Expires int64 // 0 = never
	Keys    []Key // the oldest first; some may have expired
	// HadKey says that the principal has or had a key. One that never had any is taken to use a certificate.
	HadKey bool
}

// Expired reports whether the principal has expired at now.
func (p *Principal) Expired(now int64) bool { return over(p.Expires, now) }

// End returns when a key of the principal stops working, 0 for never.
func (p *Principal) End(k *Key) int64 { return earlier(p.Expires, k.Expires) }

// Key returns the principal's key of an id, nil if it has none.
func (p *Principal) Key(id string) *Key {
	if i := slices.IndexFunc(p.Keys, func(k Key) bool { return k.ID == id }); i >= 0 {
		return &p.Keys[i]
	}
	return nil
}

// managesAll reports whether the principal has the rights to change principals.
func (p *Principal) managesAll() bool { return p.Roles&Admin != 0 && p.Scope.All() }

// canLogIn reports whether the principal has a credential that works at now, as far as the cluster can tell.
func (p *Principal) canLogIn(now int64) bool {
	return !p.Expired(now) && (!p.HadKey || slices.ContainsFunc(p.Keys, func(k Key) bool { return !over(k.Expires, now) }))
}

// over reports whether an end has come. An end of 0 never does.
func over(end, now int64) bool { return end != 0 && now >= end }

// EndsSoon reports whether an end is still to come, and less than a week away.
func EndsSoon(end, now int64) bool { return end > now && time.Duration(end-now) < 7*24*time.Hour }

// earlier returns the first of two ends, of which 0 is never.
func earlier(a, b int64) int64 {
	if a == 0 || b == 0 {
		return cmp.Or(a, b)
	}
	return min(a, b)
}

// date writes a time for messages.
func date(nanos int64) string { return time.Unix(0, nanos).UTC().Format(time.RFC3339) }
