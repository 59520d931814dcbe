package localcopy

import (
	"fmt"
	"math"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
)

// FromChunks returns the copy that the chunks of a partition make in a snapshot or a backup.
func FromChunks(chunks []*chunk.Chunk) recovery.Copy {
	var buckets []byte
	for _, c := range chunks {
		buckets = append(buckets, c.Buckets...)
	}
	last := chunks[len(chunks)-1]
	return recovery.NewCopy(recovery.Stamp{
		Partition: last.Partition, Since: last.ID.Since, AsOf: last.Time, Header: bucket.Header{ColdSince: last.Lost},
	}, buckets)
}

// Restore adds copies to the file of a node that does not run. Its next process hands the newest to their owners.
func Restore(path, cluster string, copies []recovery.Copy, keys *seal.Keys) error {
	o := output{cfg: &Config{Path: path, Keys: keys, MaxBytes: math.MaxInt64, Cluster: func() string { return cluster }}}
	own, err := o.cfg.read(func() {})
	if err != nil {
		return fmt.Errorf("read %s: %w: move that file away to use the snapshot alone", path, err)
	}
	for i := range own { // whoever accepts the counts of a backup accepts newer ones too
		covered := slices.ContainsFunc(copies, func(c recovery.Copy) bool { return c.Partition == own[i].Partition })
		own[i].Outdated = own[i].Outdated && !covered
	}
	defer o.close()
	if err := o.begin(); err != nil {
		return err
	}
	for _, c := range slices.Concat(own, copies) {
		if err := o.record(spare, c); err != nil {
			return err
		}
	}
	return o.commit()
}
