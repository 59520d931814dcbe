package resp

import (
	"bytes"
	"fmt"

	"github.com/weir-io/weir/internal/api/admission"
)

// Bounds of a transaction.
const (
	maxQueued      = 10_000  // commands
	maxQueuedBytes = 4 << 20 // of their arguments, with sliceBytes for each
	sliceBytes     = 24
)

// A transaction holds the commands between MULTI and EXEC. The zero transaction is none.
type transaction struct {
	open     bool       // commands are queued, not run
	failed   bool       // a command could not be queued, so EXEC runs none
	commands [][][]byte // queued while open is set; after that, those that have yet to run
	size     int        // bytes, as maxQueuedBytes counts them
	hold     admission.Hold
}

// end drops the commands and frees their memory.
func (t *transaction) end() {
	t.hold.Release()
	*t = transaction{}
}

// abort has an open transaction run none of its commands.
func (t *transaction) abort() {
	if t.open {
		t.end()
		t.open, t.failed = true, true
	}
}

// queue keeps a copy of a command for EXEC.
func (t *transaction) queue(p *pipeline, args [][]byte) {
	size := sliceBytes
	for _, a := range args {
		size += sliceBytes + len(a)
	}
	switch {
	case t.failed: // answered as Redis does
	case len(t.commands) == maxQueued || t.size+size > maxQueuedBytes:
		t.abort()
		p.fail(fmt.Sprintf("a transaction has at most %d commands and %d MiB: send several, or a pipeline without MULTI",
			maxQueued, maxQueuedBytes>>20))
		return
	case !t.hold.Require(int64(size)):
		t.abort()
		p.fail("the node has no memory for this transaction now: retry later")
		return
	default:
		own := make([][]byte, len(args))
		for i, a := range args {
			own[i] = bytes.Clone(a)
		}
		t.commands, t.size = append(t.commands, own), t.size+size
	}
	p.say("+QUEUED\r\n")
}

// next appends the arguments of the next command to args, as [reader.next] does. The commands of a
// transaction follow its EXEC.
func (c *connection) next(args [][]byte) ([][]byte, bool, error) {
	t := &c.transaction
	if t.open || len(t.commands) == 0 {
		return c.reader.next(args)
	}
	args = append(args, t.commands[0]...)
	if t.commands = t.commands[1:]; len(t.commands) == 0 {
		t.end()
	}
	return args, true, nil
}

func multi(c *connection, p *pipeline, _ [][]byte) {
	if c.transaction.open {
		p.fail("MULTI calls can not be nested")
		return
	}
	c.transaction = transaction{open: true, hold: c.client.Hold()}
	p.say("+OK\r\n")
}

// exec answers with the head of an array. Its elements are the replies of the commands that
// [connection.next] returns from now on.
func exec(c *connection, p *pipeline, _ [][]byte) {
	switch t := &c.transaction; {
	case !t.open:
		p.fail("EXEC without MULTI")
	case t.failed:
		t.end()
		p.say("-EXECABORT Transaction discarded because of previous errors.\r\n")
	default:
		t.open = false
		p.say(fmt.Sprintf("*%d\r\n", len(t.commands)))
	}
}

func discard(c *connection, p *pipeline, _ [][]byte) {
	if !c.transaction.open {
		p.fail("DISCARD without MULTI")
		return
	}
	c.transaction.end()
	p.say("+OK\r\n")
}
