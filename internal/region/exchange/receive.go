package exchange

import (
	"fmt"

	"github.com/weir-io/weir/bucket"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// Split divides a frame of a region among the owners of its partitions. The updates of partitions without an owner go to
// the id "".
func Split(f *weirv1.RegionFrame, from string, table *ring.Table) (map[string]*weirv1.RegionFrame, error) {
	parts := map[string]*weirv1.RegionFrame{}
	for i, u := range f.GetUpdates() {
		if u.GetPartition() >= bucket.Partitions || i >= bucket.Partitions {
			return nil, fmt.Errorf("%w frame: update %d is of partition %d", bucket.ErrMalformed, i, u.GetPartition())
		}
		id := ""
		if owner := int(table.Rows[u.GetPartition()].Owner); owner >= 0 && owner < len(table.Members) {
			id = table.Members[owner].ID
		}
		if parts[id] == nil {
			parts[id] = &weirv1.RegionFrame{Limits: f.GetLimits(), Region: from}
		}
		parts[id].Updates = append(parts[id].Updates, u)
	}
	return parts, nil
}

// Take gives an owner's part of a frame to its store. The error wraps [bucket.ErrMalformed].
func Take(store *bucket.Store, now int64, part *weirv1.RegionFrame) (*weirv1.RegionReply, error) {
	updates := make([]bucket.Update, len(part.GetUpdates()))
	for i, u := range part.GetUpdates() {
		updates[i] = bucket.Update{
			Partition: int(u.GetPartition()), Series: u.GetSeries(), Number: u.GetNumber(),
			Flags: bucket.UpdateFlags(u.GetFlags()), Time: u.GetTimeNanos(), States: u.GetStates(), Lost: u.GetLostNanos(),
		}
	}
	refused, err := store.TakeUpdates(now, bucket.RegionOf(part.GetRegion()), part.GetLimits(), updates)
	reply := &weirv1.RegionReply{Refused: map[uint32]uint32{}}
	for _, u := range refused {
		reply.Refused[uint32(u.Partition)] = u.Series
	}
	return reply, err
}
