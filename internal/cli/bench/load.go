package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"

	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/base/await"
)

const (
	emptyMethod  = "/grpc.health.v1.Health/Check"
	checkMethod  = "/weir.v1.Limiter/Check"
	batchMethod  = "/weir.v1.Limiter/CheckBatch"
	streamMethod = "/weir.v1.Limiter/CheckStream"
	callTimeout  = 10 * time.Second
	// readEvery is one answer in how many is decoded, to know what was measured.
	readEvery = 64
	// maxKeys bounds the memory of the messages, at some 70 bytes a key.
	maxKeys = 10_000_000
	// maxEncoded bounds the bytes of the messages, which attributes make longer.
	maxEncoded = 2 << 30
	// retryPause is how long a worker without a rate waits once every connection has failed it.
	retryPause = 10 * time.Millisecond
	// leastChecks is how many checks are encoded in advance at least, so that few keys come in many orders.
	leastChecks = 20_000
)

// A raw message is encoded already, or is an answer that stays encoded: the generator must not need the processor
// that the server is measured on.
type raw []byte

var rawCodec = grpc.ForceCodecV2(grpccodec.New())

// WriteMessage implements [grpccodec.Writer].
func (r raw) WriteMessage() (mem.BufferSlice, error) { return mem.BufferSlice{mem.SliceBuffer(r)}, nil }

// ReadMessage implements [grpccodec.Reader]. It uses the memory of r again.
func (r *raw) ReadMessage(data mem.BufferSlice) error {
	*r = slices.Grow((*r)[:0], data.Len())[:data.Len()]
	data.CopyTo(*r)
	return nil
}

// Attributes returns those of a key.
func (c *Config) Attributes(key int) []*weirv1.Attribute {
	return append([]*weirv1.Attribute{{Key: c.Attribute, Value: "key-" + strconv.Itoa(key)}}, c.fixed...)
}

// encodedSize returns about how many bytes the messages of all keys have.
func (c *Config) encodedSize() int64 {
	each := proto.Size(&weirv1.CheckRequest{Domain: c.Domain, Attributes: c.Attributes(c.Keys)})
	return int64(each) * int64(max(c.Keys, leastChecks))
}

// encode makes the messages in advance. They name every key, in random order.
func (c *Config) encode(keys []int) [][]byte {
	rng := rand.New(rand.NewPCG(1, 2))
	messages := make([][]byte, (max(leastChecks, len(keys))+c.Batch-1)/c.Batch)
	var order []int // places of the keys that are yet to come in this pass
	for i := range messages {
		requests := make([]*weirv1.CheckRequest, c.Batch)
		for k := range requests {
			if len(order) == 0 {
				order = rng.Perm(len(keys))
			}
			requests[k], order = &weirv1.CheckRequest{Domain: c.Domain, Attributes: c.Attributes(keys[order[0]])}, order[1:]
		}
		var m proto.Message = requests[0]
		switch c.Mode {
		case "batch":
			m = &weirv1.CheckBatchRequest{Requests: requests}
		case "stream":
			m = &weirv1.CheckStreamRequest{Id: uint64(i), Requests: requests}
		}
		b, err := proto.Marshal(m)
		if err != nil {
			panic(fmt.Sprintf("encode a check: %v", err)) // only text that is not UTF-8 can fail, and flags are that
		}
		messages[i] = b
	}
	return messages
}

// A caller makes one worker's calls one after the other; close ends what it holds open.
type caller struct {
	call  func() error
	close func()
}

// A dialler makes a caller on a connection.
type dialler func(ctx context.Context, conn *grpc.ClientConn, m *measured) (caller, error)

// emptyCall makes a caller of empty calls.
func emptyCall(ctx context.Context, conn *grpc.ClientConn, _ *measured) (caller, error) {
	var answer raw
	return caller{close: func() {}, call: func() error {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		return conn.Invoke(ctx, emptyMethod, raw(nil), &answer, rawCodec)
	}}, nil
}

// check returns a dialler of callers that check.
func (c *Config) check(messages [][]byte) dialler {
	var sent atomic.Uint64 // by all workers in all turns
	message := func() raw {
		if n := sent.Add(1); n <= uint64(len(messages)) { // first every key once
			return messages[n-1]
		}
		return messages[rand.IntN(len(messages))]
	}
	return func(ctx context.Context, conn *grpc.ClientConn, m *measured) (caller, error) {
		var answer raw
		if c.Mode != "stream" {
			method := checkMethod
			if c.Mode == "batch" {
				method = batchMethod
			}
			return caller{close: func() {}, call: func() error {
				ctx, cancel := context.WithTimeout(ctx, callTimeout)
				defer cancel()
				if err := conn.Invoke(ctx, method, message(), &answer, rawCodec); err != nil {
					return err
				}
				return m.read(c, answer)
			}}, nil
		}
		ctx, cancel := context.WithCancel(ctx)
		stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, streamMethod, rawCodec)
		if err != nil {
			cancel()
			return caller{}, err
		}
		return caller{close: cancel, call: func() error {
			if err := stream.SendMsg(message()); err != nil {
				return errors.Join(err, stream.RecvMsg(&answer)) // where sending fails, receiving knows why
			}
			if err := stream.RecvMsg(&answer); err != nil {
				return err
			}
			return m.read(c, answer)
		}}, nil
	}
}

// Verdicts are what the answers said that were read.
type Verdicts struct {
	Read     int64 `json:"read"`
	Allowed  int64 `json:"allowed"`
	Denied   int64 `json:"denied"`
	NoPolicy int64 `json:"no_policy"`
	Degraded int64 `json:"degraded"`
	Errors   int64 `json:"errors"`
}

