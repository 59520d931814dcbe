package policystore

import (
	"reflect"
	"testing"

	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/ring"
)

func TestDeprecatedOpenDir(t *testing.T) {
	path := t.TempDir()
	var last uint64
	for _, id := range []string{"alpha", ""} {
		dir, err := OpenDir(path, id)
		if err != nil {
			t.Fatal(err)
		}
		if dir.NodeID() != "alpha" || dir.Boot() <= last {
			t.Errorf("OpenDir(%q) is node %q at boot %d, want alpha above %d", id, dir.NodeID(), dir.Boot(), last)
		}
		last = dir.Boot()
		if err := dir.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDeprecatedTableProto(t *testing.T) {
	want := ring.Place([]ring.Member{{ID: "alpha", State: ring.Up}, {ID: "beta", State: ring.Up}})
	want.Epoch = 7
	members, rows := TableToProto(want)
	if got, err := TableFromProto(7, members, rows); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the table came back changed, or with the error %v", err)
	}
	if _, err := TableFromProto(7, members, rows[1:]); !errtest.Contains(err, "not 1023") {
		t.Errorf("a table that lacks a row was accepted, or the error is wrong: %v", err)
	}
}
