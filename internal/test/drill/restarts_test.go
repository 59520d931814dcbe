//go:build slow

package drill

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// onePolicy returns a document with one policy that denies nothing.
func onePolicy(domain, policy string) string {
	return "domain: " + domain + "\npolicies: [{name: " + policy + ", key: [], limits: [{algorithm: token_bucket, rate: 1000/s}]}]\n"
}

// says waits until a node is not ready, and gives a reason that has a text.
func (n *node) says(text string) {
	n.t.Helper()
	poll.Eventually(n.t, "/readyz of "+n.ID+" to say "+text, func() error {
		err := n.ready()
		if err != nil && strings.Contains(err.Error(), text) {
			return nil
		}
		return errors.Join(errors.New("it does not"), err)
	})
}

func TestKillsSwitchNoLimitOff(t *testing.T) {
	t.Parallel()
	n := newCluster(t, 1)[0]
	start(n)
	n.applied(onePolicy("shop", "first"))
	for range 5 {
		process.Stop(syscall.SIGKILL, n)
		start(n)
		if r, err := n.Check(t.Context(), &weirv1.CheckRequest{Domain: "shop"}); err != nil || r.GetPolicy() != "first" {
			t.Fatalf("after a kill: %v, %v", r, err)
		}
	}
}

// The node crashes twice with the first version of a domain. It refuses that domain alone, until an orderly restart
// or a mended document.
func TestNodeWithoutAGoodVersion(t *testing.T) {
	t.Parallel()
	n := newCluster(t, 1)[0]
	start(n)
	n.applied(onePolicy("other", "fine"))
	process.Stop(syscall.SIGTERM, n)
	start(n)
	n.applied(onePolicy("shop", "first"))
	crashTwice := func() {
		for i := range 2 {
			process.Stop(syscall.SIGSEGV, n)
			if report, _ := os.ReadFile(filepath.Join(n.Dir, "crash")); len(report) == 0 {
				t.Fatal("the crash left no report")
			}
			if i == 0 {
				start(n)
			}
		}
		launch(n)
		n.says("no good version of domain shop")
		n.connect()
		poll.Eventually(t, "checks of another domain", func() error {
			_, err := n.Check(t.Context(), &weirv1.CheckRequest{Domain: "other"})
			return err
		})
		if r, err := n.Check(t.Context(), &weirv1.CheckRequest{Domain: "shop"}); status.Code(err) != codes.Unavailable {
			t.Fatalf("a check of the domain: %v, %v, want UNAVAILABLE", r, err)
		}
	}
	crashTwice()
	process.Stop(syscall.SIGTERM, n)
	start(n)
	decidesBy(n, "first")
	crashTwice()
	n.applied(onePolicy("shop", "mended"))
	decidesBy(n, "mended")
	must(t, n.ready())
}