// measured is what calls of one kind took.
type measured struct {
	hist     *hdrhistogram.Histogram // in ns
	took     time.Duration           // of all runs
	calls    int64                   // that were answered
	failed   int64                   // calls that no node answered
	failure  error                   // of one of them
	verdicts Verdicts
}

func newMeasured() *measured {
	return &measured{hist: hdrhistogram.New(int64(time.Microsecond), int64(time.Minute), 3)}
}

func (m *measured) merge(o *measured) {
	m.hist.Merge(o.hist)
	m.calls += o.calls
	m.failed, m.failure = m.failed+o.failed, cmp.Or(m.failure, o.failure)
	m.verdicts.Read += o.verdicts.Read
	m.verdicts.Allowed += o.verdicts.Allowed
	m.verdicts.Denied += o.verdicts.Denied
	m.verdicts.NoPolicy += o.verdicts.NoPolicy
	m.verdicts.Degraded += o.verdicts.Degraded
	m.verdicts.Errors += o.verdicts.Errors
}

// read decodes one answer in a while. It decodes all of paced single checks, since there is time for that.
func (m *measured) read(c *Config, answer []byte) error {
	if m.calls%readEvery != 0 && (c.Rate == 0 || c.Batch > 1) {
		return nil
	}
	var responses []*weirv1.CheckResponse
	var err error
	switch c.Mode {
	case "unary":
		var r weirv1.CheckResponse
		err = proto.Unmarshal(answer, &r)
		responses = append(responses, &r)
	case "batch":
		var r weirv1.CheckBatchResponse
		err = proto.Unmarshal(answer, &r)
		responses = r.GetResponses()
	case "stream":
		var r weirv1.CheckStreamResponse
		err = proto.Unmarshal(answer, &r)
		responses = r.GetResponses()
		if e := r.GetError(); err == nil && e != nil {
			return status.Error(codes.Code(e.GetCode()), e.GetMessage())
		}
	}
	if err != nil {
		return fmt.Errorf("read a response: %w", err)
	}
	v := &m.verdicts
	for _, r := range responses {
		v.Read++
		switch {
		case r.GetError().GetCode() == int32(codes.PermissionDenied): // the figures would be those of refusals
			return status.Error(codes.PermissionDenied, r.GetError().GetMessage())
		case r.GetError() != nil:
			v.Errors++
		case !r.GetAllowed():
			v.Denied++
		case r.GetReason() == weirv1.Reason_REASON_NO_POLICY:
			v.NoPolicy++
		default:
			v.Allowed++
		}
		if r.GetDegraded() {
			v.Degraded++
		}
	}
	return nil
}

func (m *measured) figure() Figure {
	at := func(q float64) float64 { return float64(m.hist.ValueAtQuantile(q)) / 1e9 }
	f := Figure{Calls: m.calls, Failed: m.failed, P50: at(50), P90: at(90), P99: at(99), P999: at(99.9), Max: float64(m.hist.Max()) / 1e9}
	if m.took > 0 {
		f.CallRate = float64(m.calls) / m.took.Seconds()
	}
	return f
}

// run makes calls of one kind for a while and adds them to m.
func (c *Config) run(ctx context.Context, conns []*grpc.ClientConn, d time.Duration, m *measured, open dialler) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	var mu sync.Mutex
	var first error
	began := time.Now()
	for worker := range c.Concurrency {
		wg.Go(func() {
			own := newMeasured()
			err := c.work(ctx, &rotation{conns: conns, at: worker, open: open}, worker, began, d, own)
			mu.Lock()
			defer mu.Unlock()
			m.merge(own)
			if err != nil && first == nil {
				first = err
				cancel()
			}
		})
	}
	wg.Wait()
	took := time.Since(began)
	if c.Rate > 0 {
		took = max(took, d) // the last call was due before the end, and nothing more was
	}
	m.took += took
	return first
}

// ringsLate is by how much a timer of an idle process may ring late: poll waits whole
// milliseconds. That delay is not counted as latency.
const ringsLate = 1500 * time.Microsecond

// work makes one worker's calls. With a rate, each is due at its time: the worker's share
// of a schedule that all workers keep together.
func (c *Config) work(ctx context.Context, caller *rotation, worker int, began time.Time, d time.Duration, m *measured) error {
	defer caller.close()
	if err := caller.connect(ctx, m); err != nil && !unanswered(ctx, err) {
		return err
	}
	for n := int64(worker); ; n += int64(c.Concurrency) {
		due := time.Now()
		if c.Rate > 0 {
			due = began.Add(time.Duration(n) * time.Second / time.Duration(c.Rate))
		}
		if due.Sub(began) >= d {
			return nil
		}
		if c.Rate > 0 {
			early := time.Until(due)
			if err := await.Sleep(ctx, early); err != nil {
				return err
			}
			if now := time.Now(); early > 0 && now.Sub(due) < ringsLate {
				due = now
			}
		}
		if err := caller.call(ctx, m); unanswered(ctx, err) {
			m.failed, m.failure = m.failed+1, err
			if c.Rate == 0 && m.failed%int64(len(caller.conns)) == 0 {
				time.Sleep(retryPause)
			}
			continue
		} else if err != nil {
			return err
		}
		m.calls++
		if err := m.hist.RecordValue(max(int64(time.Since(due)), 1)); err != nil {
			return fmt.Errorf("a call took %v: %w", time.Since(due), err)
		}
	}
}
