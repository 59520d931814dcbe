//go:build slow

package compat

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/test/poll"
)

// The directory of a release is migrated and encrypted at one start, and opens again.
func TestReleasedDataIsEncrypted(t *testing.T) {
	t.Parallel()
	forReleases(t, "", func(t *testing.T, r release) {
		dir, rec := sceneNamed("one-compacted").unpack(t, r, coldFolder)
		c := &reopened{t: t, dir: dir, rec: rec, key: filepath.Join(t.TempDir(), "data.key")}
		must(t, os.WriteFile(c.key, keyring.Text(keyring.New()), 0o600))
		for range 2 {
			c.start(1)
			poll.Eventually(t, "the history", func() error { return rec.historyAt(t, c.conns[0], true) })
			c.kill()
		}
		for name, content := range contents(t, dir) {
			if strings.HasPrefix(name, "n1/") && bytes.Contains(content, []byte("policies:")) {
				t.Errorf("%s has a plain document", name)
			}
		}
	})
}
