//go:build slow

package compat

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	"github.com/weir-io/weir/policystore/raftdisk"
)

const newerState = "weir state 99\nof another layout"

// A node does not start on data of a newer release. It names the file and both formats, and changes no data.
func TestNewerDataIsRefused(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		names   string
		touched []string // before the file is read
		write   func(t *testing.T, dir string)
	}{
		{"data dir", nil, func(t *testing.T, dir string) {
			must(t, os.WriteFile(filepath.Join(dir, "node.json"), []byte(`{"format": 99, "node_id": {"of": "another type"}}`), 0o600))
		}},
		{"last-good bundle", []string{"node.json", "lock"}, func(t *testing.T, dir string) {
			must(t, os.WriteFile(filepath.Join(dir, "last-good"), []byte(newerState), 0o600))
		}},
		{"raft's log", []string{"node.json", "lock"}, func(t *testing.T, dir string) {
			store, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft/raft.db"))
			must(t, err)
			must(t, errors.Join(raftdisk.New(raftdisk.Bolt{BoltStore: store}).SetUint64([]byte(format.LogKey), 99), store.Close()))
		}},
		{"raft's snapshot", []string{"node.json", "lock"}, func(t *testing.T, dir string) {
			snapshots, err := raft.NewFileSnapshotStore(filepath.Join(dir, "raft"), 2, io.Discard)
			must(t, err)
			sink, err := snapshots.Create(raft.SnapshotVersionMax, 5, 2, raft.Configuration{}, 1, nil)
			must(t, err)
			_, err = io.WriteString(sink, newerState)
			must(t, errors.Join(err, sink.Close()))
		}},
	} {
		t.Run(tt.names, func(t *testing.T) {
			dir, _ := sceneNamed("one").unpack(t, "v0.2.0")
			cfg := nodetest.Config(t, "n1")
			cfg.DataDir = filepath.Join(dir, "n1")
			tt.write(t, cfg.DataDir)
			before := contents(t, cfg.DataDir)
			n, err := node.Start(t.Context(), cfg)
			if err == nil {
				n.Kill()
				t.Fatal("the node starts")
			}
			if !strings.Contains(err.Error(), tt.names) || !strings.Contains(err.Error(), "a newer release of weir wrote it, in format 99") {
				t.Errorf("the error does not name %s and its format: %v", tt.names, err)
			}
			unchanged(t, cfg.DataDir, before, tt.touched...)
		})
	}
}

// The directory and the log of an earlier release name their formats after the first start, as new ones do.
func TestFormatsAreNamed(t *testing.T) {
	t.Parallel()
	named := func(t *testing.T, dir string, rec *recording) {
		c := &reopened{t: t, dir: dir, rec: rec}
		c.start(1)
		poll.Eventually(t, "node.json to name its format", func() error {
			meta, err := os.ReadFile(filepath.Join(dir, "n1/node.json"))
			if !strings.Contains(string(meta), fmt.Sprintf(`"format": %d,`, format.DataDir)) {
				return errors.Join(err, fmt.Errorf("it lacks format %d: %s", format.DataDir, meta))
			}
			return nil
		})
		c.kill()
		store, err := raftboltdb.NewBoltStore(filepath.Join(dir, "n1/raft/raft.db"))
		must(t, err)
		got, err := raftdisk.New(raftdisk.Bolt{BoltStore: store}).GetUint64([]byte(format.LogKey))
		if must(t, errors.Join(err, store.Close())); got != format.Log {
			t.Errorf("the log names format %d, want %d", got, format.Log)
		}
		if got, want := contents(t, dir)["n1/last-good"], fmt.Sprintf("weir state %d\n", format.State); !strings.HasPrefix(string(got), want) {
			t.Errorf("the bundle begins with %.16q, want %q", got, want)
		}
	}
	t.Run("new", func(t *testing.T) {
		t.Parallel()
		named(t, volume.InMemory(t), &recording{Time: time.Now()})
	})
	forReleases(t, "", func(t *testing.T, r release) {
		dir, rec := sceneNamed("one").unpack(t, r)
		named(t, dir, rec)
	})
}
