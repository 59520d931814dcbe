package cli

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/netstack"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A fakeNode answers like a node of weir, in the ways that are hard to bring a real one
// to. It counts the checks it got.
type fakeNode struct {
	weirv1.UnimplementedLimiterServer
	weirv1.UnimplementedAdminServer
	weirv1.UnimplementedRegionsServer
	addr    string
	check   func(*weirv1.CheckRequest) (*weirv1.CheckResponse, error)
	apply   func(*weirv1.ApplyPoliciesRequest) (*weirv1.ApplyPoliciesResponse, error)
	member  []*weirv1.Member
	docs    []*weirv1.Document
	version uint64 // of policies, as ListMembers tells it
	checks  atomic.Int64
}

// startFake starts a fake node until the test ends. Its check allows everything.
func startFake(t *testing.T) *fakeNode {
	t.Helper()
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fakeNode{addr: l.Addr().String(), check: func(*weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
		return &weirv1.CheckResponse{Allowed: true, Reason: weirv1.Reason_REASON_NO_POLICY}, nil
	}}
	s := grpc.NewServer()
	weirv1.RegisterLimiterServer(s, f)
	weirv1.RegisterAdminServer(s, f)
	weirv1.RegisterRegionsServer(s, f)
	healthv1.RegisterHealthServer(s, health.NewServer())
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		s.Stop()
		if err := <-served; err != nil {
			t.Errorf("fake node: %v", err)
		}
	})
	return f
}

func (f *fakeNode) Check(_ context.Context, r *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
	f.checks.Add(1)
	return f.check(r)
}

func (f *fakeNode) CheckBatch(_ context.Context, r *weirv1.CheckBatchRequest) (*weirv1.CheckBatchResponse, error) {
	answer := &weirv1.CheckBatchResponse{}
	for _, one := range r.GetRequests() {
		f.checks.Add(1)
		c, err := f.check(one)
		if err != nil {
			c = &weirv1.CheckResponse{Error: &weirv1.ItemError{Code: int32(status.Code(err)), Message: err.Error()}}
		}
		answer.Responses = append(answer.Responses, c)
	}
	return answer, nil
}

func (f *fakeNode) CheckStream(stream grpc.BidiStreamingServer[weirv1.CheckStreamRequest, weirv1.CheckStreamResponse]) error {
	for {
		r, err := stream.Recv()
		if errors.Is(err, io.EOF) || status.Code(err) == codes.Canceled {
			return nil
		}
		if err != nil {
			return err
		}
		batch, err := f.CheckBatch(stream.Context(), &weirv1.CheckBatchRequest{Requests: r.GetRequests()})
		if err != nil {
			return err
		}
		if err := stream.Send(&weirv1.CheckStreamResponse{Id: r.GetId(), Responses: batch.GetResponses()}); err != nil {
			return err
		}
	}
}

func (f *fakeNode) ApplyPolicies(_ context.Context, r *weirv1.ApplyPoliciesRequest) (*weirv1.ApplyPoliciesResponse, error) {
	return f.apply(r)
}

func (f *fakeNode) ListMembers(context.Context, *weirv1.ListMembersRequest) (*weirv1.ListMembersResponse, error) {
	r := &weirv1.ListMembersResponse{Members: f.member, ClusterId: "c", TableEpoch: 7, PolicyVersion: f.version}
	if len(f.member) > 0 {
		r.NodeId, r.Leader = f.member[0].GetNodeId(), f.member[0].GetNodeId()
	}
	return r, nil
}

func (f *fakeNode) GetPolicies(context.Context, *weirv1.GetPoliciesRequest) (*weirv1.GetPoliciesResponse, error) {
	return &weirv1.GetPoliciesResponse{Documents: f.docs, PolicyVersion: 3}, nil
}
