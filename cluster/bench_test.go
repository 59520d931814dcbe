package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// BenchmarkForward decides items of another node, from few and from many callers, without the
// servers of clients: what a check costs that is forwarded, on both nodes together.
func BenchmarkForward(b *testing.B) {
	members := startMembers(b, 2)
	routeBy(b, members, tableOf(1, members, func(int) int { return 1 }))
	rule := window(1e12, 1, bucket.FailLocal)
	for _, callers := range []int{1, 16, 64} {
		for _, items := range []int{1, 100} {
			b.Run(fmt.Sprintf("callers=%d/items=%d", callers, items), func(b *testing.B) {
				b.ReportAllocs()
				b.SetParallelism(max(callers/2, 1)) // of two processors
				b.RunParallel(func(pb *testing.PB) {
					batch := &charge.Batch{Statuses: make([]bucket.Status, items)}
					for i := range int32(items) {
						batch.Items = append(batch.Items, charge.Item{First: i, End: i + 1})
						batch.Charges = append(batch.Charges, hit(keyAt(int(i)*7, int(i)), rule))
					}
					ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
					defer cancel()
					for pb.Next() {
						members[0].Decide(ctx, batch)
						if batch.Items[0].Err != nil || batch.Statuses[0].Degraded != 0 {
							b.Error(batch.Items[0], batch.Statuses[0])
							return
						}
					}
				})
			})
		}
	}
}

// BenchmarkDegraded decides items of a dead owner on this node's right, beside items that it owns.
func BenchmarkDegraded(b *testing.B) {
	members := startMembers(b, 2)
	routeBy(b, members, tableOf(1, members, func(p int) int { return p % 2 }))
	awaitRights(b, members...)
	members[1].kill()
	awaitSilence(b, members[0], "n2")
	rule := window(1e12, 1, bucket.FailLocal)
	for _, items := range []int32{1, 100} {
		for owner, path := range []string{"local", "degraded"} {
			b.Run(fmt.Sprintf("items=%d/%s", items, path), func(b *testing.B) {
				batch := &charge.Batch{Statuses: make([]bucket.Status, items)}
				for i := range items {
					batch.Items = append(batch.Items, charge.Item{First: i, End: i + 1})
					batch.Charges = append(batch.Charges, hit(keyAt(2*int(i)+owner, int(i)), rule))
				}
				b.ReportAllocs()
				for b.Loop() {
					members[0].Decide(b.Context(), batch)
				}
				if s := batch.Statuses[0]; !s.Allowed || (s.Degraded != 0) != (owner == 1) {
					b.Errorf("%+v", s)
				}
			})
		}
	}
}
