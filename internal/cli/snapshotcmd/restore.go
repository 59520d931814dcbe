package snapshotcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/cli/policycmd"
	"github.com/weir-io/weir/internal/storage/snapshot"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type restoreCmd struct {
	nodes.Flags
	snapshotFlags
	DataDir      string `placeholder:"DIR" help:"Restore into this new data directory, for the cluster's first node, instead of into a running cluster."`
	NodeID       string `name:"node-id" placeholder:"NAME" help:"Name of that node."`
	NoPrincipals bool   `help:"With --data-dir, leave the principals out: no API key of the old cluster is valid then."`
	Yes          bool   `short:"y" help:"Do not ask for confirmation."`
	DryRun       bool   `help:"Only show what would happen."`
	Records      string `enum:"lists,clients," default:"" placeholder:"KIND" help:"Write the lists or the clients of the snapshot to a running cluster, instead of applying its policies."`
	Counts       bool   `help:"Add the counts of the snapshot to those of a running cluster, instead of applying its policies. With --data-dir, give them to a stopped node."`
	Reason       string `placeholder:"TEXT" help:"Reason to record in the history."`
}

// Help is shown by --help.
func (restoreCmd) Help() string {
	return `With --data-dir, a lost cluster is recreated on this machine with the same id, policies, history, principals and counts. API keys that were revoked after the backup are valid again. Start a node on the directory; more nodes join it. The old cluster must never run again. If partitions are damaged or missing, the rest is restored, and the command exits 1.

Without it, the policies of the snapshot are applied to a running cluster, as by weir policy apply. Domains that the snapshot does not have stay as they are, and so do clients, lists and all counts. Restore --records lists before policies that name them, and --records clients after the policies whose limits they change.

With --counts, the snapshot's hits are added to a running cluster's counts, as if they were reported now. Use it if a running cluster has lost counts. Run it only once, since each run adds the hits again. Permits are left out: they are held by clients, or released. Partitions that cannot be used are left out too, and the command exits 1 then.

With --counts and --data-dir, the counts go into the directory of a stopped node, as after weir cluster recover. At its start, each partition takes the newer of the two copies, so nothing is counted twice.

Examples:

  weir snapshot restore --from file:/backup/weir --data-dir /var/lib/weir --node-id a
  weir serve --data-dir /var/lib/weir

  weir snapshot restore --from file:/backup/weir --reason "undo the change of 09:10"
  weir snapshot restore --from file:/backup/weir --counts --dry-run`
}

// Run restores.
func (c *restoreCmd) Run(ctx context.Context, s *console.Streams) error {
	if err := c.checkFlags(); err != nil {
		return err
	}
	store, id, err := c.find(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // nothing was written
	if c.Counts && c.DataDir != "" {
		return c.offerCounts(ctx, s, store, id)
	}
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

// checkFlags refuses flags that do not go together.
func (c *restoreCmd) checkFlags() error {
	switch {
	case c.Counts && c.Records != "":
		return console.Usage("--counts and --records exclude each other: restore one after the other")
	case c.NodeID != "" && (c.Counts || c.Records != ""):
		return console.Usage("--counts and --records are for a running cluster: a new one gets all of the snapshot")
	case !c.Counts && (c.DataDir == "") != (c.NodeID == ""):
		return console.Usage("--data-dir and --node-id go together: give both for a new machine, none for a running cluster")
	case c.NoPrincipals && c.NodeID == "":
		return console.Usage("--no-principals needs --data-dir and --node-id: only a new cluster gets principals")
	}
	return nil
}

func (c *restoreCmd) reason(st *savedState) string {
	return cmp.Or(c.Reason, "restored from a snapshot of version "+fmt.Sprint(st.Version))
}

// agree prints a plan and asks, as the flags say. It reports false after a dry run; a no is an error.
func (c *restoreCmd) agree(ctx context.Context, s *console.Streams, plan ...string) (bool, error) {
	asks := !c.DryRun && !c.Yes
	if !s.JSON || asks {
		for _, line := range plan {
			s.Printf("%s\n", line)
		}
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
	plan = append(plan, "the ledger of metered policies is left out: only a restore with --data-dir brings it back")
	for _, why := range slices.Sorted(maps.Keys(sum.Refused)) {
		plan = append(plan, fmt.Sprintf("%d partitions are left out: %s", sum.Refused[why], why))
	}
	write, err := c.agree(ctx, s, plan...)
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
