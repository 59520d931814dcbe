package inprocess

import (
	"context"
	"log/slog"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
)

// JoinTimeout is how long a program waits by default for its stateless node to be ready.
const JoinTimeout = 30 * time.Second

// WarnNotJoined logs that a program starts to serve although its node is not ready. If cause is nil, the node has just become
// ready, and nothing is logged.
func WarnNotJoined(log *slog.Logger, cause error) {
	if cause != nil {
		log.Warn("the node has not joined its cluster in time, and keeps trying; this process limits by itself meanwhile",
			"cause", cause, condition.Event)
	}
}

// Warnings returns a logger that passes only warnings and errors to log. A node's other records would drown those of the
// program that it runs in.
func Warnings(log *slog.Logger) *slog.Logger { return slog.New(warnings{log.Handler()}) }

type warnings struct{ slog.Handler }

func (h warnings) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && h.Handler.Enabled(ctx, level)
}

func (h warnings) WithAttrs(attrs []slog.Attr) slog.Handler {
	return warnings{h.Handler.WithAttrs(attrs)}
}

func (h warnings) WithGroup(name string) slog.Handler { return warnings{h.Handler.WithGroup(name)} }
