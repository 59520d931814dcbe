package grpcapi_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/certstest"
	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// sixLimits is a document whose answers are long.
func sixLimits() string {
	var b strings.Builder
	b.WriteString("domain: many\npolicies:\n")
	for i := range 6 {
		fmt.Fprintf(&b, "  - {name: policy-%d-%s, key: [client], limits: [{algorithm: fixed_window, rate: 1000000/h}]}\n", i, strings.Repeat("x", 40))
	}
	return b.String()
}

// heap returns the bytes of objects that are reachable. It collects twice, since the second
// collection frees the unused objects of pools.
func heap() int64 {
	runtime.GC()
	runtime.GC()
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

// neverRead opens streams that send batches and read no answer, until the test ends. It returns
// once no stream gets rid of another batch.
func neverRead(t *testing.T, d *apitest.Node, connections, streams int, opts ...grpc.DialOption) {
	t.Helper()
	batch := &weirv1.CheckStreamRequest{}
	for i := range 2000 {
		batch.Requests = append(batch.Requests, apitest.Request("many", "client", fmt.Sprint("c", i)))
	}
	encoded, err := proto.Marshal(batch) // once: the memory of the clients is not measured
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	t.Cleanup(func() { cancel(); wg.Wait() })
	var sent atomic.Int64
	for range connections {
		conn := apitest.Dial(t, d.Addr, append(opts, grpc.WithInitialWindowSize(64<<10), grpc.WithInitialConnWindowSize(64<<10))...)
		for range streams {
			wg.Go(func() {
				stream, err := weirv1.NewLimiterClient(conn).CheckStream(ctx, grpc.ForceCodecV2(encodedCodec{}))
				for err == nil {
					if err = stream.SendMsg(encoded); err == nil {
						sent.Add(1)
					}
				}
			})
		}
	}
	last, since := int64(0), time.Now()
	poll.Eventually(t, "streams that stall", func() error {
		if now := sent.Load(); now != last || now == 0 {
			last, since = now, time.Now()
		}
		if time.Since(since) < time.Second {
			return fmt.Errorf("%d batches are sent", last)
		}
		return nil
	})
	t.Logf("%d batches were sent", last)
}

// Clients that send batches and never read an answer cost no more memory than the budget, and
// others are served meanwhile.
func TestUnreadAnswers(t *testing.T) {
	bubble.Run(t, func(t *testing.T) { besideUnreadAnswers(t, apitest.Open(t, sixLimits())) })
}

func TestUnreadAnswersUnderTLS(t *testing.T) { bubble.Run(t, testUnreadAnswersUnderTLS) }

func testUnreadAnswersUnderTLS(t *testing.T) {
	ca, d := certstest.New(t), apitest.New(t, sixLimits())
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	secure := ca.Store("n1").Listen(l, certs.GRPC)
	go func() { _ = d.GRPC.Serve(secure) }()
	transport := grpc.WithTransportCredentials(credentials.NewTLS(ca.Dialler(certs.Files{})))
	d.Addr = l.Addr().String()
	d.Client = weirv1.NewLimiterClient(apitest.Dial(t, d.Addr, transport))
	besideUnreadAnswers(t, d, transport)
}

func besideUnreadAnswers(t *testing.T, d *apitest.Node, opts ...grpc.DialOption) {
	before := heap()
	neverRead(t, d, 4, 5, opts...)
	// The node may still be deciding the batches that were sent last.
	poll.Eventually(t, "memory within the budget", func() error {
		grown, most := heap()-before, int64(apitest.RequestMemory+32<<20)
		if grown > most {
			return fmt.Errorf("the heap grew by %d MiB, want at most %d; the budget says %d", grown>>20, most>>20, d.Budget.Used()>>20)
		}
		return nil
	})
	if d.Budget.Used() == 0 {
		t.Error("the memory came within the budget only after the clients were disconnected")
	}
	if _, err := d.Client.Check(t.Context(), apitest.Request("many", "client", "a")); err != nil {
		t.Errorf("a check of another client: %v", err)
	}
	batch := &weirv1.CheckBatchRequest{}
	for range 100 {
		batch.Requests = append(batch.Requests, apitest.Request("many", "client", "a"))
	}
	if _, err := d.Client.CheckBatch(t.Context(), batch); err != nil {
		t.Errorf("a batch of another client: %v", err)
	}
}

// A stream that waits for its next batch holds no memory of earlier ones, which the budget would not count.
func TestIdleStreamsHoldLittle(t *testing.T) { bubble.Run(t, testIdleStreamsHoldLittle) }

func testIdleStreamsHoldLittle(t *testing.T) {
	d := apitest.Open(t, sixLimits())
	batch := &weirv1.CheckStreamRequest{Requests: slices.Repeat([]*weirv1.CheckRequest{apitest.Request("many", "client", "a")}, 1000)}
	before := heap()
	for range 30 {
		stream, err := d.Client.CheckStream(t.Context())
		for _, b := range []*weirv1.CheckStreamRequest{batch, {Requests: batch.GetRequests()[:1]}} {
			if err == nil {
				err = stream.Send(b)
			}
			if err == nil {
				_, err = stream.Recv()
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if grown := heap() - before; grown > 12<<20 {
		t.Errorf("30 idle streams hold %d MiB", grown>>20)
	}
}

// An answer that its client does not read ends the stream after 30 s, and its memory is free.
func TestStalledStreamEnds(t *testing.T) {
	for _, size := range []int{1, 2000} {
		synctest.Test(t, func(t *testing.T) {
			d := apitest.New(t, sixLimits())
			conn := inMemory(t, d)
			stream, err := weirv1.NewLimiterClient(conn).CheckStream(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			batch := &weirv1.CheckStreamRequest{}
			for range size {
				batch.Requests = append(batch.Requests, apitest.Request("many", "client", "a"))
			}
			ended := make(chan error, 1)
			go func() {
				for err := error(nil); ; {
					if err = stream.Send(batch); err != nil {
						ended <- err
						return
					}
				}
			}()
			synctest.Wait() // no more can be sent
			time.Sleep(admission.AnswerTimeout - time.Second)
			select {
			case err := <-ended:
				t.Errorf("batches of %d: the stream ended early: %v", size, err)
			default:
			}
			time.Sleep(2 * time.Second)
			synctest.Wait()
			if size > 1 && d.Budget.Used() != 0 {
				t.Errorf("batches of %d: %d bytes are held after the stream has ended", size, d.Budget.Used())
			}
			for err == nil {
				_, err = stream.Recv()
			}
			if status.Code(err) != codes.Unavailable {
				t.Errorf("batches of %d: the stream ended with %v, want UNAVAILABLE", size, err)
			}
			if err := <-ended; !errors.Is(err, io.EOF) {
				t.Errorf("batches of %d: the stream took a message after its end, or the error is wrong: %v", size, err)
			}
		})
	}
}

// inMemory serves a node without a socket until the test ends, and returns a connection to it.
func inMemory(t *testing.T, d *apitest.Node) *grpc.ClientConn {
	l := bufconn.Listen(64 << 10)
	served := make(chan error, 1)
	go func() { served <- d.GRPC.Serve(l) }()
	conn, err := grpc.NewClient("passthrough:///test", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithInitialWindowSize(64<<10), grpc.WithInitialConnWindowSize(64<<10),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
		if err := d.GRPC.Shutdown(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return conn
}

// A message for which there is no memory stays with its client: many streams cost their flow-control
// windows, not a message each.
func TestMessagesWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := apitest.New(t, sixLimits())
		all, _ := d.Budget.Client(nil).Reserve(apitest.RequestMemory)
		client := weirv1.NewLimiterClient(inMemory(t, d))
		batch := &weirv1.CheckStreamRequest{Id: 7}
		for range 200 { // 400 kB
			batch.Requests = append(batch.Requests, apitest.Request("many", "client", strings.Repeat("x", 2000)))
		}
		if _, err := client.CheckBatch(t.Context(), &weirv1.CheckBatchRequest{Requests: batch.GetRequests()}); status.Code(err) != codes.Unavailable {
			t.Errorf("CheckBatch: %v, want UNAVAILABLE", err)
		}
		small := &weirv1.CheckStreamRequest{Id: 8, Requests: batch.GetRequests()[:1]}
		const streams = 10
		var received, refused atomic.Int64
		var wg sync.WaitGroup
		for range streams {
			wg.Go(func() {
				stream, err := client.CheckStream(t.Context())
				if err == nil { // the second Send returns once the first message has left
					err = errors.Join(stream.Send(batch), stream.Send(small))
				}
				received.Add(1)
				var answer *weirv1.CheckStreamResponse
				for err == nil && answer.GetId() != 7 {
					answer, err = stream.Recv()
				}
				if err != nil {
					t.Error(err)
				} else if answer.GetError() != nil {
					refused.Add(1)
				}
			})
		}
		time.Sleep(time.Second) // the connection is read slowly while its streams wait
		if received.Load() != 1 {
			t.Errorf("the node has read %d messages without memory, want the one that it refuses", received.Load())
		}
		all.Release()
		wg.Wait()
		if refused.Load() != 1 {
			t.Errorf("%d of %d batches were refused, want the first", refused.Load(), streams)
		}
	})
}

// Calls other than checks take memory for large messages too, and small ones are always read.
func TestEveryLargeMessageNeedsMemory(t *testing.T) {
	synctest.Test(t, testEveryLargeMessageNeedsMemory)
}

func testEveryLargeMessageNeedsMemory(t *testing.T) {
	d := apitest.New(t, sixLimits())
	conn := inMemory(t, d)
	refused := func(method string, size int) bool {
		err := conn.Invoke(t.Context(), method, &weirv1.ResetRequest{Domain: strings.Repeat("x", size)}, &emptypb.Empty{})
		return strings.Contains(status.Convert(err).Message(), "no memory")
	}
	for _, method := range []string{"/weir.v1.Limiter/Reset", "/grpc.health.v1.Health/Check", "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"} {
		all, _ := d.Budget.Client(nil).Reserve(apitest.RequestMemory)
		if large, small := refused(method, 500_000), refused(method, 500); !large || small {
			t.Errorf("%s without memory: large message refused %t, small one %t", method, large, small)
		}
		if all.Release(); refused(method, 500_000) || d.Budget.Used() != 0 {
			t.Errorf("%s with memory: refused, or %d bytes stay taken", method, d.Budget.Used())
		}
	}
}

// Large answers of Admin count in the budget until they are read, or their client is disconnected.
func TestUnreadDocuments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := apitest.New(t)
		d.Log.SetDocuments([]*document.Document{{Domain: "large", Text: bytes.Repeat([]byte("# filler\n"), 300_000)}})
		conn := inMemory(t, d)
		for range 40 {
			call, err := conn.NewStream(t.Context(), &grpc.StreamDesc{}, weirv1.Admin_GetPolicies_FullMethodName)
			if err == nil {
				err = call.SendMsg(&weirv1.GetPoliciesRequest{})
			}
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		if used := d.Budget.Used(); used < apitest.RequestMemory/4 || used > apitest.RequestMemory {
			t.Errorf("unread answers hold %d bytes of %d", used, apitest.RequestMemory)
		}
		admin := weirv1.NewAdminClient(conn)
		if _, err := admin.GetPolicies(t.Context(), &weirv1.GetPoliciesRequest{}); status.Code(err) != codes.Unavailable {
			t.Errorf("one more call: %v, want UNAVAILABLE", err)
		}
		time.Sleep(admission.AnswerTimeout + time.Second)
		_, err := admin.GetPolicies(t.Context(), &weirv1.GetPoliciesRequest{})
		if synctest.Wait(); err != nil || d.Budget.Used() != 0 {
			t.Errorf("after the timeout: %v, and %d bytes are held", err, d.Budget.Used())
		}
	})
}

func TestHundredStreamsAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, l := apitest.New(t), bufconn.Listen(1<<20)
		go func() { _ = d.GRPC.Serve(l) }()
		client := weirv1.NewLimiterClient(apitest.Dial(t, "memory", grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) })))
		var open atomic.Int32
		for range 110 {
			go func() {
				if _, err := client.CheckStream(t.Context()); err == nil {
					open.Add(1)
				}
			}()
			synctest.Wait()
		}
		if got := open.Load(); got != 100 {
			t.Errorf("%d streams are open, want 100", got)
		}
	})
}
