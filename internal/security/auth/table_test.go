package auth

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// A story is a table that is changed step by step. Its keys have names.
type story struct {
	t     *testing.T
	table *Table
	now   time.Duration
}

func newStory(t *testing.T) *story { return &story{t: t, table: &Table{}, now: time.Hour} }

func keyNamed(name string) (string, Key) {
	var seed [32]byte
	copy(seed[:], name)
	text, key, _ := NewKey(rand.NewChaCha8(seed))
	return text, key
}

// do makes a change with the key of a name, and wants an error of a kind.
func (s *story) do(c Change, key string, want error) {
	s.t.Helper()
	if key != "" {
		_, k := keyNamed(key)
		c.KeyID, c.KeyHash = k.ID, k.Hash
	}
	before := fmt.Sprint(contentsOf(s.table))
	after, err := s.table.Apply(&c, int64(s.now))
	if !errors.Is(err, want) {
		s.t.Fatalf("action %d on %q with key %q: %v, want %v", c.Action, c.Name, key, err, want)
	}
	if got := fmt.Sprint(contentsOf(s.table)); got != before {
		s.t.Fatalf("action %d changed the table that it was applied to", c.Action)
	}
	if err == nil {
		s.table = after
	}
}

func contentsOf(t *Table) (all []any) {
	for _, p := range t.Principals[:min(len(t.Principals), 10)] {
		all = append(all, *p)
	}
	return append(all, t.Version, t.Ended[:min(len(t.Ended), 10)])
}

// logsIn wants a key to give a principal's name, or a reason.
func (s *story) logsIn(key, want string) {
	s.t.Helper()
	text, k := keyNamed(key)
	caller, bad := s.table.ByKey(text, int64(s.now))
	got, credential := caller.Name, caller.Credential
	if bad != nil {
		got, credential = string(bad.Reason), bad.Credential
	}
	if got != want || credential != "key:"+k.ID {
		s.t.Errorf("key %s at %v gives %s and %s, want %s", key, s.now, got, credential, want)
	}
}

var (
	all   = Scope{AllDomains}
	first = Change{Action: Bootstrap, Name: "admin"}
	web   = Change{Action: CreateKey, Name: "web", Roles: Limiter, Scope: Scope{"shop", "blog", "shop"}}
)

func TestKeysAreRotatedAndRevoked(t *testing.T) {
	s := newStory(t)
	rotate := Change{Action: RotateKey, Name: "web", Overlap: time.Hour}
	s.do(rotate, "a", ErrNotFound)
	s.do(web, "a", nil)
	s.do(web, "a", nil) // a retry
	if p := s.table.Principal("web"); s.table.Version != 1 || !slices.Equal(p.Scope, Scope{"blog", "shop"}) {
		t.Errorf("version %d has %+v", s.table.Version, p)
	}
	s.do(Change{Action: CreateKey, Name: "other", Roles: Reader, Scope: all}, "a", ErrConflict)
	s.do(Change{Action: CreateKey, Name: "web", Roles: Admin}, "b", ErrConflict)
	s.do(Change{Action: CreateKey, Name: "web", Scope: all}, "b", ErrConflict)
	s.do(rotate, "b", nil)
	s.do(rotate, "c", ErrConflict)
	s.do(web, "c", ErrConflict)
	s.now += time.Hour - 1
	s.logsIn("a", "web")
	s.now++
	s.logsIn("a", "expired")
	s.logsIn("b", "web")
	s.logsIn("c", "unknown")
	s.do(Change{Action: CreateKey, Name: "web"}, "c", nil)
	s.logsIn("a", "expired")
	s.do(Change{Action: RevokeKey}, "b", nil)
	s.do(Change{Action: RevokeKey}, "b", nil)
	s.do(Change{Action: RevokeKey}, "never", ErrNotFound)
	s.do(web, "b", ErrConflict) // a late retry must not bring it back
	s.logsIn("b", "revoked")
	s.do(Change{Action: RotateKey, Name: "web"}, "d", nil)
	s.logsIn("c", "revoked")
	s.do(Change{Action: DeletePrincipal, Name: "web"}, "", nil)
	s.do(web, "e", nil)
	s.logsIn("d", "revoked")
}

func TestPrincipalsExpire(t *testing.T) {
	s := newStory(t)
	brief := web
	brief.Lifetime = time.Hour
	s.do(brief, "a", nil)
	s.now += time.Minute
	s.do(brief, "b", nil) // does not prolong the principal
	s.now += 59 * time.Minute
	s.logsIn("a", "expired")
	s.logsIn("b", "expired")
	if _, bad := s.table.ByName("web", "certificate:1", int64(s.now)); bad == nil || bad.Reason != Expired {
		t.Errorf("its certificate gives %v, want expired", bad)
	}
	s.do(Change{Action: RotateKey, Name: "web"}, "c", ErrConflict)
	s.do(Change{Action: PutPrincipal, Name: "web", Roles: Reader, Scope: all}, "", nil)
	s.now += time.Hour
	s.logsIn("a", "web")
	s.logsIn("b", "expired")
}

