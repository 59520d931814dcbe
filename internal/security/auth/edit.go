package auth

import (
	"slices"
	"strings"
	"time"
)

// An edit is a copy of a table's contents while a change is made to it.
type edit struct {
	Contents
	now int64
}

// change returns what a change makes of a principal. Either is nil if the principal does not exist then.
func (e *edit) change(c *Change, was *Principal) (*Principal, error) {
	var p Principal
	if was != nil {
		p = *was
		p.Keys = slices.Clone(was.Keys)
	} else if c.Action == RotateKey || c.Action == DeletePrincipal {
		return nil, refuse(ErrNotFound, "there is no principal %s: weir auth list shows the principals", c.Name)
	}
	var err error
	switch c.Action {
	case Bootstrap:
		err = e.bootstrap(&p, c)
	case CreateKey:
		err = e.createKey(&p, c)
	case RevokeKey:
		e.endKeys(&p, func(k Key) bool { return k.ID == c.KeyID })
	case RotateKey:
		err = e.rotateKey(&p, c)
	case PutPrincipal:
		err = e.put(&p, c)
	case DeletePrincipal:
		e.endKeys(&p, func(Key) bool { return true })
		return nil, nil
	}
	return &p, err
}

func (e *edit) bootstrap(p *Principal, c *Change) error {
	switch {
	case e.Bootstrapped:
		return refuse(ErrConflict, "the cluster has had its first admin already: an admin makes more keys with weir auth key create")
	case p.Name != "":
		return refuse(ErrConflict, "principal %s exists and is no admin of all domains: give another name", p.Name)
	}
	*p = Principal{Name: c.Name, Roles: Admin, Scope: Scope{AllDomains}}
	return e.addKey(p, c, 0)
}

func (e *edit) createKey(p *Principal, c *Change) error {
	if p.Name == "" {
		if err := e.put(p, c); err != nil {
			return err
		}
		return e.addKey(p, c, 0)
	}
	if c.Roles != 0 && c.Roles != p.Roles || len(c.Scope) > 0 && !slices.Equal(c.Scope.sorted(), p.Scope) {
		return refuse(ErrConflict, "principal %s has the roles %s and the domains %s: give these, or another name, or change them with weir auth put",
			p.Name, strings.Join(p.Roles.Names(), ","), strings.Join(p.Scope, ","))
	}
	return e.addKey(p, c, e.after(c.Lifetime))
}

func (e *edit) rotateKey(p *Principal, c *Change) error {
	if c.Overlap == 0 {
		e.endKeys(p, func(Key) bool { return true })
	}
	for i := range p.Keys {
		p.Keys[i].Expires = earlier(p.Keys[i].Expires, e.after(c.Overlap))
	}
	return e.addKey(p, c, 0)
}

func (e *edit) put(p *Principal, c *Change) error {
	if c.Roles == 0 || len(c.Scope) == 0 {
		return refuse(ErrInvalid, "principal %s needs at least one role and one domain; * stands for all domains", c.Name)
	}
	p.Name, p.Roles, p.Scope, p.Expires = c.Name, c.Roles, c.Scope.sorted(), e.after(c.Lifetime)
	return nil
}

// addKey gives a principal the key of a change, in place of those that have expired.
func (e *edit) addKey(p *Principal, c *Change, expires int64) error {
	if p.Expired(e.now) {
		return refuse(ErrConflict, "principal %s expired at %s: renew it with weir auth put, or delete it", p.Name, date(p.Expires))
	}
	e.endKeys(p, func(k Key) bool { return over(k.Expires, e.now) })
	if len(p.Keys) >= MaxKeys {
		return refuse(ErrConflict, "principal %s has two live keys, %s and %s: first end one with weir auth key revoke",
			p.Name, p.Keys[0].ID, p.Keys[1].ID)
	}
	p.Keys, p.HadKey = append(p.Keys, Key{ID: c.KeyID, Hash: c.KeyHash, Created: e.now, Expires: expires}), true
	return nil
}

// endKeys takes some keys from a principal, and remembers them.
func (e *edit) endKeys(p *Principal, ends func(Key) bool) {
	for _, k := range p.Keys {
		if ends(k) {
			e.Ended = append(e.Ended, EndedKey{ID: k.ID, Hash: k.Hash, Revoked: !over(p.End(&k), e.now), Principal: p.Name})
		}
	}
	p.Keys = slices.DeleteFunc(p.Keys, ends)
}

// replace puts one principal in place of another. Either may be nil.
func (e *edit) replace(was, after *Principal) {
	if was != nil {
		i, _ := e.Search(was.Name)
		e.Principals = slices.Delete(e.Principals, i, i+1)
	}
	if after != nil {
		i, _ := e.Search(after.Name)
		e.Principals = slices.Insert(e.Principals, i, after)
		e.Bootstrapped = e.Bootstrapped || after.managesAll()
	}
}

// after returns the end of a time that begins now, 0 if it has no length.
func (e *edit) after(d time.Duration) int64 {
	if d == 0 {
		return 0
	}
	return e.now + int64(d)
}

// sorted returns a copy of the scope with each domain once, and only * if it has that.
func (s Scope) sorted() Scope {
	if s.All() {
		return Scope{AllDomains}
	}
	return slices.Compact(slices.Sorted(slices.Values(s)))
}
