//go:build slow

package compat

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The data directories and cold snapshots of every release open whole. The cluster takes a new node and a
// change, and has all of it after another stop.
func TestDataOpensWhole(t *testing.T) {
	binary := thisTree.binary(t)
	t.Parallel()
	forReleases(t, "", func(t *testing.T, r release) {
		r.forScenes(t, scenes, func(t *testing.T, s scene) {
			dir, rec := s.unpack(t, r, coldFolder)
			c := &reopened{t: t, dir: dir, rec: rec}
			if s.secured {
				c.key, c.caller.key = filepath.Join(dir, dataKeyFile), rec.Keys.Admin
			}
			released := c.bundle("n1")
			_, audited := auditLog(t, filepath.Join(dir, "n1"))
			exact := rec.Quotas != nil && s.nodes == 1 && s.signal == syscall.SIGTERM
			if exact {
				upgradeInPlace(t, filepath.Join(dir, "n1"))
			}
			c.start(s.nodes)
			if exact {
				rec.Quotas.awaitLedgerAt(c.server(0), true)
			}
			c.add("new")
			for _, conn := range c.conns {
				rec.awaitAnswers(t, conn, rec.Questions)
				must(t, rec.historyAt(t, conn, s.compacted))
			}
			for _, conn := range c.conns[:s.nodes] {
				rec.awaitAnswers(t, conn, rec.Local)
			}
			if rec.Quotas != nil {
				rec.Quotas.continuesAt(c.server(s.nodes))
			}
			next := &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: document("later", "1/1s")}}, Actor: "admin"}
			var made *weirv1.ApplyPoliciesResponse
			poll.Eventually(t, "a change", func() (err error) {
				made, err = weirv1.NewAdminClient(c.conns[0]).ApplyPolicies(t.Context(), next)
				return err
			})
			poll.Eventually(t, "all nodes to agree", func() error { return agree(t, c.conns...) })
			rec.Changes = append(rec.Changes, change{made.GetPolicyVersion(), "later", next.GetDocuments()[0].GetText(), "admin", ""})
			for _, n := range c.nodes[:s.nodes] {
				if r.has("secured") {
					c.caller.awaitAuditChain(t, binary, n.Addresses().GRPC, filepath.Join(dir, n.ID()), audited)
				}
				if s.secured {
					rec.Keys.awaitAt(t, c.caller, n.Addresses().GRPC)
				}
			}

			c.kill()
			for i := range s.nodes {
				bundle, err := state.Decode(c.bundle(fmt.Sprint("n", i+1)))
				if must(t, err); !bytes.Contains(released, bundle.Identity.Secret[:]) {
					t.Errorf("n%d has another secret than the release had", i+1)
				}
			}
			c.start(s.nodes)
			for _, conn := range c.conns {
				poll.Eventually(t, "the history after a restart", func() error { return rec.historyAt(t, conn, s.compacted) })
			}
		})
	})
}

// A cluster begins again from the cold snapshot of a release alone.
func TestColdSnapshotRestores(t *testing.T) { testRestore(t, "", coldFolder) }

// A cluster begins again from a backup that a release took of its running nodes.
func TestBackupRestores(t *testing.T) { testRestore(t, "copies", backupFolder) }

func testRestore(t *testing.T, word, folder string) {
	t.Parallel()
	cold := slices.DeleteFunc(slices.Clone(scenes), func(s scene) bool { return !s.cold })
	forReleases(t, word, func(t *testing.T, r release) {
		if r == first {
			t.Skipf("release %s wrote no cold snapshots", r)
		}
		r.forScenes(t, cold, func(t *testing.T, s scene) {
			dir, rec := s.unpack(t, r, folder)
			must(t, os.RemoveAll(filepath.Join(dir, "n1")))
			from := append(dataKeyFlag(dir), "--from", "file:"+filepath.Join(dir, folder))
			for _, args := range [][]string{{"verify"}, {"restore", "--data-dir", filepath.Join(dir, "n1"), "--node-id", "n1"}} {
				run(t, "", thisTree.binary(t), slices.Concat([]string{"snapshot"}, args, from)...)
			}
			c := &reopened{t: t, dir: dir, rec: rec}
			if s.secured {
				c.key = filepath.Join(dir, dataKeyFile)
			}
			if r.has("backups") {
				c.caller.key = rec.Keys.Admin
			}
			c.start(1)
			rec.awaitAnswers(t, c.conns[0], rec.Questions)
			must(t, rec.historyAt(t, c.conns[0], false))
			if r.has("backups") {
				rec.Keys.awaitAt(t, c.caller, c.nodes[0].Addresses().GRPC)
			}
			if rec.Quotas != nil {
				rec.Quotas.continuesAt(c.server(0))
			}
		})
	})
}

// A reopened cluster runs in this process on recorded directories. Its clock goes on from the time of the
// recording, so that windows, emergencies, API keys and statistics have not expired, whatever the date is.
type reopened struct {
	t      *testing.T
	dir    string
	rec    *recording
	key    string    // file of data keys; empty = none
	caller caller    // has a key if auth is on
	began  time.Time // of the first start
	seeds  []string
	nodes  []*node.Node
	conns  []*grpc.ClientConn

	// notify and regionAddr are the settings of these names.
	notify, regionAddr string
	// skipped is added to the clock, in nanoseconds.
	skipped atomic.Int64
}

