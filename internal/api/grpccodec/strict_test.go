package grpccodec_test

import (
	"context"
	"net"
	"strings"
	"testing"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/grpccodec"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A raw message is bytes that write themselves.
type raw []byte

func (r raw) WriteMessage() (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(r)}, nil
}

// A health answers every call.
type health struct {
	healthv1.UnimplementedHealthServer
}

func (health) Check(context.Context, *healthv1.HealthCheckRequest) (*healthv1.HealthCheckResponse, error) {
	return &healthv1.HealthCheckResponse{Status: healthv1.HealthCheckResponse_SERVING}, nil
}

func TestStrict(t *testing.T) {
	server := grpc.NewServer(grpc.ForceServerCodecV2(grpccodec.New()))
	server.RegisterService(grpccodec.Strict(&healthv1.Health_ServiceDesc, 64), health{})
	l := bufconn.Listen(1 << 10)
	done := make(chan error, 1)
	go func() { done <- server.Serve(l) }()
	conn, err := grpc.NewClient("passthrough:///test", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
		server.Stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	valid, err := proto.Marshal(&healthv1.HealthCheckRequest{Service: "a"})
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name string
		in   raw
		want codes.Code
	}{
		{"valid", valid, codes.OK},
		{"cut off", valid[:len(valid)-1], codes.InvalidArgument},
		{"not UTF-8", raw("\x0a\x01\xff"), codes.InvalidArgument},
		{"too large", raw(strings.Repeat("\x0a\x00", 33)), codes.ResourceExhausted},
	} {
		var out healthv1.HealthCheckResponse
		err := conn.Invoke(t.Context(), healthv1.Health_Check_FullMethodName, tt.in, &out, grpc.ForceCodecV2(grpccodec.New()))
		if status.Code(err) != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, err, tt.want)
		}
		if (err == nil) != (out.GetStatus() == healthv1.HealthCheckResponse_SERVING) {
			t.Errorf("%s: the answer is %v, the error %v", tt.name, &out, err)
		}
	}
}
