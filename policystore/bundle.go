package policystore

import (
	"fmt"

	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/policystore/state"
)

// The last-good bundle is the state that was in force last, written beside raft's log: a
// node that starts while the voters have no quorum serves by it until the log has caught
// up with it. It holds the cluster's secret, and only its owner may read it.

// readBundle returns the bundle of a directory, nil if it has none.
func readBundle(d *datadir.Dir) (*state.State, error) {
	raw, err := d.Bundle()
	if err != nil {
		return nil, fmt.Errorf("read the last-good bundle: %w", err)
	}
	if raw == nil {
		return nil, nil
	}
	st, err := state.Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("read the last-good bundle %s: %w", d.BundleFile(), err)
	}
	if id := st.Identity.Name(); id != d.ClusterName() {
		return nil, fmt.Errorf("the last-good bundle is of cluster %q, the data dir of %q", id, d.ClusterName())
	}
	return st, nil
}

// StoredDomains returns the domains that have had policies in a data directory. It takes no lock, and returns none if the
// bundle is missing, damaged or encrypted.
func StoredDomains(path string) (domains []string) {
	raw, err := datadir.RawBundle(path)
	if err != nil {
		return nil
	}
	st, err := state.Decode(raw)
	if err != nil {
		return nil
	}
	for _, d := range st.Domains {
		domains = append(domains, d.Name)
	}
	return domains
}

func writeBundle(d *datadir.Dir, st *state.State) error {
	raw, err := st.Encode()
	if err == nil {
		err = d.SaveBundle(raw)
	}
	if err != nil {
		return fmt.Errorf("write the last-good bundle: %w", err)
	}
	return nil
}
