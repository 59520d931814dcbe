package codec

import (
	"context"

	"google.golang.org/grpc/mem"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/fairqueue"
	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/limiter"
)

// A Queued is a message with checks in the protocol of another product. It waits for its turn before it is decoded,
// and takes the memory to decode it only then. A handler passes it to gRPC's decode function.
type Queued[M grpccodec.Reader] struct {
	Context context.Context
	// Domain returns the domain of a message that is not decoded.
	Domain func(mem.BufferSlice) string
	// New returns an empty message.
	New func(*admission.Client) M

	// Message is set unless Err is.
	Message M
	Err     *limiter.Error
	Turn    fairqueue.Turn
}

// ReadMessage implements [grpccodec.Reader].
func (q *Queued[M]) ReadMessage(data mem.BufferSlice) error {
	client := admission.Of(q.Context)
	q.Turn, q.Err = client.Enter(q.Context, data.Len(), func() string { return q.Domain(data) })
	if q.Err != nil {
		return nil
	}
	q.Message = q.New(client)
	return q.Message.ReadMessage(data)
}

// Receive reads the message of a unary call. After a nil error, the caller leaves the Turn.
func (q *Queued[M]) Receive(decode func(any) error) error {
	if err := decode(q); err != nil {
		q.Turn.Leave()
		return err
	}
	if q.Err != nil {
		admission.Of(q.Context).HoldBack(q.Context)
		return problem.Status(q.Err)
	}
	return nil
}
