package resp

import (
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/fairqueue"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
)

const (
	// smallBuffer is what a connection has to read into. One that fills it has maxCommand
	// bytes until it is idle for bufferIdle.
	smallBuffer = 4 << 10
	bufferIdle  = time.Second
	// maxBatch is how many commands are decided at a time.
	maxBatch = 1000
	// maxLimits is the number of limits from which the remaining commands are decided in a further step.
	maxLimits = 8192
)

// A connection is that of one client.
type connection struct {
	server *Server
	conn   net.Conn
	client *admission.Client
	reader reader
	large  admission.Hold // of the reader's buffer, if it is not a small one
	writer writer
	name   string // by CLIENT SETNAME
	begun  bool   // its first bytes were read
	quit   bool   // after the answers to what was read

	domain     string // is that of the client's last check, under which its next commands wait
	turn       fairqueue.Turn
	overloaded bool // the checks that were read are refused

	transaction transaction
	login       login
}

func newConnection(s *Server, c net.Conn) *connection {
	conn := &connection{server: s, conn: c, reader: newReader(make([]byte, smallBuffer)), writer: writer{conn: c}}
	if s.cfg.Budget != nil {
		conn.client = s.cfg.Budget.ClientOf(c)
		conn.writer.hold = conn.client.Hold()
	}
	conn.writer.changed = sync.NewCond(&conn.writer.mu)
	return conn
}

// serve answers commands until the client ends, goes wrong or is idle, or the server shuts down.
func (c *connection) serve() {
	defer func() {
		c.writer.finish()
		c.transaction.end()
		c.large.Release()
		_ = c.conn.Close() // all answers are sent, or cannot be
	}()
	for !c.quit {
		if err := c.read(); err != nil {
			if _, ok := errors.AsType[protocolError](err); ok {
				_ = c.writer.write(appendError(nil, "Protocol error: "+err.Error())) // the last answer
			}
			return
		}
		if err := c.answer(); err != nil {
			return
		}
	}
}

// read waits for more bytes.
func (c *connection) read() error {
	if c.reader.end == smallBuffer {
		// The last read filled the buffer, so the client sends pipelines. If there is no memory for
		// a large buffer, they are answered in smaller pieces.
		_ = c.grow()
	}
	free := c.reader.room()
	if len(free) == 0 {
		if err := c.grow(); err != nil {
			return err
		}
		free = c.reader.room()
	}
	idle := idleTimeout
	if len(c.reader.buf) > smallBuffer && c.reader.end == 0 {
		idle = bufferIdle
	}
	_ = c.conn.SetReadDeadline(time.Now().Add(idle))
	if c.server.stopping() { // Shutdown may have set its deadline before
		return net.ErrClosed
	}
	n, err := c.conn.Read(free)
	if budget := c.server.cfg.Budget; !c.begun && n > 0 && budget != nil {
		c.begun = true
		budget.Refusals.Plaintext(c.conn, free[:n])
	}
	c.reader.end += n
	if n > 0 {
		return nil
	}
	if idle == bufferIdle && errors.Is(err, os.ErrDeadlineExceeded) && !c.server.stopping() {
		c.reader = newReader(make([]byte, smallBuffer))
		c.large.Release()
		return c.read()
	}
	return err
}

// grow makes the buffer as large as a command may be.
func (c *connection) grow() error {
	if len(c.reader.buf) >= maxCommand {
		return errTooLarge
	}
	hold, err := c.client.Reserve(maxCommand)
	if err != nil {
		return protocolError("no memory for a command of more than 4 KiB now: retry later")
	}
	c.large = hold
	c.reader.buf = append(make([]byte, 0, maxCommand), c.reader.buf...)[:maxCommand]
	return nil
}

// A pipeline is commands that arrived together, and all the memory it takes to answer them.
type pipeline struct {
	args    [][]byte
	batch   limiter.Batch
	inlines []limiter.Inline
	of      []int   // the request of each inline limit
	replies []reply // in the order of the commands
	text    []byte  // of replies that are ready
	out     []byte

	hold  admission.Hold // of the batch's limits
	short bool           // the budget had too little for them
}

// A reply is the verdict of a request, or text that is ready.
type reply struct {
	request  int // place in the batch, -1 for none
	from, to int // place in text
}