// server returns a node for calls. It has no process to start or stop.
func (c *reopened) server(i int) *server {
	n := c.nodes[i]
	p := &server{
		Node: &process.Node{ID: n.ID(), GRPC: n.Addresses().GRPC, HTTP: n.Addresses().HTTP},
		t:    c.t, caller: &c.caller, conn: c.conns[i],
	}
	c.t.Cleanup(p.web.CloseIdleConnections)
	return p
}

// Now implements clock.Clock.
func (c *reopened) Now() int64 {
	return c.rec.Time.Add(time.Minute+time.Since(c.began)).UnixNano() + c.skipped.Load()
}

// start starts the recorded nodes and waits until they are ready.
func (c *reopened) start(size int) {
	if c.began.IsZero() {
		c.began = time.Now()
	}
	c.t.Cleanup(c.kill)
	for i := range size {
		c.launch(fmt.Sprint("n", i+1))
	}
	for _, n := range c.nodes {
		poll.Eventually(c.t, n.ID()+" to be ready", n.Ready)
	}
}

// add starts a node without a directory, which joins.
func (c *reopened) add(id string) {
	poll.Eventually(c.t, id+" to be ready", c.launch(id).Ready)
}

func (c *reopened) launch(id string) *node.Node {
	cfg := nodetest.Config(c.t, id)
	cfg.DataDir, cfg.Clock, cfg.Join = filepath.Join(c.dir, id), c, c.seeds
	cfg.DataKey, cfg.Notify, cfg.RegionAddr = c.key, c.notify, c.regionAddr
	cfg.CountsWait = 0 // the node "new" does not come back
	if c.caller.key != "" {
		cfg.Auth = "on"
	}
	if id == "new" {
		cfg.DataDir = ""
	}
	if cold := filepath.Join(c.dir, coldFolder); exists(cold) {
		cfg.Snapshot = "file:" + cold
	}
	n, err := node.Start(c.t.Context(), cfg)
	must(c.t, err)
	c.nodes, c.seeds = append(c.nodes, n), append(c.seeds, n.Addresses().Gossip)
	c.conns = append(c.conns, c.caller.dial(c.t, n.Addresses().GRPC))
	return n
}

func (c *reopened) kill() {
	for _, n := range c.nodes {
		n.Kill()
	}
	c.nodes, c.conns, c.seeds = nil, nil, nil
}

// bundle returns the last-good bundle of a node, decrypted.
func (c *reopened) bundle(id string) []byte {
	stored, err := os.ReadFile(filepath.Join(c.dir, id, "last-good"))
	must(c.t, err)
	keys, err := seal.Load(c.key)
	must(c.t, err)
	plain, err := keys.Open("last-good", stored)
	must(c.t, err)
	return plain
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// awaitAnswers waits until a node is of the recorded cluster, and has answered each question as the release did.
func (r *recording) awaitAnswers(t *testing.T, conn *grpc.ClientConn, questions []question) {
	t.Helper()
	cluster := question{Call: "ListMembers", Request: `{}`, Answer: map[string]any{"cluster_id": r.Cluster}}
	for _, q := range append([]question{cluster}, questions...) {
		poll.Eventually(t, "the recorded answer", func() error {
			got, err := q.ask(t, conn)
			if err != nil {
				return err
			}
			return lacks(q.Call+q.Request, got, q.Answer)
		})
	}
}

// keptChanges is how many changes the snapshots of every release have at least.
const keptChanges = 256

// historyAt returns an error unless a node lists the recorded changes with their actors and reasons, and has
// their texts. Of a compacted log only the last changes count, and no texts.
func (r *recording) historyAt(t *testing.T, conn *grpc.ClientConn, compacted bool) error {
	admin := weirv1.NewAdminClient(conn)
	history, err := admin.GetHistory(t.Context(), &weirv1.GetHistoryRequest{Limit: 1000})
	if err != nil {
		return err
	}
	for _, c := range r.Changes[max(0, len(r.Changes)-keptChanges):] {
		if !slices.ContainsFunc(history.GetChanges(), func(v *weirv1.Revision) bool {
			return v.GetVersion() == c.Version && v.GetActor() == c.Actor && v.GetChangeReason() == c.Reason &&
				slices.Equal(v.GetDomains(), []string{c.Domain}) && v.GetTimeNanos() > 0
		}) {
			return fmt.Errorf("the history lacks %+v", c)
		}
		if compacted || c.Text == "" {
			continue
		}
		then, err := admin.GetPolicies(t.Context(), &weirv1.GetPoliciesRequest{Domain: c.Domain, Version: c.Version})
		if docs := then.GetDocuments(); len(docs) != 1 || docs[0].GetText() != c.Text {
			return errors.Join(err, fmt.Errorf("version %d of %s is %v, want %q", c.Version, c.Domain, docs, c.Text))
		}
	}
	return nil
}
