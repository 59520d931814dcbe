package policystore

import (
	"context"
	"fmt"
	"io"
	"log/slog"

	"github.com/hashicorp/go-hclog"

	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/condition"
)

// A raftLog passes raft's log lines on to slog, one level lower, and holds repeated ones back:
// raft writes several lines a second for as long as something lasts.
type raftLog struct{ log *slog.Logger }

var quieter = map[hclog.Level]slog.Level{hclog.Info: slog.LevelDebug, hclog.Warn: slog.LevelInfo, hclog.Error: slog.LevelWarn}

// ordinary are raft's warnings that an operator needs not read: about another server that does not
// answer, since the cluster logs once which node that is, and about the log that a node lacks when
// it joins.
var ordinary = map[string]bool{
	"failed to appendEntries to": true, "failed to heartbeat to": true, "failed to contact": true,
	"failed to make requestVote RPC": true, "failed to make RequestPreVote RPC": true, "failed to pipeline appendEntries": true,
	"failed to start pipeline replication to": true,
	"failed to get previous log":              true, "appendEntries rejected, sending older logs": true,
}

func newRaftLog(log *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Output: io.Discard, Level: hclog.Off})
	l.RegisterSink(raftLog{slog.New(collapse.New(log.Handler(), "peer", "server-id", "target"))})
	return l
}

// Accept passes one line on.
func (r raftLog) Accept(_ string, level hclog.Level, msg string, args ...any) {
	to, known := quieter[level]
	if ordinary[msg] {
		to = slog.LevelDebug
	}
	ctx := context.Background()
	if !known || !r.log.Enabled(ctx, to) {
		return
	}
	attrs := make([]slog.Attr, 0, len(args)/2)
	for i := 0; i+1 < len(args); i += 2 {
		attrs = append(attrs, slog.String(fmt.Sprint(args[i]), written(args[i+1])))
	}
	r.log.LogAttrs(ctx, to, "raft: "+msg, append(attrs, condition.Repeats)...)
}

// written formats a value at once: raft passes pointers to values that it changes later.
func written(v any) string {
	if f, ok := v.(hclog.Format); ok && len(f) > 0 {
		return fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
	}
	return fmt.Sprint(v)
}
