package snapshottest

import (
	"slices"
	"testing"

	"github.com/weir-io/weir/internal/storage/snapshot"
)

// Contract tests that a store behaves as snapshot.Store specifies. The store must be empty.
func Contract(t *testing.T, s snapshot.Store) {
	t.Helper()
	ctx := t.Context()
	list := func(group string, want ...string) {
		t.Helper()
		got, err := s.List(ctx, group)
		slices.Sort(got)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s has %v, %v; want %v", group, got, err, want)
		}
	}
	get := func(group, name, want string) {
		t.Helper()
		got, err := s.Get(ctx, group, name)
		if err != nil || string(got) != want || (got == nil) != (want == "") {
			t.Errorf("%s/%s is %q, %v; want %q", group, name, got, err, want)
		}
	}
	list("c/1")
	get("c/1", "a", "")
	if err := s.Delete(ctx, "c/1", []string{"a"}); err != nil {
		t.Errorf("delete what is not there: %v", err)
	}
	if err := s.Put(ctx, nil); err != nil {
		t.Errorf("put nothing: %v", err)
	}
	if err := s.Put(ctx, []snapshot.Value{
		{Group: "c/1", Name: "a", Data: []byte("1\x00\r\n")}, {Group: "c/1", Name: "b", Data: []byte("2")}, {Group: "c/2", Name: "a", Data: []byte("3")},
	}); err != nil {
		t.Fatal(err)
	}
	list("c/1", "a", "b")
	list("c/2", "a")
	get("c/1", "a", "1\x00\r\n")
	if err := s.Put(ctx, []snapshot.Value{{Group: "c/1", Name: "a", Data: []byte("4")}}); err != nil {
		t.Fatal(err)
	}
	get("c/1", "a", "4")
	if err := s.Delete(ctx, "c/1", []string{"a", "x"}); err != nil {
		t.Fatal(err)
	}
	list("c/1", "b")
	get("c/1", "a", "")
	get("c/2", "a", "3")
}
