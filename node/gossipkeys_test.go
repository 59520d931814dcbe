package node_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/keyring"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func writeGossipKeys(t *testing.T, path string, keys ...keyring.Key) string {
	t.Helper()
	if err := os.WriteFile(path, keyring.Text(keys...), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestGossipKeysAreNotRotatedInTheClear(t *testing.T) {
	t.Parallel()
	key := keyring.New()
	path := writeGossipKeys(t, filepath.Join(t.TempDir(), "gossip.keys"), key)
	c := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.GossipKeys = path })
	_, err := c.Running()[0].Admin.RotateGossipKeys(t.Context(), &weirv1.RotateGossipKeysRequest{})
	if status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "--tls-cert") {
		t.Errorf("rotate without TLS: %v, want FailedPrecondition that names --tls-cert", err)
	}
	if keys, err := keyring.Read(path); err != nil || !slices.Equal(keys, []keyring.Key{key}) {
		t.Errorf("the file has changed: %v", err)
	}
}

func TestUnusableGossipKeysStopTheStart(t *testing.T) {
	t.Parallel()
	good := writeGossipKeys(t, filepath.Join(t.TempDir(), "keys"), keyring.New())
	for want, files := range map[string]struct{ gossip, data string }{
		"no such file":    {gossip: good + ".missing"},
		"there is no key": {gossip: writeGossipKeys(t, good+".empty")},
		"--data-key too":  {gossip: good, data: good},
	} {
		cfg := nodetest.Config(t, "n1")
		cfg.GossipKeys, cfg.DataKey = files.gossip, files.data
		n, err := node.Start(t.Context(), cfg)
		if err == nil {
			n.Kill()
		}
		if err == nil || !strings.Contains(err.Error(), "--gossip-keys: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("Start = %v, want an error of --gossip-keys with %q", err, want)
		}
	}
}
