//go:build slow

package drill

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// bulky returns a new document that does not fit into the room which raft's log has taken in advance.
func bulky() string {
	var b strings.Builder
	fmt.Fprintf(&b, "domain: %s\npolicies:\n", rand.Text())
	noise := make([]byte, 16<<10)
	for i := range 16 {
		_, _ = rand.Read(noise) // it never fails
		fmt.Fprintf(&b, "  - {name: p%d, key: [], limits: unlimited} # %x\n", i, noise)
	}
	return b.String()
}

// The file system of the leader hangs or is full. The leader says so and gives up its lead and its
// partitions, the others go on changing policies and owners, and it comes back with its disk.
func TestDiskOfTheLeader(t *testing.T) {
	t.Run("frozen", func(t *testing.T) { diskOfAVoter(t, "leader", (*volume.Volume).Freeze) })
	t.Run("full", func(t *testing.T) { diskOfAVoter(t, "leader", (*volume.Volume).Fill) })
}

// A follower whose file system is full is not ready and does not count as up either.
func TestFullDiskOfAFollower(t *testing.T) {
	diskOfAVoter(t, "follower", (*volume.Volume).Fill)
}

func TestRaftHasRoomOnAFullDisk(t *testing.T) {
	n := newCluster(t, 1)[0]
	disk := volume.Mount(t, n.Dir)
	start(n)
	copiedLocally(n)
	disk.Fill()
	must(t, n.apply(bulky()))
	must(t, n.ready())
}

// diskOfAVoter breaks the disk of a voter in a state of raft. A change through it must be refused. The tests of
// package policystore check in virtual time how soon that happens.
func diskOfAVoter(t *testing.T, state string, fault func(*volume.Volume) (repair func())) {
	nodes := newCluster(t, 4)
	voters, fourth := nodes[:3], nodes[3]
	var volumes []*volume.Volume
	for _, n := range voters {
		n.Args = append(n.Args, "--bootstrap-expect", "3")
		volumes = append(volumes, volume.Mount(t, n.Dir))
	}
	start(voters...)
	start(fourth)
	sharing(nodes...)
	nodes[0].applied(shop())
	at := -1
	poll.Eventually(t, "a "+state, poll.True(func() bool {
		at = slices.IndexFunc(voters, func(n *node) bool { return n.metric(`weir_raft_state{state="`+state+`"}`) == 1 })
		return at >= 0
	}))
	victim, others := voters[at], slices.Delete(slices.Clone(voters), at, at+1)

	must(t, os.Remove(filepath.Join(victim.Dir, "reserve"))) // as if raft had used it up
	repair := fault(volumes[at])
	document := bulky()
	began := time.Now()
	err := victim.apply(document)
	t.Logf("after %v a change is answered: %v", time.Since(began), err)
	if code := status.Code(err); code != codes.Unavailable && code != codes.DeadlineExceeded {
		t.Fatalf("got %v, want Unavailable or DeadlineExceeded: the node cannot write the change", code)
	}
	others[0].applied(bulky())
	t.Logf("after %v another node has made a change", time.Since(began))
	poll.Eventually(t, "/readyz to name the disk", poll.True(func() bool { return strings.Contains(fmt.Sprint(victim.ready()), "disk") }))
	poll.Eventually(t, victim.ID+" not to count as up", func() error {
		r, err := others[0].ListMembers(t.Context(), &weirv1.ListMembersRequest{})
		for _, m := range r.GetMembers() {
			if m.GetNodeId() == victim.ID && m.GetState() == weirv1.Member_STATE_UP {
				return fmt.Errorf("%v", m)
			}
		}
		return err
	})
	t.Logf("after %v it does not count as up", time.Since(began))
	process.Stop(syscall.SIGKILL, fourth)
	sharing(others...)
	t.Logf("after %v two nodes own all partitions", time.Since(began))

	repair()
	poll.Eventually(t, "it to be ready again", victim.ready)
	victim.applied(bulky())
	sharing(voters...)
}
