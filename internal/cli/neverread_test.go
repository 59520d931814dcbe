package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/node"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// encodedMessages passes messages that are encoded already.
type encodedMessages struct{}

var _ encoding.CodecV2 = encodedMessages{}

func (encodedMessages) Name() string { return "proto" }

func (encodedMessages) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

func (encodedMessages) Unmarshal(mem.BufferSlice, any) error { return nil }

// manyLimits is a document under which answers are much longer than requests.
func manyLimits() string {
	var b strings.Builder
	b.WriteString("domain: many\npolicies:\n")
	for i := range 6 {
		fmt.Fprintf(&b, "  - {name: policy-%d, key: [client], limits: [{algorithm: fixed_window, rate: 1000000/h}]}\n", i)
	}
	return b.String()
}

// BenchmarkNeverRead has 1,000 streams send batches of 10,000 checks and read no answer, and measures
// what memory the process of the node takes at most and how long checks of another client take. It
// fails if the memory is more than bucket_memory and 512 MiB.
func BenchmarkNeverRead(b *testing.B) {
	b.Run("240kB", func(b *testing.B) { besideNeverRead(b, 4) })
	b.Run("1MB", func(b *testing.B) { besideNeverRead(b, 80) })
}

// besideNeverRead is BenchmarkNeverRead for keys of so many bytes.
func besideNeverRead(b *testing.B, keyBytes int) {
	if _, err := os.Stat("/proc/self/status"); err != nil {
		b.Skip("the memory of a process is read from /proc, as Linux has it")
	}
	dir := b.TempDir()
	binary := filepath.Join(dir, "weir")
	if _, err := process.Output(process.BuildCommand(b.Context(), binary)); err != nil {
		b.Fatal(err)
	}
	args := append([]string{"serve", "-o", "json", "--bucket-memory", "64MiB", "--policies", file(b, "many.yaml", manyLimits())}, free...)
	serve := exec.Command(binary, args...)
	stdout, err := serve.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	p := process.Launch(b, serve)
	b.Cleanup(func() {
		if err := errors.Join(p.Signal(os.Interrupt), p.Wait()); err != nil {
			b.Errorf("serve: %v", err)
		}
	})
	var at struct {
		GRPC string `json:"grpc_addr"`
	}
	if err := json.NewDecoder(stdout).Decode(&at); err != nil {
		b.Fatal(err)
	}
	go func() { _, _ = io.Copy(io.Discard, stdout) }()

	other := weirv1.NewLimiterClient(dialEncoded(b, at.GRPC))
	one := &weirv1.CheckRequest{Domain: "many", Attributes: []*weirv1.Attribute{{Key: "client", Value: "other"}}}
	poll.Eventually(b, "the first answer", func() error {
		_, err := other.Check(b.Context(), one)
		return err
	})
	for range b.N {
		before := latencies(b, other, one, 10*time.Second)
		stop := neverRead(b, at.GRPC, keyBytes)
		onset := latencies(b, other, one, 10*time.Second)   // the streams open and fill their buffers
		stalled := latencies(b, other, one, 20*time.Second) // until the node disconnects them
		peak := peakMemory(b, serve.Process.Pid)
		stop()
		b.ReportMetric(p99(before), "ms-p99-before")
		b.ReportMetric(p99(onset), "ms-p99-first-10s")
		b.ReportMetric(p99(stalled), "ms-p99-next-20s")
		b.ReportMetric(p99(slices.Concat(onset, stalled)), "ms-p99-all-30s")
		b.ReportMetric(float64(peak)/(1<<20), "MiB-peak")
		if peak > (64+512)<<20 {
			b.Errorf("the node took %d MiB, want at most bucket_memory + 512 MiB = 576 MiB", peak>>20)
		}
	}
}

func dialEncoded(b *testing.B, addr string, opts ...grpc.DialOption) *grpc.ClientConn {
	b.Helper()
	conn, err := grpc.NewClient("passthrough:///"+addr, append(opts, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())...)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = conn.Close() })
	return conn
}

