package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/volume"
)

// An operator lists, verifies, copies and restores the snapshot of a cluster that has
// stopped.
func TestSnapshotCommands(t *testing.T) { bubble.Run(t, testSnapshotCommands) }

func testSnapshotCommands(t *testing.T) {
	dir := volume.InMemory(t)
	from := "file:" + filepath.Join(dir, "snapshot")
	n := serve(t, "--node-id", "a", "--data-dir", filepath.Join(dir, "a"), "--snapshot", from)
	n.ready(t)
	policies := file(t, "shop.yaml", "domain: shop\npolicies:\n  - {name: few, key: [client], cold_start: replay, limits: [{algorithm: fixed_window, rate: 10/week}]}\n")
	weir(t, "policy", "apply", policies, "--yes", "--reason", "opening day", "--addr", n.grpc).want(t, exitOK, "applied")
	for _, client := range []string{"a", "b", "c"} {
		weir(t, "check", "shop", "client="+client, "--addr", n.grpc).want(t, exitOK, "allowed")
	}
	if code := n.end(t); code != exitOK {
		t.Fatalf("serve exits %d", code)
	}

	weir(t, "snapshot", "list", "--from", from).want(t, exitOK, "CLUSTER", " 1")
	weir(t, "snapshot", "inspect", "--from", from).want(t, exitOK, "shop: version 1", "3 buckets, ", "1024 of 1024 partitions")
	found := decode[struct {
		Cluster string
		Domains []string
		Counts  struct{ Buckets, Partitions int }
	}](t, weir(t, "snapshot", "inspect", "--from", from, "-o", "json"))
	if found.Cluster == "" || len(found.Domains) != 1 || found.Counts.Buckets != 3 {
		t.Errorf("inspect: %+v", found)
	}
	weir(t, "snapshot", "verify", "--from", from).want(t, exitOK, found.Cluster)
	copied := "file:" + filepath.Join(dir, "copy")
	weir(t, "snapshot", "save", "--to", copied).want(t, exitUsage, "--from", "--config", "--snapshot")
	weir(t, "snapshot", "save", "--config", file(t, "weir.yaml", "snapshot: "+from), "--to", copied).want(t, exitOK, "3 buckets")
	locked := file(t, "locked.yaml", "snapshot: redis://a\nsnapshot_password_file: nowhere")
	weir(t, "snapshot", "list", "--config", locked).want(t, exitError, "nowhere")
	weir(t, "snapshot", "list", "--config", locked, "--from", from).want(t, exitOK, found.Cluster)

	chunks, err := filepath.Glob(filepath.Join(dir, "copy", found.Cluster, "0*", "*"))
	if err != nil || len(chunks) == 0 {
		t.Fatal(chunks, err)
	}
	if err := os.Truncate(chunks[0], 20); err != nil {
		t.Fatal(err)
	}
	weir(t, "snapshot", "verify", "--from", copied).want(t, exitError, "1 partitions: damaged", "cannot be used")
	weir(t, "snapshot", "save", "--from", copied, "--to", copied+"2").want(t, exitError, "cannot be used")

	partial := copied + "2" // it lacks the damaged partition
	weir(t, "snapshot", "verify", "--from", partial).want(t, exitError, "1 of 1024 partitions are missing")
	for i, broken := range []string{copied, partial} {
		weir(t, "snapshot", "restore", "--from", broken, "--data-dir", filepath.Join(dir, fmt.Sprint("rest", i)), "--node-id", "b").
			want(t, exitError, "has all the rest")
	}

	next := filepath.Join(dir, "b")
	args := []string{"snapshot", "restore", "--from", from, "--data-dir", next, "--node-id", "b"}
	weir(t, append(args, "--dry-run")...).want(t, exitOK, "3 buckets")
	if _, err := os.Stat(next); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a dry run made the data directory, or the error is wrong: %v", err)
	}
	weir(t, args...).want(t, exitOK, "version 1, 1 domains", "--data-dir")
	weir(t, args...).want(t, exitError, "belongs to cluster "+found.Cluster)
	n = serve(t, "--data-dir", next)
	n.ready(t)
	weir(t, "policy", "history", "--addr", n.grpc).want(t, exitOK, "opening day")
	live := "file:" + filepath.Join(dir, "live")
	weir(t, "snapshot", "save", "--addr", n.grpc, "--to", live).want(t, exitOK, "3 buckets", "1024 of 1024")
	weir(t, "check", "shop", "client=a", "--addr", n.grpc, "-o", "json").want(t, exitOK, `"remaining": 8`)
	weir(t, "snapshot", "inspect", "--from", live).want(t, exitOK, "shop: version 1", "3 buckets, ", "1024 of 1024 partitions")
	weir(t, "snapshot", "save", "--addr", n.grpc, "--to", live).want(t, exitError, "has a snapshot of this cluster", "new directory")
	weir(t, "snapshot", "save", "--addr", n.grpc, "--to", live+"2", "--cluster", "x").want(t, exitError, found.Cluster)
	weir(t, "snapshot", "save", "--addr", n.grpc, "--from", from, "--to", live+"2").want(t, exitUsage, "exclude each other")
	n.end(t)

	n = serve(t, "--node-id", "a", "--data-dir", filepath.Join(dir, "a"), "--no-local-copy")
	n.ready(t)
	counts := []string{"snapshot", "restore", "--from", from, "--counts", "--addr", n.grpc}
	weir(t, append(counts, "--dry-run")...).want(t, exitOK, "3 hits are added to 3 buckets", "left out\nthe ledger")
	weir(t, append(counts, "--yes")...).want(t, exitOK, "3 hits are added to 3 buckets")
	weir(t, "audit", "list", "--addr", n.grpc).want(t, exitOK, "counts.add", "more hits in")
	// Without its snapshot a restarted cluster supposes that five of ten are used.
	weir(t, "check", "shop", "client=a", "--addr", n.grpc, "-o", "json").want(t, exitOK, `"remaining": 3`)
	damaged := []string{"snapshot", "restore", "--from", copied, "--counts", "--addr", n.grpc}
	weir(t, append(damaged, "--dry-run", "-o", "json")...).want(t, exitError, `"damaged": 1`)
	weir(t, append(damaged, "--yes")...).want(t, exitError, "1 partitions are left out: damaged", "do not add them again")

	weir(t, "policy", "apply", file(t, "empty.yaml", "domain: shop\npolicies: []\n"), "--yes", "--addr", n.grpc).want(t, exitOK, "applied")
	weir(t, "snapshot", "restore", "--from", from, "--yes", "--reason", "undo", "--addr", n.grpc).want(t, exitOK, "applied: policy version 3", "cold_start")
	weir(t, "policy", "history", "--addr", n.grpc).want(t, exitOK, "undo")

	weir(t, "snapshot", "list", "--from", "file:"+dir).want(t, exitOK, "CLUSTER")
	weir(t, "snapshot", "verify", "--from", "file:"+dir).want(t, exitError, "no snapshot of any cluster")
	weir(t, "snapshot", "verify", "--from", from, "--cluster", "x").want(t, exitError, found.Cluster)
	weir(t, "snapshot", "verify", "--from", "s3://x").want(t, exitUsage, "--from", "file:DIR")
	weir(t, "snapshot", "restore", "--from", from, "--data-dir", next).want(t, exitUsage, "--node-id")
}

