package auth

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/base/bounds"
)

// An Action is what a [Change] does. The numbers are stored.
type Action uint32

// The actions.
const (
	Bootstrap       Action = iota + 1 // makes the first admin of all domains, with a key
	CreateKey                         // adds a key, and its principal if that is new
	RevokeKey                         // ends a key
	RotateKey                         // adds a key, and ends the principal's other one after the overlap
	PutPrincipal                      // sets roles, scope and expiry, and keeps the keys
	DeletePrincipal                   // removes a principal, and revokes its keys
)

// A Change is a request to change one principal.
type Change struct {
	Action Action
	Name   string // of the principal; empty for RevokeKey
	// Roles and Scope are those of the principal. CreateKey may leave them out for one that exists, and never
	// changes them.
	Roles Roles
	Scope Scope
	// Lifetime is how long the principal lasts, or with CreateKey for one that exists, the key. 0 = no end.
	Lifetime time.Duration
	Overlap  time.Duration
	KeyID    string // of the key that is added or revoked
	KeyHash  Hash   // of the key that is added
}

// The errors that [Table.Apply] wraps.
var (
	ErrInvalid  = errors.New("the change is malformed")
	ErrNotFound = errors.New("there is no such principal or key")
	ErrConflict = errors.New("the change conflicts with the current principals")
)

// A refusal says in its own words why a change is not made.
type refusal struct {
	kind error
	why  string
}

func (r *refusal) Error() string { return r.why }
func (r *refusal) Unwrap() error { return r.kind }

func refuse(kind error, format string, args ...any) error {
	return &refusal{kind, fmt.Sprintf(format, args...)}
}

func (c *Change) addsKey() bool {
	return c.Action == Bootstrap || c.Action == CreateKey || c.Action == RotateKey
}

// Validate returns an error that wraps [ErrInvalid] if no table would take the change. It does not repeat a
// malformed name or id, which may be a key that was given by mistake.
func (c *Change) Validate() error {
	switch {
	case c.Action < Bootstrap || c.Action > DeletePrincipal:
		return refuse(ErrInvalid, "action %d is not known", c.Action)
	case (c.addsKey() || c.Action == RevokeKey) && !IsKeyID(c.KeyID):
		return refuse(ErrInvalid, "a key's id is the 12 characters of a-z and 0-9 that follow weir_: weir auth list shows them")
	case c.Action != RevokeKey && !bounds.IsName(c.Name):
		return refuse(ErrInvalid, "the name of a principal has %s", bounds.NameRule)
	case strings.HasPrefix(strings.ToLower(c.Name), TokenPrefix):
		return refuse(ErrInvalid, "names that begin with %s are those of OIDC tokens: choose another", TokenPrefix)
	case c.Lifetime < 0 || c.Lifetime > MaxLifetime || c.Overlap < 0 || c.Overlap > MaxLifetime:
		return refuse(ErrInvalid, "an expiry or overlap lies between 0 and 100 years")
	case len(c.Scope) > MaxDomains:
		return refuse(ErrInvalid, "a principal has at most %d domains, not %d: give * for all", MaxDomains, len(c.Scope))
	}
	for i, domain := range c.Scope {
		if domain != AllDomains && !bounds.IsName(domain) {
			return refuse(ErrInvalid, "domain %d is neither * nor %s", i+1, bounds.NameRule)
		}
	}
	return nil
}

// Apply returns the table after a change that is made at now, and t itself if all is as the change asks already.
// It refuses a change that would lock the last admin out.
func (t *Table) Apply(c *Change, now int64) (*Table, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	known := t.keys[c.KeyID]
	switch {
	case known == nil && c.Action == RevokeKey:
		return nil, refuse(ErrNotFound, "there is no key %s: weir auth list shows the keys", c.KeyID)
	case known == nil:
	case c.Action == RevokeKey && known.owner == nil:
		return t, nil
	case c.addsKey() && known.hash == c.KeyHash && known.owner != nil && known.owner.Name == c.Name: // a retry
		return t, nil
	case c.addsKey():
		return nil, refuse(ErrConflict, "the key id %s is taken: make another key", c.KeyID)
	}
	e := edit{Contents: t.Contents, now: now}
	e.Principals, e.Ended = slices.Clone(t.Principals), slices.Clone(t.Ended)
	was := t.Subject(c)
	after, err := e.change(c, was)
	switch {
	case err != nil:
		return nil, err
	case was == nil && len(t.Principals) >= MaxPrincipals:
		return nil, refuse(ErrConflict, "a cluster has at most %d principals: delete some", MaxPrincipals)
	case c.Action == PutPrincipal && was != nil && was.Roles == after.Roles && slices.Equal(was.Scope, after.Scope) && was.Expires == after.Expires:
		return t, nil
	}
	e.replace(was, after)
	if t.hasAdmin(now) && !e.hasAdmin(now) {
		return nil, refuse(ErrConflict, "%s is the last admin of all domains that can log in: "+
			"first make another with weir auth key create --name NAME --role admin --domain '*'", was.Name)
	}
	e.Version++
	e.Ended = e.Ended[max(0, len(e.Ended)-maxEnded):]
	return NewTable(e.Contents), nil
}

// Subject returns the principal that a change is about, nil if the table does not have it.
func (t *Table) Subject(c *Change) *Principal {
	if c.Action == RevokeKey {
		return t.Owner(c.KeyID)
	}
	return t.Principal(c.Name)
}

// hasAdmin reports whether somebody can change principals at now.
func (c *Contents) hasAdmin(now int64) bool {
	return slices.ContainsFunc(c.Principals, func(p *Principal) bool { return p.managesAll() && p.canLogIn(now) })
}
