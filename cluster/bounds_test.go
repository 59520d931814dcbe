package cluster

import (
	"errors"
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/test/bubble"
)

// An item that no frame has room for is refused by name, and breaks no stream that others
// use.
func TestItemLargerThanAFrame(t *testing.T) { bubble.Run(t, testItemLargerThanAFrame) }

func testItemLargerThanAFrame(t *testing.T) {
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(int) int { return 1 }))
	one := []bucket.Charge{hit(keyAt(1, 1), window(9, 1, bucket.FailLocal))}
	var many []bucket.Charge
	for i := range wire.MaxLimits + 1 {
		many = append(many, hit(keyAt(1, 1), window(9, uint64(i)+2, bucket.FailLocal)))
	}
	b := decide(members[0], aWhile, false, one, many, one)
	if !errors.Is(b.Items[1].Err, charge.ErrTooMany) {
		t.Errorf("the large item: %v, want %v", b.Items[1].Err, charge.ErrTooMany)
	}
	for _, i := range []int{0, 2} {
		if it := &b.Items[i]; it.Err != nil || !it.Allowed || b.Statuses[it.First].Degraded != 0 {
			t.Errorf("item %d: %+v %+v, want its owner's answer", i, it, b.Statuses[it.First])
		}
	}
	most := many[:wire.MaxLimits]
	wantDecided(t, decide(members[0], aWhile, false, most, most, one))
}
