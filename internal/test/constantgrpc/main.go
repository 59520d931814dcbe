// Command constantgrpc is a grpc-go server that answers every check with the same bytes, without decoding it. Its cost is
// the least that a node's gRPC services could have. The argument is the address to listen on.
package main

import (
	"context"
	"log"
	"net"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/base/gcpace"
)

// allowed is a CheckResponse that allows the check. Envoy reads the same bytes as a RateLimitResponse with the code OK.
var allowed = mem.SliceBuffer{0x08, 0x01}

// A message ignores what it reads, and writes allowed.
type message struct{}

// ReadMessage implements [grpccodec.Reader].
func (message) ReadMessage(mem.BufferSlice) error { return nil }

// WriteMessage implements [grpccodec.Writer].
func (message) WriteMessage() (mem.BufferSlice, error) { return mem.BufferSlice{allowed}, nil }

//nolint:revive // the order of parameters is gRPC's
func check(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	return message{}, decode(message{})
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: constantgrpc HOST:PORT")
	}
	listener, err := net.Listen("tcp", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	// The collector's pace and the options are those by which a node saves processor time.
	gcpace.Start()
	server := grpc.NewServer(
		grpc.ForceServerCodecV2(grpccodec.New()), grpc.NumStreamWorkers(128),
		grpc.InitialWindowSize(64<<10), grpc.InitialConnWindowSize(1<<20),
	)
	server.RegisterService(&grpc.ServiceDesc{
		ServiceName: "weir.v1.Limiter", Methods: []grpc.MethodDesc{{MethodName: "Check", Handler: check}},
	}, nil)
	server.RegisterService(&grpc.ServiceDesc{
		ServiceName: "envoy.service.ratelimit.v3.RateLimitService",
		Methods:     []grpc.MethodDesc{{MethodName: "ShouldRateLimit", Handler: check}},
	}, nil)
	log.Fatal(server.Serve(listener))
}
