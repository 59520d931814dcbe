//go:build faultinject

package control

import (
	"encoding/hex"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/weir-io/weir/cluster/internal/lease"
	"github.com/weir-io/weir/internal/base/condition"
)

// traceFile names, in the environment, the file that a process appends its trace to.
const traceFile = "WEIR_ROW_TRACE"

// A tracer writes down for which partitions this process decides, and until when, so that the
// traces of all nodes of one machine show whether two ever decided for the same. Package internal/test/chaos/trace
// reads it. Only builds with the tag faultinject have one.
type tracer struct {
	open sync.Once
	file *os.File // nil = no trace is wanted
	last string
}

// clock returns CLOCK_MONOTONIC, which all processes of a machine share, in nanoseconds.
func (*tracer) clock() int64 {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		panic(fmt.Sprintf("control: read the clock: %v", err)) // every Linux has it
	}
	return t.Nano()
}

// note writes a line if something has changed. The partitions changed after began.
func (t *tracer) note(began int64, p *Plane, l lease.Lease) {
	t.open.Do(func() {
		if name := os.Getenv(traceFile); name != "" {
			f, err := os.OpenFile(name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
			if err != nil {
				p.log.Error("trace of partitions not written", "err", err, condition.UntilRestart)
				return
			}
			t.file = f
		}
	})
	if t.file == nil {
		return
	}
	until := int64(0)
	now := t.clock()
	if l.Valid {
		until = now - p.Now().Mono + l.Sent.Mono + int64(p.cfg.Timings.Lease)
	}
	serving := p.core.Rows().Serving()
	what := fmt.Sprintf("%d %s", until/1e6, hex.EncodeToString(serving))
	if what == t.last {
		return
	}
	t.last = what
	if _, err := fmt.Fprintf(t.file, "%d %d %d %s\n", began, now, until, hex.EncodeToString(serving)); err != nil {
		p.log.Error("trace of partitions not written", "err", err, condition.UntilRestart)
	}
}
