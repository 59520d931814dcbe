package flood

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/internal/api/grpccodec"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Protocol is a way to ask a node.
type Protocol int

// The protocols. A call of Envoy has one check.
const (
	GRPC Protocol = iota
	Envoy
	HTTP
	Redis
)

// field appends a protobuf field with text or a message.
func field(b []byte, number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, number, protowire.BytesType), value)
}

// encode returns a call with the keys from first on.
func (c *Config) encode(first int) (b []byte) {
	for i := range c.Checks {
		name, value := "user", strconv.Itoa(100_000+first+i)
		if c.HotKey {
			name, value = "hot", "one"
		}
		head, pair := field(nil, 1, []byte(domain)), field(field(nil, 1, []byte(name)), 2, []byte(value))
		switch {
		case c.Protocol == Envoy:
			return field(head, 2, field(nil, 1, pair))
		case c.Protocol == GRPC && c.Checks == 1:
			return field(head, 2, pair)
		case c.Protocol == GRPC:
			b = field(b, 1, field(head, 2, pair))
		case c.Protocol == HTTP:
			b = fmt.Appendf(b, `,{"domain":%q,"attributes":{%q:%q}}`, domain, name, value)
		default:
			b = append(b, "*5\r\n"...)
			for _, word := range []string{"WEIR.CHECK", domain, "1", name, value} {
				b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(word), word)
			}
		}
	}
	if c.Protocol != HTTP {
		return b
	}
	path, body := "/v1/check", b[1:]
	if c.Checks > 1 {
		path, body = "/v1/check/batch", fmt.Appendf(nil, `{"requests":[%s]}`, body)
	}
	return fmt.Appendf(nil, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", path, len(body), body)
}

// The first 600 callers of gRPC share six connections, the next 600 six more, and so on: a node takes 100 calls at
// a time on each.
const (
	sharedConns  = 6
	callsPerConn = 100
)

// With Config.Backlog, backlogCallers share backlogConns connections. They suffice for 20,000 calls a second.
const (
	backlogConns   = 8
	backlogCallers = 10_000
)

func (c *Config) callers() ([]caller, error) {
	calls, conns, sharing := maxCalls, sharedConns, sharedConns*callsPerConn
	if c.Backlog {
		calls, conns, sharing = backlogCallers, backlogConns, backlogCallers
	}
	all := make([]caller, calls)
	for i := range all {
		addr := c.Addrs[i%len(c.Addrs)]
		switch {
		case c.Protocol == HTTP || c.Protocol == Redis:
			all[i] = &textCaller{cfg: c, addr: addr}
		case i%sharing >= conns:
			all[i] = all[i-conns]
		default:
			conn, err := grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
				grpc.WithNoProxy(), grpc.WithDefaultCallOptions(grpc.ForceCodecV2(grpccodec.New())),
				grpc.WithInitialWindowSize(1<<20), grpc.WithInitialConnWindowSize(1<<24))
			if err != nil {
				return nil, err
			}
			all[i] = grpcCaller{c, conn}
		}
	}
	return all, nil
}

type grpcCaller struct {
	cfg  *Config
	conn *grpc.ClientConn
}

type encoded []byte

func (e encoded) WriteMessage() (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(e)}, nil
}

// errorField is the only field of a CheckResponse without a verdict.
var errorField = new(weirv1.CheckResponse).ProtoReflect().Descriptor().Fields().ByName("error").Number()

// An answer counts the verdicts of a gRPC response.
type answer struct {
	batch    bool
	verdicts int
}

func (a *answer) ReadMessage(data mem.BufferSlice) error {
	if !a.batch {
		a.verdicts = 1
		return nil
	}
	whole := buffers.Get().(*bytes.Buffer)
	defer buffers.Put(whole)
	whole.Reset()
	for _, part := range data {
		whole.Write(part.ReadOnlyData())
	}
	for b := whole.Bytes(); len(b) > 0; {
		response, n := protowire.ConsumeBytes(b[1:])
		if n < 0 {
			return protowire.ParseError(n)
		}
		if first, _, _ := protowire.ConsumeTag(response); first != errorField {
			a.verdicts++
		}
		b = b[1+n:]
	}
	return nil
}

var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func (g grpcCaller) call(request []byte, deadline time.Time) (int, error) {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	a, method := answer{batch: g.cfg.Checks > 1}, weirv1.Limiter_Check_FullMethodName
	if g.cfg.Protocol == Envoy {
		method = "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit"
	} else if a.batch {
		method = weirv1.Limiter_CheckBatch_FullMethodName
	}
	err := g.conn.Invoke(ctx, method, encoded(request), &a)
	if err != nil && strings.Contains(status.Convert(err).Message(), errRefused.Error()) {
		err = errRefused
	}
	return a.verdicts, err
}

func (g grpcCaller) close() { _ = g.conn.Close() } // callers that share it close it again

// A textCaller has a connection of HTTP or Redis to itself. Like real clients, it closes that after a timeout.
type textCaller struct {
	cfg  *Config
	addr string
	conn net.Conn
	in   *bufio.Reader
}

func (t *textCaller) call(request []byte, deadline time.Time) (verdicts int, err error) {
	if t.conn == nil {
		if t.conn, err = net.DialTimeout("tcp", t.addr, Deadline); err != nil {
			return 0, err
		}
		t.in = bufio.NewReaderSize(t.conn, 16<<10)
	}
	_ = t.conn.SetDeadline(deadline) // if the connection is gone, the write says so
	_, err = t.conn.Write(request)
	if err == nil && t.cfg.Protocol == HTTP {
		verdicts, err = t.readHTTP()
	} else if err == nil {
		verdicts, err = t.readRedis()
	}
	if err != nil && !errors.Is(err, errRefused) {
		t.close()
	}
	return verdicts, err
}

func (t *textCaller) readHTTP() (int, error) {
	r, err := http.ReadResponse(t.in, nil)
	if err != nil {
		return 0, err
	}
	body := buffers.Get().(*bytes.Buffer)
	defer buffers.Put(body)
	body.Reset()
	_, err = body.ReadFrom(r.Body)
	switch err = errors.Join(err, r.Body.Close()); {
	case err != nil:
		return 0, err
	case r.StatusCode == http.StatusOK:
		return t.cfg.Checks - bytes.Count(body.Bytes(), []byte(`{"error"`)), nil
	case bytes.Contains(body.Bytes(), []byte(errRefused.Error())):
		return 0, errRefused
	}
	return 0, errors.New(r.Status)
}

// readRedis reads a reply for each command: an array of fewer than ten numbers, or an error.
func (t *textCaller) readRedis() (verdicts int, err error) {
	refused := false
	for lines := t.cfg.Checks; lines > 0; lines-- {
		line, err := t.in.ReadSlice('\n')
		switch {
		case err != nil:
			return 0, err
		case line[0] == '*':
			verdicts++
			lines += int(line[1] - '0')
		case line[0] == '-':
			refused = refused || bytes.Contains(line, []byte(errRefused.Error()))
		}
	}
	if refused && verdicts == 0 {
		return 0, errRefused
	}
	return verdicts, nil
}

func (t *textCaller) close() {
	if t.conn != nil {
		_ = t.conn.Close() // nothing is left to read
		t.conn = nil
	}
}