// Lists, policies and clients of one cluster are restored into another that runs.
func TestRestoreRecords(t *testing.T) { bubble.Run(t, testRestoreRecords) }

func testRestoreRecords(t *testing.T) {
	from := "file:" + volume.InMemory(t)
	n := serve(t, "--data-dir", volume.InMemory(t), "--snapshot", from)
	n.ready(t)
	run := func(code int, says string, args ...string) {
		t.Helper()
		weir(t, append(args, "--addr", n.grpc)...).want(t, code, says)
	}
	run(exitOK, "", "lists", "put", "shop", "bots", "--of", "client")
	run(exitOK, "", "lists", "add", "shop", "bots", "b")
	run(exitOK, "", "policy", "apply", "--yes", file(t, "shop.yaml",
		"domain: shop\npolicies: [{name: few, match: {client: {list: bots}}, key: [client], limits: [{name: l, algorithm: fixed_window, rate: 1/week}]}]\n"))
	run(exitOK, "", "clients", "put", "shop", "b", "--limit", "few/l:rate=7/week")
	n.end(t)

	n = serve(t, "--data-dir", volume.InMemory(t))
	n.ready(t)
	run(exitOK, "1 lists are written", "snapshot", "restore", "--from", from, "--records=lists", "--dry-run")
	run(exitError, `no list "bots"`, "snapshot", "restore", "--from", from, "--yes")
	run(exitOK, "1 records written", "snapshot", "restore", "--from", from, "--yes", "--records=lists")
	run(exitOK, "applied", "snapshot", "restore", "--from", from, "--yes")
	run(exitOK, "1 records written", "snapshot", "restore", "--from", from, "--yes", "--records=clients")
	run(exitOK, `"remaining": 6`, "check", "shop", "client=b", "-o", "json")
}

func TestRestoredRecordsHaveTheCreditOfRemovedClients(t *testing.T) {
	bubble.Run(t, testRestoredRecordsHaveTheCreditOfRemovedClients)
}

