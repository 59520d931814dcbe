package snapshotcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cmd/weir/internal/console"
	"github.com/weir-io/weir/cmd/weir/internal/input"
	"github.com/weir-io/weir/cmd/weir/internal/nodes"
	"github.com/weir-io/weir/cmd/weir/internal/policycmd"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/localcopy"
	"github.com/weir-io/weir/internal/storage/recall"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/datadir"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/snapshot"
	"github.com/weir-io/weir/snapshot/chunk"
)

type restoreCmd struct {
	nodes.Flags
	snapshotFlags
	DataDir string `placeholder:"DIR" help:"Make this new data directory that of the cluster's first node, in place of asking a running cluster."`
	NodeID  string `name:"node-id" placeholder:"NAME" help:"Name of that node."`
	Yes     bool   `short:"y" help:"Do not ask."`
	DryRun  bool   `help:"Say what would happen only."`
	Records string `enum:"lists,clients," default:"" placeholder:"KIND" help:"Write the lists or the clients of the snapshot to a running cluster, in place of applying its policies."`
	Counts  bool   `help:"Add the counts of the snapshot to those of a running cluster, in place of applying its policies."`
	Reason  string `placeholder:"TEXT" help:"Why, for the history."`
}

// Help is shown by --help.
func (restoreCmd) Help() string {
	return `With --data-dir, a cluster that is gone begins again on this machine: same id, policies, history and counts. Start a node on the directory; more nodes join it. The old cluster must be off for good.

Without it, the policies of the snapshot are applied to a running cluster, as by weir policy apply. Domains that the snapshot does not have stay as they are, and so do clients, lists and all counts. Restore --records lists before policies that name them, and --records clients after the policies whose limits they change.

With --counts, hits that the snapshot has are counted in a running cluster on top of its own, as if they were reported now: for counts that were lost while the cluster runs. Do it once, since each time adds them again. Permits are left out: they are held by clients, or released. Partitions that cannot be used are left out too, and the command exits 1 then.

Examples:

  weir snapshot restore --from file:/backup/weir --data-dir /var/lib/weir --node-id a
  weir serve --data-dir /var/lib/weir

  weir snapshot restore --from file:/backup/weir --reason "undo the change of 09:10"
  weir snapshot restore --from file:/backup/weir --counts --dry-run`
}

