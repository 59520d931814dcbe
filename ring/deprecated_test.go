package ring_test

import (
	"testing"

	"github.com/weir-io/weir/ring"
)

func TestDeprecatedEqual(t *testing.T) {
	place := func() *ring.Table {
		return ring.Place([]ring.Member{{ID: "alpha", State: ring.Up}, {ID: "beta", State: ring.Up}})
	}
	for _, c := range []struct {
		what   string
		change func(*ring.Table)
		equal  bool
	}{
		{"the table's epochs", func(t *ring.Table) { t.Epoch, t.MembersEpoch = 9, 9 }, true},
		{"a row's epochs", func(t *ring.Table) { r := &t.Rows[7]; r.Since, r.ReplicaSince, r.TargetSince, r.Epoch = 9, 9, 9, 9 }, true},
		{"a member", func(t *ring.Table) { t.Members[0].Boot++ }, false},
		{"an owner", func(t *ring.Table) { t.Rows[7].Owner = ring.None }, false},
		{"a replica", func(t *ring.Table) { t.Rows[7].Replica = ring.None }, false},
		{"a target", func(t *ring.Table) { t.Rows[7].Target = 0 }, false},
		{"a row's state", func(t *ring.Table) { t.Rows[7].State = ring.Filling }, false},
	} {
		other := place()
		c.change(other)
		if got := place().Equal(other); got != c.equal {
			t.Errorf("after a change of %s, Equal = %v, want %v", c.what, got, c.equal)
		}
	}
}
