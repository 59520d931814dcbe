package codec

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/api/problem"
)

// A pipeListener accepts connections that have no client.
type pipeListener struct{ net.Listener }

func (pipeListener) Accept() (net.Conn, error) {
	c, _ := net.Pipe()
	return c, nil
}

// contextIn returns the context of a call on a new connection that is counted in a budget.
func contextIn(t *testing.T, budget *admission.Budget) context.Context {
	t.Helper()
	conn, err := budget.Listen(pipeListener{}).Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return peer.NewContext(t.Context(), &peer.Peer{Addr: conn.RemoteAddr()})
}

// A keptStream keeps the last message that it was to send.
type keptStream struct {
	grpc.ServerStream
	ctx  context.Context
	sent any
}

func (s *keptStream) Context() context.Context { return s.ctx }

func (s *keptStream) SendMsg(v any) error {
	s.sent = v
	return nil
}

func TestLargeAnswersHoldMemoryUntilTheyAreRead(t *testing.T) {
	service := Budgeted(&grpc.ServiceDesc{ // both handlers answer with the value that is passed as their server
		Methods: []grpc.MethodDesc{{Handler: func(answer any, _ context.Context, _ func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			return answer, nil
		}}},
		Streams: []grpc.StreamDesc{{Handler: func(answer any, s grpc.ServerStream) error { return s.SendMsg(answer) }}},
	})
	const size = 2 * StreamWindow
	large, small := wrapperspb.Bytes(make([]byte, size)), wrapperspb.Bytes(make([]byte, StreamWindow/2))
	for name, call := range map[string]func(ctx context.Context, answer any) (any, error){
		"unary": func(ctx context.Context, answer any) (any, error) {
			return service.Methods[0].Handler(answer, ctx, nil, nil)
		},
		"streaming": func(ctx context.Context, answer any) (any, error) {
			s := &keptStream{ctx: ctx}
			err := service.Streams[0].Handler(answer, s)
			return s.sent, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				budget := admission.NewBudget(2 * size) // for one large answer
				ctx := contextIn(t, budget)
				sent, err := call(ctx, large)
				if err != nil {
					t.Fatal(err)
				}
				unread, err := grpccodec.New().Marshal(sent)
				if got := budget.Used(); err != nil || got < size {
					t.Errorf("an unread answer holds %d bytes, %v; want at least %d", got, err, size)
				}
				if sent, err := call(ctx, large); sent != nil || !errors.Is(err, problem.Status(errNoMemoryToAnswer)) {
					t.Errorf("a second large answer: sent %T, %v; want nothing, and %v", sent, err, errNoMemoryToAnswer)
				}
				if _, err := call(ctx, small); err != nil {
					t.Errorf("a small answer: %v, want it sent although the budget is full", err)
				}
				var read wrapperspb.BytesValue
				if err := proto.Unmarshal(unread.Materialize(), &read); err != nil || !proto.Equal(&read, large) {
					t.Errorf("the client reads %d bytes, %v; want the answer of %d", len(read.GetValue()), err, size)
				}
				unread.Free() // as gRPC does once the client has read it
				if got := budget.Used(); got != 0 {
					t.Errorf("an answer that was read holds %d bytes, want 0", got)
				}
			})
		})
	}
}
