package member

import (
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/ring"
)

func TestSharingFollowsTheFullestMember(t *testing.T) {
	table := ring.Empty(1)
	table.Members = []ring.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}
	for p, r := range [][2]int16{{0, 1}, {0, 1}, {1, 2}, {2, 1}, {2, ring.None}} {
		table.Rows[p].Owner, table.Rows[p].Replica = r[0], r[1]
	}
	for id, want := range map[string]bucket.Sharing{
		"a":        {Domains: 2, Owned: 2, Held: 4},
		"b":        {Domains: 2, Owned: 1, Held: 4},
		"stranger": {Domains: 2},
	} {
		if got := sharing(table, id, 2); got != want {
			t.Errorf("sharing of %s = %+v, want %+v", id, got, want)
		}
	}
}
