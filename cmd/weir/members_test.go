package main

import (
	"context"
	"testing"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func (*fakeNode) DrainMember(context.Context, *weirv1.DrainMemberRequest) (*weirv1.DrainMemberResponse, error) {
	return &weirv1.DrainMemberResponse{}, nil
}

func TestDrainSaysWhatIsLeft(t *testing.T) {
	f := startFake(t)
	f.member = []*weirv1.Member{{NodeId: "n1", Owned: 3, Replicated: 4}, {NodeId: "n2"}}
	weir(t, "cluster", "drain", "n1", "--max-wait", "1ms", "--addr", f.addr).want(t, exitError, "7 partitions are still on n1")
	weir(t, "cluster", "drain", "n2", "--addr", f.addr).want(t, 0, "n2 is drained")
}

func TestMembersShowVersion(t *testing.T) {
	f := startFake(t)
	f.member = []*weirv1.Member{{NodeId: "n1", Version: "v1.2.3"}}
	weir(t, "cluster", "members", "--addr", f.addr).want(t, 0, "VERSION", "v1.2.3")
}

func TestMembersShowSkew(t *testing.T) {
	f := startFake(t)
	f.member = []*weirv1.Member{{NodeId: "n1", ClockSkewSeconds: new(-2.5)}}
	weir(t, "cluster", "members", "--addr", f.addr).want(t, 0, "SKEW", "-2.5s")
}
