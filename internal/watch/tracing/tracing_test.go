package tracing

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	collectorv1 "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	sampled   = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
	unsampled = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-02"
)

// open returns a tracer and its log, which may be read after Close.
func open(t *testing.T, endpoint string, share float64) (*Tracer, *bytes.Buffer) {
	t.Helper()
	log := new(bytes.Buffer)
	tracer, err := New(t.Context(), Config{
		Endpoint: endpoint, Share: share, NodeID: "n1", Metrics: prometheus.NewRegistry(), Logger: slog.New(slog.NewTextHandler(log, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tracer.Close(t.Context()) })
	return tracer, log
}

// silent returns the address of a collector that lets connections in and never answers.
func silent(t *testing.T) string {
	t.Helper()
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String()
}

func request(parents ...string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, "/v1/clients/shop/private", nil)
	r.Header["Traceparent"] = parents
	return r
}

func TestParseEndpoint(t *testing.T) {
	for _, row := range []struct{ text, variable, want string }{
		{"otel", "", "{http://otel:4317 grpc}"},
		{"otel:4317", "", "{http://otel:4317 grpc}"},
		{"[::1]:4317", "", "{http://[::1]:4317 grpc}"},
		{"http://otel:4317/", "", "{http://otel:4317 grpc}"},
		{"otel:443", "", "{https://otel:443 grpc}"},
		{"https://otel", "", "{https://otel:443 grpc}"},
		{"otel:4318", "", "{http://otel:4318/v1/traces http/protobuf}"},
		{"https://otel:4318/v1/traces", "", "{https://otel:4318/v1/traces http/protobuf}"},
		{"https://otel/otlp", "", "{https://otel:443/otlp/v1/traces http/protobuf}"},
		{"https://otel", "http/protobuf", "{https://otel:443/v1/traces http/protobuf}"},
		{"otel:4318", "grpc", "{http://otel:4318 grpc}"},
		{"otel:4318", "http/json", "give grpc or http/protobuf"},
		{"otel/otlp", "grpc", "takes no path"},
		{":4317", "", "is not the address"},
		{"otel:port", "", "is not the address"},
		{"otel:70000", "", "is not 1 to 65535"},
		{"https://me:secret@otel", "", "takes no user"},
	} {
		t.Setenv("OTEL_EXPORTER_OTLP_PROTOCOL", row.variable)
		if got := fmt.Sprint(ParseEndpoint(row.text)); !strings.Contains(got, row.want) || strings.Contains(got, "secret") {
			t.Errorf("%q with protocol %q: got %s, want %s", row.text, row.variable, got, row.want)
		}
	}
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "a=b,authorization: secret")
	if _, err := ParseEndpoint("otel"); err == nil || !strings.Contains(err.Error(), "header 2") || strings.Contains(err.Error(), "secret") {
		t.Errorf("a malformed header: got %v, want its place and not its text", err)
	}
}

// This test uses real sockets, because the exporter has its production HTTP client only on the system's network.
func TestExportOverHTTPHeedsTheEnvironment(t *testing.T) {
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "authorization=Bearer%20abc")
	t.Setenv("OTEL_SERVICE_NAME", "edge-limiter")
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", "team=payments")
	exports := make(chan string, 1)
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var in collectorv1.ExportTraceServiceRequest
		body, _ := io.ReadAll(r.Body)
		exports <- fmt.Sprint(proto.Unmarshal(body, &in), r.URL.Path, r.Header["Authorization"], &in)
	}))
	defer collector.Close()
	tracer, _ := open(t, collector.URL+"/otlp", 0)
	r := request(sampled)
	r.Header.Set("Tracestate", "vendor=7")
	tracer.Route("GET", "/v1/clients/{domain}/{name}", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	})(httptest.NewRecorder(), r)
	if err := tracer.provider.ForceFlush(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := <-exports
	for _, want := range []string{
		"/otlp/v1/traces", "Bearer abc", "edge-limiter", "payments", "vendor=7", "GET /v1/clients/{domain}/{name}", "503", "STATUS_CODE_ERROR",
	} {
		if !strings.Contains(got, want) || strings.Contains(got, "private") {
			t.Errorf("got %s, want %s and no name of a client", got, want)
		}
	}
}

func TestCallsThatAreTraced(t *testing.T) {
	for _, row := range []struct {
		parents []string
		share   float64
		want    bool
	}{
		{nil, 0, false},
		{nil, 1, true},
		{[]string{sampled}, 0, true},
		{[]string{unsampled}, 1, false},
		{[]string{sampled, sampled}, 0, false},
		{[]string{"01" + sampled[2:] + "-later"}, 0, true},
		{[]string{strings.Repeat("1", 55)}, 0, false},
		{[]string{"00-" + strings.Repeat("0", 32) + sampled[35:]}, 0, false},
	} {
		tracer, _ := open(t, silent(t), row.share)
		tracer.Route("GET", "/", func(_ http.ResponseWriter, r *http.Request) {
			if _, end := tracer.Ask(r.Context(), "n2", 1); (end != nil) != row.want {
				t.Errorf("%+v: traced = %v", row, end != nil)
			}
		})(httptest.NewRecorder(), request(row.parents...))
	}
}