// neverRead runs BenchmarkFlood until stop is called. In this process its thousand goroutines would delay
// the client that measures, whatever the node does.
func neverRead(b *testing.B, addr string, keyBytes int) (stop func()) {
	b.Helper()
	flood := exec.CommandContext(b.Context(), os.Args[0], "-test.run=^$", "-test.bench=^BenchmarkFlood$", "-test.benchtime=1x")
	flood.Env = append(os.Environ(), "GOMAXPROCS=1", fmt.Sprintf("FLOOD=%s %d", addr, keyBytes))
	p := process.Launch(b, flood)
	return func() {
		if err := p.KillAfter(0); flood.ProcessState.Exited() {
			b.Errorf("the flood ended by itself: %v", err)
		}
	}
}

// BenchmarkFlood opens 1,000 streams that send and do not read, for a minute.
func BenchmarkFlood(b *testing.B) {
	var addr string
	var keyBytes int
	if _, err := fmt.Sscan(os.Getenv("FLOOD"), &addr, &keyBytes); err != nil {
		b.Skip("BenchmarkNeverRead runs it")
	}
	batch := &weirv1.CheckStreamRequest{}
	for i := range 10_000 {
		batch.Requests = append(batch.Requests, &weirv1.CheckRequest{Domain: "many", Attributes: []*weirv1.Attribute{{Key: "client", Value: fmt.Sprintf("%0*d", keyBytes, i)}}})
	}
	encoded, err := proto.Marshal(batch)
	if err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	var wg sync.WaitGroup
	for range 10 {
		conn := dialEncoded(b, addr, grpc.WithInitialWindowSize(64<<10), grpc.WithInitialConnWindowSize(64<<10))
		for range 100 {
			wg.Go(func() {
				for ctx.Err() == nil { // a client that is disconnected comes again
					stream, err := weirv1.NewLimiterClient(conn).CheckStream(ctx, grpc.ForceCodecV2(encodedMessages{}))
					for err == nil {
						err = stream.SendMsg(encoded)
					}
				}
			})
		}
	}
	wg.Wait()
}

// latencies makes 200 checks a second, and returns how long after its turn each was answered. No check
// waits for another one, as those of different users do not.
func latencies(b *testing.B, c weirv1.LimiterClient, r *weirv1.CheckRequest, d time.Duration) []time.Duration {
	b.Helper()
	const every = 5 * time.Millisecond
	all := make([]time.Duration, d/every)
	var failed atomic.Int32
	var wg sync.WaitGroup
	began := time.Now()
	for i := range all {
		turn := began.Add(time.Duration(i) * every)
		time.Sleep(time.Until(turn)) // a ticker would drop the turns for which this process is late
		wg.Go(func() {
			if _, err := c.Check(b.Context(), r); err != nil {
				failed.Add(1)
			}
			all[i] = time.Since(turn)
		})
	}
	wg.Wait()
	if n := failed.Load(); n > 0 {
		b.Errorf("%d of %d checks failed", n, len(all))
	}
	return all
}

// p99 returns the milliseconds that one latency in a hundred exceeds.
func p99(all []time.Duration) float64 {
	slices.Sort(all)
	return all[len(all)*99/100].Seconds() * 1e3
}

// peakMemory returns the most bytes that a process had in memory.
func peakMemory(b *testing.B, pid int) int64 {
	b.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		b.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), "VmHWM:")
	var kib int64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		b.Fatal(err)
	}
	return kib << 10
}

func TestMemoryLimitFollowsTheSettings(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for given, want := range map[int64]int64{math.MaxInt64: 3<<30 + 192<<20, 7 << 30: 7 << 30} { // GOMEMLIMIT unset, and set
		debug.SetMemoryLimit(given)
		limitHeap(node.Config{BucketMemory: 2 << 30, RequestMemory: 1 << 30}, slog.New(slog.DiscardHandler))
		if got := debug.SetMemoryLimit(-1); got != want {
			t.Errorf("a limit of %d became %d, want %d", given, got, want)
		}
	}
}
