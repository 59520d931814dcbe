package envoy_test

import (
	"fmt"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/apitest"
)

// encoded passes messages that are encoded already: the client must not need the processor that the
// server is measured on.
type encoded struct{}

var _ encoding.CodecV2 = encoded{}

func (encoded) Name() string { return "proto" }

func (encoded) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

func (encoded) Unmarshal(mem.BufferSlice, any) error { return nil }

// BenchmarkEnvoy makes Envoy's calls beside empty ones of the same server.
func BenchmarkEnvoy(b *testing.B) {
	n := apitest.Open(b, "domain: edge\npolicies:\n  - {name: all, key: [remote_address], limits: [{algorithm: token_bucket, rate: 1_000_000_000/s}]}\n")
	all := make([][]byte, 1024)
	for i := range all {
		var err error
		if all[i], err = proto.Marshal(&rlsv3.RateLimitRequest{Domain: "edge", Descriptors: []*ratelimitv3.RateLimitDescriptor{
			{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "remote_address", Value: fmt.Sprintf("10.0.%d.%d", i>>8, i&255)}}},
		}}); err != nil {
			b.Fatal(err)
		}
	}
	for _, kind := range []struct {
		name, method string
		messages     [][]byte
	}{
		{"empty", healthv1.Health_Check_FullMethodName, [][]byte{nil}},
		{"envoy", rlsv3.RateLimitService_ShouldRateLimit_FullMethodName, all},
	} {
		b.Run(kind.name, func(b *testing.B) {
			b.SetParallelism(32)
			b.ReportAllocs()
			b.RunParallel(func(pb *testing.PB) {
				var answer []byte
				for i := 0; pb.Next(); i++ {
					if err := n.Conn.Invoke(b.Context(), kind.method, kind.messages[i%len(kind.messages)], &answer, grpc.ForceCodecV2(encoded{})); err != nil {
						b.Error(err)
						return
					}
				}
			})
		})
	}
}
