package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/dirfiles"
	"github.com/weir-io/weir/policystore"
)

type recoverCmd struct {
	DataDir string `required:"" placeholder:"DIR" help:"Data directory of the stopped survivor."`
	DataKey string `env:"WEIR_DATA_KEY" placeholder:"FILE" help:"Data keys of that node; default: data_key of the --config file (${env})."`
	Yes     bool   `short:"y" help:"Do not ask for confirmation."`
	DryRun  bool   `help:"Only show what would happen; the directory is not written to."`
}

// Help is shown by --help.
func (recoverCmd) Help() string {
	return `Makes a stopped node the only voter and member of its cluster, after most voters are lost for good. The cluster keeps its id, policies, history and snapshots. Changes that had not reached this node are lost.

Recover one node only. If several survive, stop all, and take the one for which --dry-run shows the highest policy version, then the highest log index. Start it as before. All other nodes join it with empty data directories: a node with an old data directory exits as soon as it reaches the recovered cluster.

Example:

  weir cluster recover --data-dir /var/lib/weir`
}

// A recovery is what a survivor has, and what became of it.
type recovery struct {
	Cluster       string   `json:"cluster"`
	NodeID        string   `json:"node_id"`
	PolicyVersion uint64   `json:"policy_version"`
	LogIndex      uint64   `json:"log_index"`
	Voters        []string `json:"voters"`
	Former        []string `json:"former_members"` // all other nodes
	Recovered     bool     `json:"recovered"`
}

func recoveryOf(from *policystore.Survivor) recovery {
	st := from.State
	r := recovery{
		Cluster: st.Identity.Cluster, NodeID: from.NodeID, PolicyVersion: uint64(st.Version), LogIndex: st.Index,
		Voters: []string{}, Former: []string{},
	}
	for _, s := range from.Servers {
		if r.Former = append(r.Former, s.ID); s.Voter {
			r.Voters = append(r.Voters, s.ID)
		}
	}
	for _, m := range st.Table.Members {
		r.Former = append(r.Former, m.ID)
	}
	slices.Sort(r.Voters)
	slices.Sort(r.Former)
	r.Former = slices.DeleteFunc(slices.Compact(r.Former), func(id string) bool { return id == r.NodeID })
	return r
}

// Run says what may be lost, asks, and recovers.
func (c *recoverCmd) Run(ctx context.Context, s *console.Streams) (err error) {
	keys, err := seal.Load(c.DataKey)
	if err != nil {
		return err
	}
	path := c.DataDir
	if c.DryRun { // reading a directory may migrate it, so a dry run reads a copy
		if path, err = os.MkdirTemp("", "weir-dry-run-"); err != nil {
			return fmt.Errorf("a dry run reads a copy of the data dir: %w: set TMPDIR to a folder for it", err)
		}
		defer func() { err = errors.Join(err, os.RemoveAll(path)) }()
		if err := dirfiles.CopyState(c.DataDir, path); err != nil {
			return err
		}
	}
	from, err := policystore.OpenSealedSurvivor(path, keys)
	if err != nil {
		return errors.New(strings.ReplaceAll(err.Error(), path, c.DataDir))
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	r := recoveryOf(from)
	acts := !c.DryRun && !from.OnlyVoter()
	if !s.JSON || acts && !c.Yes {
		r.print(s, from)
	}
	if acts && !c.Yes {
		agreed, err := input.Confirm(ctx, s, "Recover? [y/N] ")
		if err != nil {
			return err
		}
		if !agreed {
			s.Note("nothing recovered")
			return console.Denied
		}
	}
	if acts {
		if err := from.Recover(); err != nil {
			return err
		}
		r.Recovered = true
	}
	if s.JSON {
		return s.PrintJSON(r)
	}
	if r.Recovered {
		s.Printf("recovered: start %s as before, then add nodes with empty data directories and --join\n", r.NodeID)
	}
	if c.DryRun {
		s.Note("dry run: nothing was changed")
	}
	return nil
}

// print says what the survivor has, and what a recovery may lose.
func (r *recovery) print(s *console.Streams, from *policystore.Survivor) {
	s.Printf("cluster   %s\nnode      %s\npolicies  version %d", r.Cluster, r.NodeID, r.PolicyVersion)
	if history := from.State.History; len(history) > 0 {
		s.Printf(", last changed at %s", time.Unix(0, history[len(history)-1].Time).UTC().Format(time.RFC3339))
	}
	if len(r.Voters) == 0 {
		s.Printf("\nlog       lost: the last-good policies stand in for it\n\n")
	} else {
		s.Printf("\nlog       index %d, voters %s\n\n", r.LogIndex, strings.Join(r.Voters, ", "))
	}
	if from.OnlyVoter() {
		s.Printf("%s is the only voter already, and needs no recovery: start it\n", r.NodeID)
		return
	}
	s.Printf("%s becomes the only voter and member. This cannot be undone.\n", r.NodeID)
	s.Printf("- Changes of policies, clients and lists after version %d are lost, if there were any.\n", r.PolicyVersion)
	if from.State.Principals.Version > 0 {
		s.Printf("- A key whose revocation had not reached this node works again: look at weir auth list afterwards.\n")
	}
	s.Printf("- A change that reached this node but was reported as failed takes effect.\n")
	s.Printf("- Counts are lost, unless this node's data directory or --snapshot has a copy of them.\n")
	if len(r.Former) > 0 {
		s.Printf("- %s can come back only with empty data directories. Stop any that still run.\n", strings.Join(r.Former, ", "))
	}
}
