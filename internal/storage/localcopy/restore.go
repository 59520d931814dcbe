package localcopy

import (
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/recall"
)

// Restore writes the file of a node that does not run, with copies that its next process hands to their owners.
func Restore(path, cluster string, copies []recall.Copy, keys *seal.Keys) error {
	o := output{cfg: &Config{Path: path, Keys: keys, Cluster: func() string { return cluster }}}
	defer o.close()
	if err := o.begin(); err != nil {
		return err
	}
	for _, c := range copies {
		if err := o.record(spare, c); err != nil {
			return err
		}
	}
	return o.commit()
}
