package snapshotcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/storage/localcopy"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/datadir"
	"github.com/weir-io/weir/policystore/state"
)

// begin makes the data directory of a cluster's first node.
func (c *restoreCmd) begin(ctx context.Context, s *console.Streams, store snapshot.Store, st *savedState) error {
	cluster := st.Identity.Cluster
	copies, sum, err := readCopies(ctx, store, cluster, st.metered())
	if err != nil {
		return err
	}
	if c.NoPrincipals {
		st.State = st.WithoutPrincipals()
	}
	if !c.DryRun {
		if err := policystore.RestoreWithPrincipals(c.DataDir, c.NodeID, st.State, sum.Epoch, c.keys); err != nil {
			return err
		}
		if err := c.writeCopies(cluster, copies); err != nil {
			return fmt.Errorf("write the counts: %w: remove %s and try again", err, c.DataDir)
		}
	}
	principals := st.Principals.Version > 0
	if principals {
		s.Warn("principals come back as they were at the backup, so API keys that were revoked since then are valid again: " +
			"revoke them once more, or restore with --no-principals")
	}
	st.warnOfPayments(s)
	incomplete := refusal(&sum)
	if incomplete != nil && !c.DryRun {
		incomplete = fmt.Errorf("%w; %s has all the rest: remove it before you restore again", incomplete, c.DataDir)
	}
	if s.JSON {
		return errors.Join(incomplete, s.PrintJSON(map[string]any{
			"cluster": cluster, "policy_version": st.Version, "counts": countsOf(&sum), "principals": principals, "dry_run": c.DryRun,
		}))
	}
	s.Printf("cluster   %s\npolicies  version %d, %d domains\n", cluster, st.Version, len(st.Documents))
	printCounts(s, &sum)
	if !c.DryRun {
		s.Printf("%s is the data directory of node %s now: start it with --data-dir %s\n", c.DataDir, c.NodeID, c.DataDir)
	}
	if !principals {
		s.Printf("no principals are restored: if the cluster uses credentials, run weir auth bootstrap and create its keys again\n")
	}
	return incomplete
}

// offerCounts puts the counts of a snapshot beside those in the data directory of a stopped node.
func (c *restoreCmd) offerCounts(ctx context.Context, s *console.Streams, store snapshot.Store, cluster string) error {
	st, _ := saved(ctx, store, cluster) // counts are of use without their policies
	copies, sum, err := readCopies(ctx, store, cluster, st == nil || st.metered())
	if err == nil && !c.DryRun {
		err = c.writeCopies(cluster, copies)
	}
	if err != nil {
		return err
	}
	if s.JSON {
		return errors.Join(s.PrintJSON(map[string]any{"cluster": cluster, "counts": countsOf(&sum), "dry_run": c.DryRun}), refusal(&sum))
	}
	printCounts(s, &sum)
	if !c.DryRun {
		s.Printf("at its next start, the node uses these counts for the partitions of which it finds no newer copy\n")
	}
	return refusal(&sum)
}

// warnOfPayments says from when changes of clients are missing in the saved state, if it may sell something.
func (st *savedState) warnOfPayments(s *console.Streams) {
	paid := slices.ContainsFunc(st.Documents, func(d *state.Document) bool {
		doc, err := document.Parse(d.File, []byte(d.Text))
		return err == nil && slices.ContainsFunc(doc.Policies, sells)
	})
	for c := range st.Records.ClientsWithLimits("") {
		paid = paid || len(c.Grants) > 0
	}
	if !paid || len(st.History) == 0 {
		return
	}
	last := time.Unix(0, st.History[len(st.History)-1].Time).UTC().Format(time.RFC3339)
	s.Warn("the backup has no grant or withdrawal that was made after %s, and no later change of a client: send all payments "+
		"from that time on again, with their ids, so that none counts twice, and repeat the sign-ups, plan changes and "+
		"cancellations; clients get back what they have spent since the backup", last)
}

// sells reports whether a policy is metered, or has a limit that a grant can raise.
func sells(p document.Policy) bool {
	return p.Meter != nil || slices.ContainsFunc(p.Limits, func(l document.Limit) bool { return bucket.IsQuota(&l.Numbers) })
}

// metered reports whether a saved policy may be metered.
func (st *savedState) metered() bool {
	return slices.ContainsFunc(st.Documents, func(d *state.Document) bool {
		doc, err := document.Parse(d.File, []byte(d.Text))
		return err != nil || slices.ContainsFunc(doc.Policies, func(p document.Policy) bool { return p.Meter != nil })
	})
}

// readCopies returns the usable partitions of a snapshot. With metered, their ledgers say that later hits are missing.
func readCopies(ctx context.Context, store snapshot.Store, cluster string, metered bool) (copies []recovery.Copy, sum snapshot.Summary, err error) {
	var mu sync.Mutex // guards copies
	sum, err = snapshot.Chunks(ctx, store, cluster, func(chunks []*chunk.Chunk) error {
		mu.Lock()
		defer mu.Unlock()
		copies = append(copies, localcopy.FromChunks(chunks))
		return nil
	})
	if metered {
		localcopy.Reopen(copies)
	}
	return copies, sum, err
}

// writeCopies adds copies to the local copy of the data directory, which must belong to their cluster.
func (c *restoreCmd) writeCopies(cluster string, copies []recovery.Copy) (err error) {
	dir, err := datadir.OpenExistingSealed(c.DataDir, c.keys)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	if dir.ClusterID() != cluster {
		return fmt.Errorf("--data-dir: %s belongs to cluster %q, and the snapshot to %q", c.DataDir, dir.ClusterID(), cluster)
	}
	return localcopy.Restore(dir.CountsFile(), cluster, copies, c.keys)
}