// Run restores.
func (c *restoreCmd) Run(ctx context.Context, s *console.Streams) error {
	if (c.DataDir == "") != (c.NodeID == "") {
		return console.Usage("--data-dir and --node-id go together: give both for a new machine, none for a running cluster")
	}
	if c.DataDir != "" && (c.Counts || c.Records != "") {
		return console.Usage("--counts and --records are for a running cluster: a new one gets all of the snapshot")
	}
	if c.Counts && c.Records != "" {
		return console.Usage("--counts and --records exclude each other: restore one after the other")
	}
	store, id, err := c.find(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // nothing was written
	if c.Counts {
		return c.addCounts(ctx, s, store, id)
	}
	st, err := saved(ctx, store, id)
	if err == nil && st == nil {
		err = fmt.Errorf("the policies of cluster %s are missing", id)
	}
	if err != nil {
		return err
	}
	if c.DataDir != "" {
		return c.begin(ctx, s, store, st)
	}
	if c.Records != "" {
		return c.putRecords(ctx, s, st)
	}
	req := &weirv1.ApplyPoliciesRequest{Actor: input.Actor(), ChangeReason: c.reason(st)}
	for _, d := range st.Documents {
		req.Documents = append(req.Documents, &weirv1.Document{Domain: d.Domain, Text: d.Text, File: d.File})
	}
	return policycmd.Change(ctx, s, &c.Flags, req, c.Yes, c.DryRun)
}

func (c *restoreCmd) reason(st *savedState) string {
	return cmp.Or(c.Reason, "restored from a snapshot of version "+fmt.Sprint(st.Version))
}

// agree prints a plan and asks, as the flags say. It reports false after a dry run; a no is an error.
func (c *restoreCmd) agree(ctx context.Context, s *console.Streams, plan string) (bool, error) {
	asks := !c.DryRun && !c.Yes
	if !s.JSON || asks {
		s.Printf("%s\n", plan)
	}
	if !asks {
		return !c.DryRun, nil
	}
	agreed, err := input.Confirm(ctx, s, "Restore? [y/N] ")
	if err == nil && !agreed {
		s.Note("nothing restored")
		return false, console.Denied
	}
	return agreed, err
}

// addedJSON is what adding counts gives, or would give.
type addedJSON struct {
	Buckets uint64         `json:"buckets"`
	Hits    uint64         `json:"hits"`
	Permits uint64         `json:"permits_left_out"` // buckets
	Refused map[string]int `json:"refused"`          // partitions, by why
	DryRun  bool           `json:"dry_run"`
}

// addCounts says what the counts of a snapshot add to a running cluster, asks and adds them.
func (c *restoreCmd) addCounts(ctx context.Context, s *console.Streams, store snapshot.Store, id string) error {
	var read snapshot.Summary
	add := func(dryRun bool) (sum addedJSON, err error) {
		var mu sync.Mutex // guards sum
		sum.DryRun = dryRun
		read, err = snapshot.Read(ctx, store, id, func(partition int, buckets [][]byte) error {
			r, err := nodes.Call(ctx, &c.Flags, nodes.Service.AddCounts, &weirv1.AddCountsRequest{ClusterId: id, Partition: uint32(partition), Buckets: buckets, DryRun: dryRun})
			mu.Lock()
			defer mu.Unlock()
			sum.Buckets += uint64(r.GetBuckets())
			sum.Hits += r.GetHits()
			sum.Permits += uint64(r.GetPermits())
			return err
		})
		sum.Refused = read.Refused
		return sum, err
	}
	sum, err := add(true)
	if err != nil {
		return err
	}
	plan := []string{fmt.Sprintf("%s hits are added to %s buckets; %s buckets of permits are left out", console.Grouped(sum.Hits), console.Grouped(sum.Buckets), console.Grouped(sum.Permits))}
	for _, why := range slices.Sorted(maps.Keys(sum.Refused)) {
		plan = append(plan, fmt.Sprintf("%d partitions are left out: %s", sum.Refused[why], why))
	}
	write, err := c.agree(ctx, s, strings.Join(plan, "\n"))
	if err != nil {
		return err
	}
	if write {
		if sum, err = add(false); err != nil {
			return fmt.Errorf("some counts may have been added: %w", err)
		}
	}
	if err = refusal(&read); err != nil && write {
		err = fmt.Errorf("%w; the counts of all others were added: do not add them again", err)
	}
	if s.JSON {
		return errors.Join(s.PrintJSON(sum), err)
	}
	return err
}

// begin makes a data directory.
func (c *restoreCmd) begin(ctx context.Context, s *console.Streams, store snapshot.Store, st *savedState) error {
	var mu sync.Mutex // guards copies
	var copies []recall.Copy
	sum, err := snapshot.Chunks(ctx, store, st.Identity.Cluster, func(chunks []*chunk.Chunk) error {
		mu.Lock()
		defer mu.Unlock()
		copies = append(copies, copyOf(chunks))
		return nil
	})
	if err != nil {
		return err
	}
	if !c.DryRun {
		if err := policystore.RestoreSealed(c.DataDir, c.NodeID, st.State, sum.Epoch, c.keys); err != nil {
			return err
		}
		if err := restoreCounts(c.DataDir, st.Identity.Cluster, copies, c.keys); err != nil {
			return fmt.Errorf("write the counts: %w: remove %s and try again", err, c.DataDir)
		}
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"cluster": st.Identity.Cluster, "policy_version": st.Version, "counts": countsOf(&sum), "dry_run": c.DryRun})
	}
	s.Printf("cluster   %s\npolicies  version %d, %d domains\n", st.Identity.Cluster, st.Version, len(st.Documents))
	printCounts(s, &sum)
	if !c.DryRun {
		s.Printf("%s is the data directory of node %s now: start it with --data-dir %s\n", c.DataDir, c.NodeID, c.DataDir)
		s.Printf("a snapshot has no principals: if the cluster uses credentials, run weir auth bootstrap and make its keys anew\n")
	}
	return nil
}

// copyOf returns the copy that the chunks of a partition make.
func copyOf(chunks []*chunk.Chunk) recall.Copy {
	var buckets []byte
	for _, c := range chunks {
		buckets = append(buckets, c.Buckets...)
	}
	last := chunks[len(chunks)-1]
	return recall.NewCopy(recall.Stamp{Partition: last.Partition, Since: last.ID.Since, AsOf: last.Time, Header: bucket.Header{ColdSince: last.Lost}}, buckets)
}

// restoreCounts makes copies the local copy of a data directory.
func restoreCounts(path, cluster string, copies []recall.Copy, keys *seal.Keys) error {
	dir, err := datadir.OpenSealed(path, "", keys)
	if err != nil {
		return err
	}
	return errors.Join(localcopy.Restore(dir.CountsFile(), cluster, copies, keys), dir.Close())
}