var pipelines = sync.Pool{New: func() any { return new(pipeline) }}

func (p *pipeline) release() {
	p.reset()
	p.hold.Release()
	if !p.short { // else it may keep more memory than its next user can pay for
		pipelines.Put(p)
	}
}

func (p *pipeline) reset() {
	p.batch.Reset()
	clear(p.inlines)
	p.inlines, p.of, p.replies, p.text, p.out = p.inlines[:0], p.of[:0], p.replies[:0], p.text[:0], p.out[:0]
}

// answer answers all commands that have come.
func (c *connection) answer() error {
	turn, refused := c.client.Enter(c.server.ctx, c.reader.end, func() string { return c.domain })
	c.turn, c.overloaded = turn, refused != nil
	defer c.turn.Leave()
	if c.overloaded {
		c.client.HoldBack(c.server.ctx)
	}
	p := pipelines.Get().(*pipeline)
	defer p.release()
	p.hold = c.client.Hold()
	recorded := false // recording an error for each command would make refusals costly
	for more := true; more && !c.quit; {
		for more = true; more && !c.quit && len(p.replies) < maxBatch && len(p.text) < writeChunk; {
			args, ok, err := c.next(p.args[:0])
			p.args = args
			if err != nil {
				if sent := c.send(p); sent != nil {
					return sent
				}
				_ = c.writer.write(appendError(nil, "Protocol error: "+err.Error())) // the last answer
				return err
			}
			if more = ok; ok {
				said := len(p.text)
				c.run(p, args)
				if !recorded {
					recorded = c.recordError(args[0], p.text[said:])
				}
			}
		}
		if err := c.send(p); err != nil {
			return err
		}
	}
	return nil
}

// send decides the requests of a pipeline and sends all replies.
func (c *connection) send(p *pipeline) error {
	defer p.reset()
	c.login.checked = false
	if len(p.replies) == 0 {
		return nil
	}
	for i, r := range p.of {
		p.batch.Requests[r].Inline = &p.inlines[i]
	}
	refused := c.server.cfg.Gate.Check()
	first := 0 // the request of the first verdict
	p.out = slices.Grow(p.out, len(p.text)+32*len(p.batch.Requests))
	for _, r := range p.replies {
		switch {
		case r.request < 0:
			p.out = append(p.out, p.text[r.from:r.to]...)
		case refused != nil:
			c.client.NoVerdict(anyCommand, refused.Error())
			p.out = appendError(p.out, refused.Error())
		default:
			if r.request == first+len(p.batch.Verdicts) {
				first = r.request
				c.decide(p, first)
			}
			v := &p.batch.Verdicts[r.request-first]
			if v.Err != nil {
				c.client.NoVerdict(anyCommand, v.Err.Error())
			}
			p.out = appendVerdict(p.out, v)
		}
	}
	if requests := p.batch.Requests; len(requests) > 0 && requests[0].Domain != c.domain {
		c.domain = strings.Clone(requests[0].Domain[:min(len(requests[0].Domain), bounds.MaxName)])
	}
	c.turn.Leave() // the write may wait for the client
	return c.writer.write(p.out)
}

// decide decides the requests of a pipeline from one on, as many as there is memory for and at least that one.
func (c *connection) decide(p *pipeline, first int) {
	b, all := &p.batch, p.batch.Requests
	b.Requests, b.Partial, b.MaxLimits, b.Memory = all[first:], true, maxLimits, &p.hold
	c.server.cfg.Limiter.Check(c.server.ctx, b)
	b.Requests, p.short = all, p.short || b.Shed != nil
}

// anyCommand names the call in the list of troubles.
const anyCommand = "Redis protocol"

// recordError records a reply that is an error, if its command is a check or a login for checks. It reports whether it did.
func (c *connection) recordError(command, reply []byte) bool {
	if len(reply) == 0 || reply[0] != '-' {
		return false
	}
	is := func(name string) bool { return strings.EqualFold(view(command), name) }
	// Clients send HELLO to find out what a server can do. A failed login in HELLO is no such try.
	if is("CL.THROTTLE") || is("WEIR.CHECK") || is("AUTH") || strings.HasPrefix(view(reply), "-WRONGPASS") {
		c.client.NoVerdict(anyCommand, strings.TrimSpace(view(reply[1:])))
		return true
	}
	return false
}
