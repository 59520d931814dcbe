package cli

import (
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestMembersShowWhoIsMissing(t *testing.T) { bubble.Run(t, testMembersShowWhoIsMissing) }

func testMembersShowWhoIsMissing(t *testing.T) {
	f := startFake(t)
	f.member = []*weirv1.Member{{NodeId: "n1", State: weirv1.Member_STATE_UP, Absence: "unreachable"}}
	weir(t, "cluster", "members", "--addr", f.addr).want(t, exitOK, "unreachable")
	weir(t, "cluster", "wait", "--timeout", "1ms", "--addr", f.addr).want(t, exitDenied, "not settled after 1ms: the cluster has no table")
}

func TestRecoverNeedsADataDir(t *testing.T) {
	weir(t, "cluster", "recover").want(t, exitUsage, "--data-dir")
	weir(t, "cluster", "recover", "--data-dir", t.TempDir(), "--yes").want(t, exitError, "is no data dir of a node")
}
