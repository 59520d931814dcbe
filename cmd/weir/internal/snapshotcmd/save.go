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

	"github.com/weir-io/weir/cmd/weir/internal/console"
	"github.com/weir-io/weir/cmd/weir/internal/nodes"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/snapshot"
)

type saveCmd struct {
	nodes.Flags
	snapshotFlags
	To string `required:"" placeholder:"PLACE" help:"Where to copy it."`
}

// Help is shown by --help.
func (saveCmd) Help() string {
	return `Backs up policies, history, clients, lists and counts.

With --addr on the command line, it reads them from a running cluster. --to must be a place without a snapshot of that cluster.

With --from, it copies the snapshot that the nodes write, whether they run or not. --from defaults to their setting in the environment or the --config file. Partitions that cannot be used are left out, and the command exits 1 then.

The copy holds the secret that spreads keys over the cluster: keep it as you keep the data directories. With --data-key it is encrypted.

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
	to, err := c.open("to", c.To)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	save := c.copy
	if typed("addr") {
		save = c.export
	}
	id, sum, err := save(ctx, to)
	if err != nil {
		return err
	}
	if s.JSON {
		return errors.Join(s.PrintJSON(map[string]any{"cluster": id, "counts": countsOf(&sum)}), refusal(&sum))
	}
	s.Printf("cluster   %s\n", id)
	printCounts(s, &sum)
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
		cluster, sum, failed = c.write(ctx, s, to, slices.Concat(parts...))
		return nil, nil
	}, &weirv1.ExportSnapshotRequest{})
	return cluster, sum, errors.Join(err, failed)
}

// write saves the counts of a running cluster, and then its encoded state.
func (c *saveCmd) write(ctx context.Context, s nodes.Service, to snapshot.Store, encoded []byte) (cluster string, sum snapshot.Summary, err error) {
	st, err := state.Decode(encoded)
	if err != nil {
		return "", sum, fmt.Errorf("policies of the cluster: %w", err)
	}
	if cluster = st.Identity.Cluster; c.Cluster != "" && c.Cluster != cluster {
		return "", sum, fmt.Errorf("--cluster: the node at --addr is of cluster %s, not %s", cluster, c.Cluster)
	}
	sum, err = snapshot.Save(ctx, to, cluster, encoded, func(ctx context.Context, partition int) ([][]byte, error) {
		chunks, err := exported(ctx, s, &weirv1.ExportSnapshotRequest{Partition: new(uint32(partition))})
		if err != nil {
			return nil, fmt.Errorf("read the counts: %s: nothing usable was saved; see weir cluster members", status.Convert(err).Message())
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

// exported returns the messages of one part of a backup.
func exported(ctx context.Context, s nodes.Service, in *weirv1.ExportSnapshotRequest) (parts [][]byte, err error) {
	for tries := exportPatience / exportPause; ; tries-- {
		if parts, err = exportedOnce(ctx, s, in); status.Code(err) != codes.Unavailable || tries == 0 {
			return parts, err
		}
		select {
		case <-time.After(exportPause):
		case <-ctx.Done():
			return nil, err
		}
	}
}

func exportedOnce(ctx context.Context, s nodes.Service, in *weirv1.ExportSnapshotRequest) (parts [][]byte, err error) {
	stream, err := s.ExportSnapshot(ctx, in)
	for err == nil {
		var next *weirv1.ExportSnapshotResponse
		if next, err = stream.Recv(); err == nil {
			parts = append(parts, next.GetData())
		}
	}
	if errors.Is(err, io.EOF) {
		return parts, nil
	}
	return nil, err
}
