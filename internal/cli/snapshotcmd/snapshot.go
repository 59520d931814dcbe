package snapshotcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/policycmd"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/location"
	"github.com/weir-io/weir/policystore/state"
)

// Snapshot is the command weir snapshot.
type Snapshot struct {
	List    listCmd    `cmd:"" help:"List the clusters that have snapshots in a location."`
	Inspect inspectCmd `cmd:"" help:"Show the contents of a cluster's snapshot."`
	Verify  verifyCmd  `cmd:"" help:"Read a snapshot as a whole and say whether it can be used."`
	Save    saveCmd    `cmd:"" set:"timeout=10m" help:"Back up a running cluster, or copy a snapshot to another place."`
	Restore restoreCmd `cmd:"" set:"timeout=60s" help:"Start a cluster again from a snapshot, or apply its policies."`
}

// snapshotFlags say which snapshot a command reads.
type snapshotFlags struct {
	From         string `env:"WEIR_SNAPSHOT" placeholder:"PLACE" help:"Where the snapshot is: file:DIR or redis://HOST:PORT/DB; default: snapshot of the --config file (${env})."`
	PasswordFile string `env:"WEIR_SNAPSHOT_PASSWORD_FILE" placeholder:"FILE" help:"File with the password of a Redis server (${env})."`
	Cluster      string `placeholder:"ID" help:"Id of the cluster, if the location has snapshots of several."`
	DataKey      string `env:"WEIR_DATA_KEY" placeholder:"FILE" help:"Data keys: all decrypt what is read, the first encrypts what is written; default: data_key of the --config file (${env})."`

	keys *seal.Keys // of DataKey, once a place is open
}

// open opens a place. With plain, what is written there is not encrypted.
func (f *snapshotFlags) open(flag, text string, plain bool) (snapshot.Store, error) {
	at, err := location.Parse(text)
	if err != nil {
		return nil, console.Usage("--%s: %w", flag, err)
	}
	if f.PasswordFile != "" {
		if err := at.SetPasswordFile(f.PasswordFile); err != nil {
			return nil, fmt.Errorf("--password-file: %w", err)
		}
	}
	if f.keys == nil { // a pipe can be read only once
		if f.keys, err = seal.Load(f.DataKey); err != nil {
			return nil, err
		}
	}
	store := at.Open()
	if store == nil {
		return nil, console.Usage("--%s is empty: give file:DIR or redis://HOST:PORT/DB", flag)
	}
	if plain {
		return store, nil
	}
	return snapshot.Sealed(store, f.keys, at.String()), nil
}

// source opens the place to read.
func (f *snapshotFlags) source() (snapshot.Store, error) {
	if f.From == "" {
		return nil, console.Usage("no snapshot is named: give --from with the place that the nodes write to, or their settings as --config; " +
			"if they run without --snapshot, make one with weir snapshot save --addr NODE --to file:DIR")
	}
	return f.open("from", f.From, false)
}

// find opens the place and settles the cluster: the one that was given, or the only one.
func (f *snapshotFlags) find(ctx context.Context) (store snapshot.Store, cluster string, err error) {
	if store, err = f.source(); err != nil {
		return nil, "", err
	}
	ids, err := snapshot.Clusters(ctx, store)
	switch {
	case err != nil:
	case len(ids) == 0:
		err = errors.New("--from: there is no snapshot of any cluster")
	case f.Cluster != "" && !slices.Contains(ids, f.Cluster):
		err = fmt.Errorf("--cluster: there is no snapshot of cluster %s: there are %s", f.Cluster, strings.Join(ids, ", "))
	case f.Cluster == "" && len(ids) > 1:
		err = console.Usage("there are snapshots of several clusters: give --cluster with one of %s", strings.Join(ids, ", "))
	}
	if err != nil {
		return nil, "", errors.Join(err, store.Close())
	}
	return store, cmp.Or(f.Cluster, ids[0]), nil
}

// saved returns the policies and the identity of a cluster, nil if they are not stored.
func saved(ctx context.Context, store snapshot.Store, cluster string) (*savedState, error) {
	data, err := snapshot.State(ctx, store, cluster)
	if err != nil || data == nil {
		return nil, err
	}
	st, err := state.Decode(data)
	if err != nil {
		return nil, fmt.Errorf("policies of cluster %s: %w", cluster, err)
	}
	if st.Identity.Cluster != cluster {
		return nil, fmt.Errorf("what is stored as the policies of cluster %s is of cluster %q", cluster, st.Identity.Cluster)
	}
	docs, err := st.Documents()
	if err != nil {
		return nil, fmt.Errorf("policies of cluster %s: %w", cluster, err)
	}
	return &savedState{st, docs}, nil
}

// A savedState is policies and identity of a cluster as they were stored.
type savedState struct {
	*state.State
	Documents []*state.Document // sorted by domain
}

type listCmd struct{ snapshotFlags }

// Help is shown by --help.
func (listCmd) Help() string {
	return `Example:

  weir snapshot list --from file:/var/lib/weir-snapshots`
}

// A clusterJSON is one cluster of a place.
type clusterJSON struct {
	Cluster       string   `json:"cluster"`
	PolicyVersion uint64   `json:"policy_version"`
	Domains       []string `json:"domains"`
}

func clusterOf(id string, st *savedState) clusterJSON {
	c := clusterJSON{Cluster: id, Domains: []string{}}
	if st != nil {
		c.PolicyVersion = uint64(st.Version)
		for _, d := range st.Documents {
			c.Domains = append(c.Domains, d.Domain)
		}
	}
	return c
}

