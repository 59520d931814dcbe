package admin

import (
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/shed"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// maxExports is how many calls of ExportSnapshot a node serves at once. Each holds a partition or the
	// policies in memory until its caller has read them.
	maxExports = 32
	stateBytes = 1 << 20 // of the policies in one message
)

// An Encrypter returns the parts of a backup as an encrypted snapshot stores them.
type Encrypter interface {
	State(cluster string, encoded []byte) []byte
	Chunk(encoded []byte) ([]byte, error)
}

// ExportSnapshot sends one part of a backup: the counts of a partition, or all that raft's log holds.
func (a *Admin) ExportSnapshot(in *weirv1.ExportSnapshotRequest, out grpc.ServerStreamingServer[weirv1.ExportSnapshotResponse]) error {
	defer a.exports.Add(-1)
	encrypt := in.GetEncrypted() && a.cfg.Encrypter != nil
	sendChunk := func(data []byte) (err error) {
		r := &weirv1.ExportSnapshotResponse{Data: data}
		if encrypt {
			if r.Encrypted, err = a.cfg.Encrypter.Chunk(data); err != nil {
				return status.Errorf(codes.Internal, "encrypt partition %d: %v", in.GetPartition(), err)
			}
		}
		return out.Send(r)
	}
	switch {
	case a.exports.Add(1) > maxExports:
		a.cfg.Shed.Add(shed.Streams)
		return status.Errorf(codes.Unavailable, "this node serves %d exports already: try again", maxExports)
	case a.cfg.Export == nil:
		return status.Error(codes.Unimplemented, "this node exports nothing")
	case in.GetPartition() >= bucket.Partitions:
		return status.Errorf(codes.InvalidArgument, "partition %d is not below %d", in.GetPartition(), bucket.Partitions)
	case in.Partition != nil:
		return a.cfg.Export(out.Context(), int(in.GetPartition()), sendChunk)
	}
	st := a.cfg.Policies.State()
	if !st.Founded() {
		return status.Error(codes.Unavailable, "this node has not joined a cluster yet")
	}
	if !in.GetPrincipals() {
		st = st.WithoutPrincipals()
	}
	data, err := st.Encode()
	if err != nil {
		return status.Errorf(codes.Internal, "encode the policies: %v", err)
	}
	for part := range slices.Chunk(data, stateBytes) {
		if err := out.Send(&weirv1.ExportSnapshotResponse{Data: part}); err != nil {
			return err
		}
	}
	if !encrypt {
		return nil
	}
	for part := range slices.Chunk(a.cfg.Encrypter.State(st.Identity.Cluster, data), stateBytes) {
		if err := out.Send(&weirv1.ExportSnapshotResponse{Encrypted: part}); err != nil {
			return err
		}
	}
	return nil
}
