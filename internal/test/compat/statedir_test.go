//go:build slow

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A single node without --data-dir finds what a release has stored in the user's state directory. It also reads the digests
// of its policy files, and so applies an edit from between the two starts. The folder's name follows from the port and
// from the path of the policies, so this needs the release's binary, and no recording.
func TestDefaultDataDirectoryOpens(t *testing.T) {
	t.Parallel()
	forReleases(t, "statedir", func(t *testing.T, r release) {
		policies := filepath.Join(t.TempDir(), "policies.yaml")
		p := newCluster(t, t.TempDir(), 1)[0]
		p.Args = []string{"serve", "--grpc-addr", p.GRPC, "--http-addr", p.HTTP, "--policies", policies}
		p.Env = []string{"XDG_STATE_HOME=" + volume.InMemory(t)}
		request := &weirv1.CheckRequest{Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "user", Value: "ann"}}, Hits: 30}

		must(t, os.WriteFile(policies, []byte(document("shop", "100/366d")), 0o600))
		start(r.binary(t), p)
		p.awaitExact(request)
		p.check(request)
		process.Stop(syscall.SIGTERM, p)

		must(t, os.WriteFile(policies, []byte(document("shop", "200/366d")), 0o600))
		start(thisTree.binary(t), p)
		request.Peek = true
		poll.Eventually(t, "the edited limit with the stored count", func() error {
			if v := p.check(request); v.GetLimit() != 200 || v.GetRemaining() != 170 {
				return fmt.Errorf("got %v, want 170 of 200 left", v)
			}
			return nil
		})
	})
}
