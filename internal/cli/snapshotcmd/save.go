package snapshotcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/alecthomas/kong"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type saveCmd struct {
	nodes.Flags
	snapshotFlags
	To    string `required:"" placeholder:"PLACE" help:"Where to copy it."`
	Plain bool   `help:"Do not encrypt the backup, although there is a data key."`

	encrypted bool // the backup is encrypted
}

// Help is shown by --help.
func (saveCmd) Help() string {
	return `Backs up policies, history, clients, lists, principals and counts.

With --addr on the command line, it reads them from a running cluster. --to must not already hold a snapshot of that cluster.

With --from, it copies the snapshot that the nodes write, whether they run or not. --from defaults to their setting in the environment or the --config file. Partitions that cannot be used are left out, and the command exits 1 then.

The copy holds the secret that spreads keys over the cluster, and the hashes of API keys: protect it like a data directory. If the cluster has a data key, the backup is encrypted with that key, or with --data-key if you give one. You need the key to verify or restore it.

Examples:

  weir snapshot save --addr 10.0.0.1:7070 --to file:/backup/monday
  weir snapshot save --from redis://127.0.0.1:6379/0 --to file:/backup/weir`
}

// Run copies.
func (c *saveCmd) Run(ctx context.Context, s *console.Streams, line *kong.Context) (err error) {
	typed := func(flag string) bool {
		return slices.ContainsFunc(line.Path, func(p *kong.Path) bool { return p.Flag != nil && p.Flag.Name == flag && !p.Resolved })
	}
	if typed("addr") && typed("from") {
		return console.Usage("--addr and --from exclude each other: give the running cluster or the snapshot")
	}
	to, err := c.open("to", c.To, c.Plain)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	c.encrypted = c.keys != nil && !c.Plain
	save := c.copy
	if typed("addr") {
		save = c.export
	}
	id, sum, err := save(ctx, to)
	if err != nil {
		return err
	}
	if s.JSON {
		return errors.Join(s.PrintJSON(map[string]any{"cluster": id, "counts": countsOf(&sum), "encrypted": c.encrypted}), refusal(&sum))
	}
	s.Printf("cluster   %s\n", id)
	printCounts(s, &sum)
	if c.encrypted {
		s.Printf("the backup is encrypted: keep a copy of the data key, which a restore needs\n")
	} else {
		s.Printf("the backup is not encrypted\n")
	}
	return refusal(&sum)
}

// copy saves the snapshot that --from names.
func (c *saveCmd) copy(ctx context.Context, to snapshot.Store) (cluster string, sum snapshot.Summary, err error) {
	from, id, err := c.find(ctx)
	if err != nil {
		return "", sum, err
	}
	defer func() { _ = from.Close() }()             // nothing was written
	if _, err := saved(ctx, from, id); err != nil { // damaged policies must not replace good ones
		return "", sum, err
	}
	sum, err = snapshot.Copy(ctx, from, to, id)
	return id, sum, err
}

// export saves what the cluster at --addr has.
func (c *saveCmd) export(ctx context.Context, to snapshot.Store) (cluster string, sum snapshot.Summary, err error) {
	var failed error // not of the node
	_, err = nodes.Call(ctx, &c.Flags, func(s nodes.Service, ctx context.Context, all *weirv1.ExportSnapshotRequest, _ ...grpc.CallOption) (*struct{}, error) {
		// A stream does not fail over. It begins at the node that answered last.
		if _, err := s.ListMembers(ctx, &weirv1.ListMembersRequest{}); err != nil {
			return nil, err
		}
		parts, err := exported(ctx, s, all)
		if err != nil {
			return nil, err
		}
		cluster, sum, failed = c.write(ctx, s, to, parts)
		return nil, nil
	}, &weirv1.ExportSnapshotRequest{Principals: true, Encrypted: c.keys == nil && !c.Plain})
	return cluster, sum, errors.Join(err, failed)
}

// write saves the counts of a running cluster, and then its encoded state.
func (c *saveCmd) write(ctx context.Context, s nodes.Service, to snapshot.Store, parts []*part) (cluster string, sum snapshot.Summary, err error) {
	var encoded, encrypted []byte
	for _, p := range parts {
		encoded, encrypted = append(encoded, p.GetData()...), append(encrypted, p.GetEncrypted()...)
	}
	st, err := state.Decode(encoded)
	if err != nil {
		return "", sum, fmt.Errorf("policies of the cluster: %w", err)
	}
	if cluster = st.Identity.Cluster; c.Cluster != "" && c.Cluster != cluster {
		return "", sum, fmt.Errorf("--cluster: the node at --addr is of cluster %s, not %s", cluster, c.Cluster)
	}
	byNode := &nodeEncrypted{Store: to, cluster: cluster}
	if encrypted != nil {
		byNode.expect(encoded, encrypted)
		to, c.encrypted = byNode, true
	}
	sum, err = snapshot.Save(ctx, to, cluster, encoded, func(ctx context.Context, partition int) ([][]byte, error) {
		parts, err := exported(ctx, s, &weirv1.ExportSnapshotRequest{Partition: new(uint32(partition)), Encrypted: encrypted != nil})
		if err != nil {
			return nil, fmt.Errorf("read the counts: %s: nothing usable was saved; see weir cluster members", status.Convert(err).Message())
		}
		var chunks [][]byte
		for _, p := range parts {
			byNode.expect(p.GetData(), p.GetEncrypted())
			chunks = append(chunks, p.GetData())
		}
		return chunks, nil
	})
	if errors.Is(err, snapshot.ErrTaken) {
		err = fmt.Errorf("--to: %w: give a new directory or prefix", err)
	}
	return cluster, sum, err
}

// A part that is unavailable is asked for again, for longer than a fail-over takes.
const (
	exportPatience = 15 * time.Second
	exportPause    = 200 * time.Millisecond
)

type part = weirv1.ExportSnapshotResponse

// exported returns the messages of one part of a backup.
func exported(ctx context.Context, s nodes.Service, in *weirv1.ExportSnapshotRequest) (parts []*part, err error) {
	for tries := exportPatience / exportPause; ; tries-- {
		if parts, err = exportedOnce(ctx, s, in); status.Code(err) != codes.Unavailable || tries == 0 {
			return parts, err
		}
		if await.Sleep(ctx, exportPause) != nil {
			return nil, err
		}
	}
}

func exportedOnce(ctx context.Context, s nodes.Service, in *weirv1.ExportSnapshotRequest) (parts []*part, err error) {
	stream, err := s.ExportSnapshot(ctx, in)
	for err == nil {
		var next *part
		if next, err = stream.Recv(); err == nil {
			parts = append(parts, next)
		}
	}
	if errors.Is(err, io.EOF) {
		return parts, nil
	}
	return nil, err
}
