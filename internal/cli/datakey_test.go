package cli

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/volume"
)

// filesWith returns the files below a folder that have a text.
func filesWith(t *testing.T, dir, text string) (names []string) {
	t.Helper()
	if err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		if bytes.Contains(content, []byte(text)) {
			names = append(names, path)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return names
}

// An operator turns data_key on and restores a backup. No count is lost, and nothing stays plain.
func TestDataKey(t *testing.T) { bubble.Run(t, testDataKey) }

func testDataKey(t *testing.T) {
	const marker = "marker-of-a-policy"
	dir, first, second := volume.InMemory(t), keyring.New(), keyring.New()
	data, cold, backup := filepath.Join(dir, "a"), "file:"+filepath.Join(dir, "cold"), "file:"+filepath.Join(dir, "backup")
	old, both := file(t, "old.key", string(keyring.Text(first))), file(t, "both.key", string(keyring.Text(second, first)))
	latest, id := file(t, "new.key", string(keyring.Text(second))), seal.New("", second).First()
	policies := file(t, "shop.yaml", "domain: shop\npolicies: [{name: "+marker+", key: [client], limits: [{algorithm: fixed_window, rate: 10/366d}]}]")
	count := func(n *servedNode, remaining string) {
		t.Helper()
		n.ready(t)
		weir(t, "check", "shop", "client=a", "--addr", n.grpc, "-o", "json").want(t, exitOK, `"remaining": `+remaining)
	}

	n := serve(t, "--node-id", "a", "--data-dir", data, "--snapshot", cold, "--policies", policies)
	count(n, "9")
	n.end(t)
	if len(filesWith(t, dir, marker)) < 3 {
		t.Fatal("the marker is not in log, bundle and snapshot")
	}
	weir(t, "snapshot", "inspect", "--from", cold, "--data-key", old).want(t, exitOK, "data key  none: ")
	n = serve(t, "--data-dir", data, "--data-key", both, "--snapshot", cold)
	count(n, "8")
	weir(t, "snapshot", "save", "--addr", n.grpc, "--to", backup, "--data-key", latest).want(t, exitOK, "1 buckets")
	poll.Eventually(t, "the snapshot to be rewritten", func() error {
		if log := n.err.String(); !strings.Contains(log, "the snapshot of this node's partitions is encrypted") {
			return errors.New(log)
		}
		return nil
	})
	n.end(t)

	weir(t, append([]string{"serve", "--data-dir", data}, free...)...).want(t, exitError, "last-good", "--data-key", id)
	weir(t, "cluster", "recover", "--data-dir", data, "--data-key", old).want(t, exitError, "last-good", old, id)
	weir(t, "cluster", "recover", "--data-dir", data, "--config", file(t, "weir.yaml", "data_key: "+latest)).want(t, exitOK, "version 1")
	weir(t, "snapshot", "verify", "--from", cold).want(t, exitError, "cluster/state", "--data-key", id)
	weir(t, "snapshot", "inspect", "--from", cold, "--data-key", latest).want(t, exitOK, "1024 of 1024", "data key  "+id)
	restored := filepath.Join(dir, "b")
	weir(t, "snapshot", "restore", "--from", backup, "--data-dir", restored, "--node-id", "b", "--data-key", latest).want(t, exitOK)
	for _, plain := range []string{marker, "weir counts", "weir chunk", "weir state"} {
		// The audit log is never rewritten, so it keeps the plan of the seed, which came before the key.
		seeded := func(name string) bool { return plain == marker && name == filepath.Join(data, "audit.jsonl") }
		if names := slices.DeleteFunc(filesWith(t, dir, plain), seeded); len(names) > 0 {
			t.Errorf("%d files have %q, such as %s", len(names), plain, names[0])
		}
	}
	n = serve(t, "--data-dir", restored, "--data-key", latest)
	count(n, "7")
}

func TestMisplacedURLIsQuotedWithoutItsPassword(t *testing.T) {
	weir(t, "snapshot", "list", "redis://u:secret@a").want(t, exitUsage, "unexpected argument redis://…@a")
	for _, command := range [][]string{{"check", "shop"}, {"bench"}, {"clients", "list"}} {
		weir(t, append(command, "--addr", "https://u:secret@127.0.0.1:1")...).want(t, exitUsage, `--addr: "https://…@127.0.0.1:1" has a user`)
	}
}