func testRestoredRecordsHaveTheCreditOfRemovedClients(t *testing.T) {
	wallet := file(t, "pay.yaml", "domain: pay\npolicies: [{name: wallet, key: [client], limits: [{name: credit, algorithm: fixed_window, rate: prepaid}]}]\n")
	backup := "file:" + filepath.Join(volume.InMemory(t), "backup")
	n := serve(t, "--data-dir", volume.InMemory(t))
	n.ready(t)
	weir(t, "policy", "apply", wallet, "--yes", "--addr", n.grpc).want(t, exitOK)
	weir(t, "clients", "grant", "pay", "acme", "wallet/credit", "1000", "--id", "a", "--addr", n.grpc).want(t, exitOK)
	weir(t, "clients", "remove", "pay", "acme", "--addr", n.grpc).want(t, exitOK)
	weir(t, "snapshot", "save", "--to", backup, "--addr", n.grpc).want(t, exitOK)
	n.end(t)

	n = serve(t, "--data-dir", volume.InMemory(t))
	n.ready(t)
	weir(t, "policy", "apply", wallet, "--yes", "--addr", n.grpc).want(t, exitOK)
	weir(t, "clients", "put", "pay", "acme", "--tier", "pro", "--addr", n.grpc).want(t, exitOK)
	for range 2 {
		weir(t, "snapshot", "restore", "--from", backup, "--yes", "--records=clients", "--addr", n.grpc).want(t, exitOK)
	}
	weir(t, "check", "pay", "client=acme", "-o", "json", "--addr", n.grpc).want(t, exitOK, `"remaining": 999`)
	weir(t, "clients", "get", "pay", "acme", "--addr", n.grpc).want(t, exitOK, "pro")
}

// The first grant, a sign-up or a cancellation may have come after the backup.
func TestARestoreWithoutGrantsSaysFromWhenToRepeatChanges(t *testing.T) {
	bubble.Run(t, testARestoreWithoutGrantsSaysFromWhenToRepeatChanges)
}

func testARestoreWithoutGrantsSaysFromWhenToRepeatChanges(t *testing.T) {
	dir := volume.InMemory(t)
	n := serve(t, "--data-dir", filepath.Join(dir, "a"))
	n.ready(t)
	plan := file(t, "pay.yaml", "domain: pay\npolicies: [{name: plan, key: [client], limits: [{algorithm: fixed_window, rate: 9/month}]}]\n")
	weir(t, "policy", "apply", plan, "--yes", "--addr", n.grpc).want(t, exitOK)
	backup := "file:" + filepath.Join(dir, "backup")
	weir(t, "snapshot", "save", "--to", backup, "--addr", n.grpc).want(t, exitOK)
	weir(t, "snapshot", "restore", "--from", backup, "--data-dir", filepath.Join(dir, "b"), "--node-id", "b").
		want(t, exitOK, "that was made after 20", "send all payments", "sign-ups")
}

func TestARestoreSaysFromWhenToRepeatPayments(t *testing.T) {
	bubble.Run(t, testARestoreSaysFromWhenToRepeatPayments)
}

func testARestoreSaysFromWhenToRepeatPayments(t *testing.T) {
	dir := volume.InMemory(t)
	n := serve(t, "--data-dir", filepath.Join(dir, "a"))
	n.ready(t)
	wallet := file(t, "pay.yaml", "domain: pay\npolicies: [{name: wallet, key: [client], limits: [{name: credit, algorithm: fixed_window, rate: prepaid}]}]\n")
	weir(t, "policy", "apply", wallet, "--yes", "--addr", n.grpc).want(t, exitOK)
	weir(t, "clients", "grant", "pay", "acme", "wallet/credit", "1000", "--id", "a", "--addr", n.grpc).want(t, exitOK)
	weir(t, "check", "pay", "client=acme", "--hits", "900", "--addr", n.grpc).want(t, exitOK)
	backup := "file:" + filepath.Join(dir, "backup")
	weir(t, "snapshot", "save", "--to", backup, "--addr", n.grpc).want(t, exitOK)
	weir(t, "snapshot", "restore", "--from", backup, "--data-dir", filepath.Join(dir, "b"), "--node-id", "b").
		want(t, exitOK, "no grant or withdrawal that was made after 20", "send all payments")

	weir(t, "keys", "reset", "pay", "client=acme", "--policy", "wallet", "--addr", n.grpc).want(t, exitUsage, "the 900 hits")
	weir(t, "keys", "reset", "pay", "client=acme", "--policy", "wallet", "--force", "--addr", n.grpc).want(t, exitOK, "reset wallet/credit")
	weir(t, "policy", "delete", "pay", "--yes", "--addr", n.grpc).want(t, exitError, "were granted 1000 hits")
	weir(t, "policy", "delete", "pay", "--yes", "--force", "--addr", n.grpc).want(t, exitOK, "applied")
}