// Run lists.
func (c *listCmd) Run(ctx context.Context, s *console.Streams) error {
	store, err := c.source()
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // nothing was written
	ids, err := snapshot.Clusters(ctx, store)
	if err != nil {
		return err
	}
	found := []clusterJSON{}
	for _, id := range ids {
		st, err := saved(ctx, store, id)
		if err != nil {
			s.Warn("%v", err)
		}
		found = append(found, clusterOf(id, st))
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"clusters": found})
	}
	t := console.Table{Head: []string{"CLUSTER", "POLICY VERSION", "DOMAINS"}}
	for _, f := range found {
		t.Add(f.Cluster, fmt.Sprint(f.PolicyVersion), fmt.Sprint(len(f.Domains)))
	}
	t.Print(s.Out, "")
	return nil
}

// countsJSON is what a snapshot has of counts.
type countsJSON struct {
	Partitions int            `json:"partitions"`
	Buckets    int            `json:"buckets"`
	Bytes      int64          `json:"bytes"`
	Newest     *time.Time     `json:"newest,omitempty"` // when the last change was written
	Refused    map[string]int `json:"refused"`          // partitions, by why
}

func countsOf(sum *snapshot.Summary) countsJSON {
	c := countsJSON{Partitions: sum.Partitions, Buckets: sum.Buckets, Bytes: sum.Bytes, Refused: sum.Refused}
	if sum.Newest != 0 {
		c.Newest = new(time.Unix(0, sum.Newest).UTC())
	}
	return c
}

// printCounts prints a summary for a person.
func printCounts(s *console.Streams, sum *snapshot.Summary) {
	s.Printf("counts    %s buckets, %s bytes; %d of 1024 partitions have a copy\n", console.Grouped(int64(sum.Buckets)), console.Grouped(sum.Bytes), sum.Partitions)
	if sum.Newest != 0 {
		s.Printf("written   until %s\n", time.Unix(0, sum.Newest).UTC().Format(time.RFC3339))
	}
	for _, why := range slices.Sorted(maps.Keys(sum.Refused)) {
		s.Printf("refused   %d partitions: %s\n", sum.Refused[why], why)
	}
	if sum.Example != nil {
		s.Note("one of them: %v", sum.Example)
	}
}

// refusal returns an error if partitions of a snapshot are refused or missing. Even an empty partition has a copy.
func refusal(sum *snapshot.Summary) error {
	if len(sum.Refused) > 0 {
		return fmt.Errorf("partitions cannot be used, one of them because: %w", sum.Example)
	}
	if missing := bucket.Partitions - sum.Partitions; missing > 0 {
		return fmt.Errorf("%d of %d partitions are missing, with their counts and bills: copy the snapshot again, or take another one",
			missing, bucket.Partitions)
	}
	return nil
}

type inspectCmd struct{ snapshotFlags }

// Help is shown by --help.
func (inspectCmd) Help() string {
	return `Shows policies, and how many buckets there are and how old they are. With --data-key, it also counts the values that each key has encrypted: a key that is not listed can be removed from the key file.

Example:

  weir snapshot inspect --from redis://127.0.0.1:6379/0`
}

// Run inspects.
func (c *inspectCmd) Run(ctx context.Context, s *console.Streams) error {
	store, id, err := c.find(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // nothing was written
	st, err := saved(ctx, store, id)
	if err != nil {
		return err
	}
	sum, err := snapshot.Examine(ctx, store, id)
	if err != nil {
		return err
	}
	keys, err := c.keysIn(ctx, store, id)
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(struct {
			clusterJSON
			Counts   countsJSON     `json:"counts"`
			DataKeys map[string]int `json:"data_keys,omitempty"`
		}{clusterOf(id, st), countsOf(&sum), keys})
	}
	s.Printf("cluster   %s\n", id)
	if st != nil {
		s.Printf("policies  version %d, %d domains, %d changes in the history\n", st.Version, len(st.Documents), len(st.History))
		for _, d := range st.Documents {
			s.Printf("          %s\n", policycmd.MadeBy(d.Proto()))
		}
	}
	printCounts(s, &sum)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		s.Printf("data key  %s: %s values\n", key, console.Grouped(int64(keys[key])))
	}
	return nil
}

// keysIn returns how many values have each data key, or none. It returns nil without --data-key.
func (c *inspectCmd) keysIn(ctx context.Context, store snapshot.Store, cluster string) (map[string]int, error) {
	if c.keys == nil {
		return nil, nil
	}
	keys, err := snapshot.KeysIn(ctx, store, cluster)
	if plain := keys[""]; plain > 0 {
		delete(keys, "")
		keys["none"] = plain
	}
	return keys, err
}

type verifyCmd struct{ snapshotFlags }

// Help is shown by --help.
func (verifyCmd) Help() string {
	return `Reads the whole snapshot, as a node does when it starts from it. Exits 0 if all of it can be used, and 1 if a part is damaged or missing.

Example:

  weir snapshot verify --from file:/var/lib/weir-snapshots`
}

// Run verifies.
func (c *verifyCmd) Run(ctx context.Context, s *console.Streams) error {
	store, id, err := c.find(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // nothing was written
	st, err := saved(ctx, store, id)
	if seal.LacksKey(err) {
		return err
	}
	if err == nil && st == nil {
		err = fmt.Errorf("the policies of cluster %s are missing", id)
	}
	sum, examined := snapshot.Examine(ctx, store, id)
	if examined != nil {
		return errors.Join(err, examined)
	}
	err = errors.Join(err, refusal(&sum))
	if s.JSON {
		if err := s.PrintJSON(map[string]any{"cluster": id, "valid": err == nil, "counts": countsOf(&sum)}); err != nil {
			return err
		}
	} else {
		s.Printf("cluster   %s\n", id)
		printCounts(s, &sum)
	}
	return err
}