func TestStreamHasOneSpan(t *testing.T) {
	tracer, _ := open(t, silent(t), 0)
	ended := tracetest.NewSpanRecorder()
	tracer.provider.RegisterSpanProcessor(ended)
	failure := status.Error(codes.Unavailable, "private")
	service := tracer.Service(&grpc.ServiceDesc{ServiceName: "weir.v1.Admin", Streams: []grpc.StreamDesc{
		{StreamName: "ExportSnapshot", ServerStreams: true, Handler: func(any, grpc.ServerStream) error { return failure }},
	}})
	err := service.Streams[0].Handler(nil, streamOf{ctx: metadata.NewIncomingContext(t.Context(), metadata.Pairs("traceparent", sampled))})
	var got string
	for _, s := range ended.Ended() {
		got += fmt.Sprintln(s.Name(), s.Parent().SpanID(), s.Status())
	}
	if want := "weir.v1.Admin/ExportSnapshot 00f067aa0ba902b7 {Error }\n"; got != want || !errors.Is(err, failure) {
		t.Errorf("got %q, %v; want %q and the handler's error", got, err, want)
	}
}

type streamOf struct {
	grpc.ServerStream
	ctx context.Context
}

func (s streamOf) Context() context.Context { return s.ctx }

func TestUntracedCallsAllocateNothing(t *testing.T) {
	tracer, _ := open(t, silent(t), 0)
	batch := &limiter.Batch{Requests: make([]limiter.Request, 1), Verdicts: make([]limiter.Verdict, 1)}
	check := func(ctx context.Context) {
		tracer.Ask(ctx, "n2", 1)
		tracer.Decided(ctx, batch)
	}
	route := tracer.Route("GET", "/", func(_ http.ResponseWriter, r *http.Request) { check(r.Context()) })
	plain, declined := request(), request(unsampled)
	incoming := metadata.NewIncomingContext(t.Context(), metadata.Pairs("user-agent", "test"))
	if got := testing.AllocsPerRun(100, func() {
		route(nil, plain)
		route(nil, declined)
		ctx, _ := tracer.GRPC(incoming, "weir.v1.Limiter/Check")
		check(ctx)
	}); got != 0 {
		t.Errorf("got %v allocations, want 0", got)
	}
}

func TestCloseSendsTheLastSpansUnlessTheCollectorFails(t *testing.T) {
	bubble.Run(t, testCloseSendsTheLastSpansUnlessTheCollectorFails)
}

func testCloseSendsTheLastSpansUnlessTheCollectorFails(t *testing.T) {
	for answer, want := range map[int]int32{http.StatusOK: 2, http.StatusUnauthorized: 1} {
		var exports atomic.Int32
		collector := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			exports.Add(1)
			w.WriteHeader(answer)
		}))
		tracer, _ := open(t, collector.URL+tracesPath, 0)
		tracer.flushTime = poll.Patience
		tracer.Answer([24]byte{0: 1, 16: 1}, "n2", 1)("allowed", false)
		flushed := tracer.provider.ForceFlush(t.Context())
		tracer.Answer([24]byte{0: 2, 16: 2}, "n2", 1)("allowed", false)
		if err := errors.Join(flushed, tracer.Close(t.Context())); err != nil || exports.Load() != want {
			t.Errorf("a collector that answers %d: got %d exports, %v; want %d", answer, exports.Load(), err, want)
		}
		collector.Close()
	}
}

func TestCollectorThatHangs(t *testing.T) {
	for name, path := range map[string]string{"gRPC": "", "HTTP": tracesPath} {
		bubble.Subtest(t, name, func(t *testing.T) {
			tracer, log := open(t, silent(t)+path, 0)
			for range maxWaiting + 100 {
				tracer.Answer([24]byte{0: 1, 16: 1}, "n2", 1)("allowed", false)
			}
			done := bubble.Within(t, flushTime)
			if err := tracer.Close(context.Background()); err != nil {
				t.Fatal(err)
			}
			done("Close")
			if failed, dropped := testutil.ToFloat64(tracer.queue.failed), testutil.ToFloat64(tracer.queue.dropped); failed != maxWaiting || dropped != 100 {
				t.Errorf("%v spans failed and %v were dropped, want %d and 100", failed, dropped, maxWaiting)
			}
			if got := log.String(); strings.Count(got, "spans were not exported") != 1 || strings.Contains(got, "timeout") {
				t.Errorf("got log %s, want one warning, of an export that Close ended", got)
			}
		})
	}
}
