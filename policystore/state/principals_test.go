package state

import (
	"bytes"
	"errors"
	"reflect"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/security/auth"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestPrincipalsOutliveASnapshot(t *testing.T) {
	entry := func(id byte, c auth.Change) []byte {
		return changeEntry(t, &Change{Origin: Origin{ID: ID{id}, Time: int64(id)}, Principals: &c})
	}
	hash := auth.Hash([]byte("0123456789abcdef0123456789abcdef"))
	put := entry(4, auth.Change{Action: auth.PutPrincipal, Name: "web", Roles: auth.Reader, Scope: auth.Scope{"shop"}, Lifetime: time.Hour})
	st, res := run(initEntry(t, "c1"),
		entry(1, auth.Change{Action: auth.Bootstrap, Name: "admin", KeyID: "aaaaaaaaaaaa", KeyHash: hash}),
		entry(2, auth.Change{Action: auth.RotateKey, Name: "admin", KeyID: "bbbbbbbbbbbb"}),
		entry(3, auth.Change{Action: auth.RotateKey, Name: "admin", KeyID: "cccccccccccc", Overlap: time.Hour}),
		put,
		entry(5, auth.Change{Action: auth.PutPrincipal, Name: "web", Roles: auth.Limiter, Scope: auth.Scope{"shop"}, Lifetime: time.Hour}))
	if res.Err() != nil || res.PrincipalsVersion != 5 || st.Version != 0 || len(st.History) != 0 {
		t.Fatalf("result %+v at policy version %d with %d revisions, want principals at 5 and no policy version", res, st.Version, len(st.History))
	}
	read, err := Decode(must(t)(st.Encode()))
	if err != nil || !reflect.DeepEqual(read.Principals, st.Principals) {
		t.Fatalf("the principals were read as %+v, %v, want %+v", read.Principals, err, st.Principals)
	}
	if again, res := read.Apply(Position{Index: 20}, put); res.Err() != nil || again.Principals != read.Principals {
		t.Errorf("a change that was proposed again gives %v and version %d, want no change", res.Err(), again.Principals.Version)
	}
	_, res = read.Apply(Position{Index: 20}, entry(6, auth.Change{Action: auth.Bootstrap, Name: "other", KeyID: "dddddddddddd"}))
	if res, err = DecodeResult(must(t)(res.Encode())); err != nil || !errors.Is(res.Err(), auth.ErrConflict) || res.PrincipalsVersion != 5 {
		t.Errorf("a second bootstrap gives %+v, %v, want a conflict", res, err)
	}
	if _, res := read.Apply(Position{Index: 20}, changeEntry(t, &Change{Seed: true, Documents: []Document{text("a", "1")}})); res.Err() != nil {
		t.Errorf("a cluster with principals takes no seed: %v", res.Err())
	}
	if bytes.Contains(must(t)(st.WithoutPrincipals().Encode()), hash[:]) {
		t.Error("a backup holds the hash of a key")
	}
	var c weirv1.Command
	if err := proto.Unmarshal(put, &c); err != nil || c.GetOrigin() != nil {
		t.Errorf("an older version would count a policy version for the entry: %v, %v", c.GetOrigin(), err)
	}
}