func TestAWrongSecretLearnsNothing(t *testing.T) {
	s := newStory(t)
	s.do(web, "a", nil)
	s.do(web, "b", nil)
	s.do(Change{Action: RevokeKey}, "b", nil)
	other, _ := keyNamed("other")
	_, want := s.table.ByKey(other, 0)
	for _, name := range []string{"a", "b"} {
		text, _ := keyNamed(name)
		body := text[:secretAt] + other[secretAt:keyLen-checksumLen]
		if _, bad := s.table.ByKey(body+checksum(body), 0); bad == nil || bad.Reason != Unknown || bad.Message != want.Message {
			t.Errorf("the id of key %s with another secret gives %+v, want %+v", name, bad, want)
		}
	}
}

func TestTheLastAdminStays(t *testing.T) {
	s := newStory(t)
	s.do(Change{Action: CreateKey, Name: "shop-admin", Roles: Admin, Scope: Scope{"shop"}}, "x", nil)
	s.do(Change{Action: Bootstrap, Name: "shop-admin"}, "a", ErrConflict)
	s.do(first, "a", nil)
	s.do(first, "b", ErrConflict)
	s.do(Change{Action: CreateKey, Name: "guest", Roles: Admin, Scope: all, Lifetime: time.Hour}, "y", nil)
	s.now += time.Hour
	s.do(Change{Action: RevokeKey}, "a", ErrConflict)
	s.do(Change{Action: DeletePrincipal, Name: "admin"}, "", ErrConflict)
	s.do(Change{Action: PutPrincipal, Name: "admin", Roles: Operator, Scope: all}, "", ErrConflict)
	s.do(Change{Action: PutPrincipal, Name: "admin", Roles: Admin, Scope: Scope{"shop"}}, "", ErrConflict)
	s.do(Change{Action: RotateKey, Name: "admin"}, "b", nil)
	s.do(Change{Action: PutPrincipal, Name: "by-certificate", Roles: Admin, Scope: all}, "", nil)
	s.do(Change{Action: DeletePrincipal, Name: "admin"}, "", nil)
	s.do(first, "c", ErrConflict)

	s = newStory(t) // an admin that was made while auth was off is the first one too
	s.do(Change{Action: CreateKey, Name: "ann", Roles: Admin, Scope: all}, "a", nil)
	s.do(first, "b", ErrConflict)
}

func TestBounds(t *testing.T) {
	s := newStory(t)
	secret, _ := keyNamed("secret")
	for _, c := range []Change{
		{},
		{Action: PutPrincipal, Name: secret, Roles: Reader, Scope: all},
		{Action: RevokeKey, KeyID: secret},
		{Action: PutPrincipal, Name: "OIDC:ann", Roles: Reader, Scope: all},
		{Action: PutPrincipal, Name: "a", Scope: all},
		{Action: PutPrincipal, Name: "a", Roles: Reader},
		{Action: PutPrincipal, Name: "a", Roles: Reader, Scope: Scope{"sh*p"}},
		{Action: PutPrincipal, Name: "a", Roles: Reader, Scope: slices.Repeat(all, MaxDomains+1)},
		{Action: PutPrincipal, Name: "a", Roles: Reader, Scope: all, Lifetime: MaxLifetime + 1},
		{Action: RotateKey, Name: "a", KeyID: idOf(secret), Overlap: -1},
	} {
		if _, err := s.table.Apply(&c, 1); !errors.Is(err, ErrInvalid) || strings.Contains(err.Error(), secret[secretAt:40]) {
			t.Errorf("%+v gives %v, want ErrInvalid without the secret", c, err)
		}
	}
	var full Contents
	for i := range MaxPrincipals - 1 {
		full.Principals = append(full.Principals, &Principal{Name: fmt.Sprintf("p%05d", i)})
	}
	for i := range maxEnded {
		full.Ended = append(full.Ended, EndedKey{ID: fmt.Sprint(i)})
	}
	s.table = NewTable(full)
	s.do(web, "a", nil)
	s.do(first, "b", ErrConflict)
	s.do(Change{Action: RevokeKey}, "a", nil)
	s.logsIn("a", "revoked")
	if len(s.table.Ended) != maxEnded {
		t.Errorf("%d ended keys are remembered, want %d", len(s.table.Ended), maxEnded)
	}
}
