//go:build slow

package drill

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
)

// Five nodes become three. Once weir cluster wait has returned, the cluster survives one more crash.
func TestScaleDown(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		voters string
		signal syscall.Signal // for n3, which votes
		listed bool           // expected_members names the three that stay
	}{
		"five voters":      {"5", syscall.SIGTERM, false},
		"a crashed voter":  {"3", syscall.SIGKILL, false},
		"expected members": {"5", syscall.SIGKILL, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			members := filepath.Join(t.TempDir(), "members")
			must(t, os.WriteFile(members, []byte("n1 n2 n3 n4 n5"), 0o600))
			nodes := fiveNodes(t, "--voters", tt.voters, "--expected-members", members)
			if tt.listed {
				must(t, os.WriteFile(members, []byte("\ufeffn1\r\nn2 # n3\r\nn4"), 0o600))
			}
			process.Stop(syscall.SIGTERM, nodes[4])
			process.Stop(tt.signal, nodes[2])
			nodes[0].settles(3)
			poll.Eventually(t, "no member to be left behind", func() error {
				out, err := weir(t, "cluster", "members", "--addr", nodes[0].GRPC)
				if tt.listed && (strings.Contains(out, "n3") || strings.Contains(out, "n5")) {
					return errors.New(out)
				}
				return err
			})
			process.Stop(syscall.SIGKILL, nodes[1])
			began := time.Now()
			nodes[0].applied(monthly)
			t.Logf("a change is made %v after the next crash", time.Since(began))
		})
	}
}
