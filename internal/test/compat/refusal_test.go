//go:build slow

package compat

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// One node of the release before the last one restarts with this tree. It gives no verdict, and names both ways to finish the
// upgrade. Each of them keeps the counts.
func TestUpgradeThatSkipsARelease(t *testing.T) {
	t.Parallel()
	all := releasesWith(t, "")
	old, last, present := all[len(all)-2].binary(t), lastRelease(t).binary(t), thisTree.binary(t)
	if lastRelease(t) != format.OldestRelease {
		t.Errorf("format.OldestRelease is %s, want %s", format.OldestRelease, lastRelease(t))
	}
	for name, finish := range map[string]func(t *testing.T, nodes []*server){
		"through the last release": func(t *testing.T, nodes []*server) {
			for _, binary := range []string{last, present} {
				for _, p := range nodes {
					process.Stop(syscall.SIGTERM, p)
					start(binary, p)
					settle(t, nodes)
				}
			}
		},
		"by stopping all nodes": func(_ *testing.T, nodes []*server) {
			process.Stop(syscall.SIGTERM, nodes...)
			start(present, nodes...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := newCluster(t, volume.InMemory(t), 3)
			startExhausted(t, old, nodes)
			n1 := nodes[0]
			process.Stop(syscall.SIGTERM, n1)
			n1.Launch(present)
			checkRefused(t, present, nodes)
			finish(t, nodes)
			settle(t, nodes)
			for _, p := range nodes {
				p.checkExhausted()
			}
		})
	}
}

const exhaustedUsers = 20

// startExhausted starts a cluster in which exhaustedUsers have used all of slowQuota.
func startExhausted(t *testing.T, binary string, nodes []*server) {
	start(binary, nodes...)
	nodes[0].apply(change{Domain: "shop", Text: slowQuota})
	settle(t, nodes)
	for user := range exhaustedUsers {
		if v, err := nodes[0].take(user, quota); err != nil || !v.GetAllowed() {
			t.Fatalf("user %d gets %v, %v; want the whole quota", user, v, err)
		}
	}
}

// checkRefused checks the first of some nodes, which the others refuse.
func checkRefused(t *testing.T, binary string, nodes []*server) {
	n1 := nodes[0]
	explains := func(text string) error {
		first, _, _ := strings.Cut(text, "\n")
		for _, want := range []string{"n2, n3 run a release older than " + format.OldestRelease,
			"upgrade all nodes to " + format.OldestRelease + " first", "or stop all nodes"} {
			if !strings.Contains(first, want) || strings.Contains(text, "cluster recover") {
				return fmt.Errorf("got %q, want %q in its first line, and no advice to recover", text, want)
			}
		}
		return nil
	}
	n1.checkGivesNoVerdict("n2, n3 run a release older than")
	must(t, explains(fmt.Sprint(n1.ready())))
	for _, addr := range []string{n1.GRPC, strings.Join([]string{n1.GRPC, nodes[1].GRPC, nodes[2].GRPC}, ",")} {
		poll.Eventually(t, "the doctor to name the releases", func() error {
			out, _ := exec.CommandContext(t.Context(), binary, "doctor", "--addr", addr).Output() // it exits with 3
			return explains(string(out))
		})
	}
	_, err := n1.admin().ApplyPolicies(t.Context(), &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: document("search", "1/1s")}}})
	must(t, explains(fmt.Sprint(err)))
	if logged := n1.Logged(); strings.Contains(logged, "firewall") || strings.Contains(logged, "cluster recover") {
		t.Errorf("the log blames the firewall, or suggests a recovery:\n%s", logged)
	}
	poll.Eventually(t, "the old nodes to log the way out", poll.True(func() bool {
		return strings.Contains(nodes[1].Logged(), "upgrade all nodes to "+format.OldestRelease+" first")
	}))
	nodes[1].checkExhausted()
}

// checkGivesNoVerdict waits until a node that was launched is not ready for a reason, and checks that it decides nothing.
func (p *server) checkGivesNoVerdict(reason string) {
	p.Await(p.t, "/readyz to name the releases", func() error {
		if err := p.ready(); !errtest.Contains(err, reason) {
			return fmt.Errorf("it says %q", fmt.Sprint(err))
		}
		return nil
	})
	p.conn = p.caller.dial(p.t, p.GRPC)
	// A node without a leader would begin to decide on its share after 5 s.
	pace := time.NewTicker(50 * time.Millisecond)
	defer pace.Stop()
	for i, end := 0, time.Now().Add(15*time.Second); time.Now().Before(end); i++ {
		if v, err := p.take(i%exhaustedUsers, 1); err == nil {
			p.t.Fatalf("the refused node gives the verdict %v", v)
		}
		<-pace.C
	}
}

// take asks for hits of a user's quota.
func (p *server) take(user int, hits uint32) (*weirv1.CheckResponse, error) {
	return p.limiter().Check(p.t.Context(), &weirv1.CheckRequest{
		Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "user", Value: userOf(0, user)}}, Hits: hits,
	})
}

func (p *server) checkExhausted() {
	p.t.Helper()
	for user := range exhaustedUsers {
		attributes := []*weirv1.Attribute{{Key: "user", Value: userOf(0, user)}}
		key, err := p.admin().InspectKey(p.t.Context(), &weirv1.InspectKeyRequest{Domain: "shop", Attributes: attributes})
		hasRoom := func(b *weirv1.BucketStatus) bool { return b.GetStatus().GetRemaining() > 0 }
		if err != nil || len(key.GetBuckets()) != 2 || slices.ContainsFunc(key.GetBuckets(), hasRoom) {
			p.t.Errorf("at %s, user %d has %v, %v; want both limits used up", p.ID, user, key, err)
		}
		if v, err := p.take(user, 1); err != nil || v.GetAllowed() {
			p.t.Errorf("at %s, user %d gets %v, %v; want a denial", p.ID, user, v, err)
		}
	}
}
