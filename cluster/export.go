package cluster

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/membership/lineage"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// exportTimeout bounds the export of one partition.
const exportTimeout = time.Minute

// Export passes the counts of a partition to send, as the chunks of a snapshot, from whichever node owns it.
// Its errors are gRPC's. After one with the code Unavailable, another attempt may succeed.
func (n *Node) Export(ctx context.Context, partition int, send func(chunk []byte) error) error {
	owner := n.Table().Owner(partition)
	if owner == nil || owner.ID == n.cfg.Self.ID {
		return n.exportOwn(partition, send)
	}
	p := n.peer(owner.ID)
	if p == nil || p.Silent() {
		return status.Errorf(codes.Unavailable, "node %s, which owns partition %d, does not respond", owner.ID, partition)
	}
	ctx, cancel := context.WithTimeout(ctx, exportTimeout)
	defer cancel()
	stream, err := p.Control().ExportPartition(ctx, &weirv1.ExportPartitionRequest{Partition: uint32(partition)})
	for err == nil {
		var next *weirv1.ExportPartitionResponse
		if next, err = stream.Recv(); err == nil {
			err = send(next.GetChunk())
		}
	}
	switch {
	case errors.Is(err, io.EOF):
		return nil
	case status.Code(err) == codes.Unimplemented:
		return status.Errorf(codes.FailedPrecondition, "node %s runs a release that cannot export its counts: upgrade it", owner.ID)
	}
	return err
}

// exportOwn is Export at the partition's owner.
func (n *Node) exportOwn(partition int, send func(chunk []byte) error) error {
	v, now := n.view.Load(), n.clock.Now()
	row, recalling := v.Table.Rows[partition], n.Copies().Busy()
	tenure, h := n.control.Tenure(), n.cfg.Store.Header(now, partition)
	if recalling && h.Lost() != 0 {
		return status.Errorf(codes.Unavailable, "partition %d waits for its counts to come back", partition)
	}
	sections := n.cfg.Store.Export(now, partition)
	if v.Self == ring.None || row.Owner != v.Self || tenure == 0 || n.cfg.Store.State(partition) == bucket.Shadow {
		return status.Errorf(codes.Unavailable, "node %s does not decide for partition %d at the moment", n.cfg.Self.ID, partition)
	}
	if len(sections) == 0 { // a chunk without buckets says that no key has used anything
		sections = [][]byte{nil}
	}
	id, _ := lineage.Split(n.cfg.Founder.ClusterID())
	c := chunk.Chunk{
		Cluster: id, Partition: partition, Time: h.Time, Lost: h.Lost(),
		ID: chunk.ID{Since: row.Since, Copy: uint32(now / int64(time.Second))}, // a later export replaces this one
	}
	for i, section := range sections {
		c.ID.Number, c.Whole, c.Buckets = uint32(i+1), i == len(sections)-1, section
		if err := send(chunk.Append(nil, &c)); err != nil {
			return err
		}
	}
	return nil
}

// ExportPartition sends the counts of a partition that this node owns.
func (s *server) ExportPartition(in *weirv1.ExportPartitionRequest, out grpc.ServerStreamingServer[weirv1.ExportPartitionResponse]) error {
	if in.GetPartition() >= ring.Partitions {
		return status.Errorf(codes.InvalidArgument, "partition %d is not below %d", in.GetPartition(), ring.Partitions)
	}
	return s.node.exportOwn(int(in.GetPartition()), func(chunk []byte) error {
		return out.Send(&weirv1.ExportPartitionResponse{Chunk: chunk})
	})
}
