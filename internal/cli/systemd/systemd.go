// Package systemd tells systemd of a service's state, and gives the lines of its log their priorities in the journal.
//
// It implements sd_notify(3) and the prefixes of sd-daemon(3). Outside systemd it does nothing. All functions are safe for
// concurrent use, and start no goroutine.
package systemd

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
)

// Supervised reports whether systemd waits for this process to say that it is ready.
func Supervised() bool { return os.Getenv("NOTIFY_SOCKET") != "" }

// Ready says that the start has ended. status is what systemctl status shows.
func Ready(status string) error { return notify("READY=1\n", status) }

// Status changes what systemctl status shows.
func Status(status string) error { return notify("", status) }

// Stopping says that the service has begun to stop.
func Stopping(status string) error { return notify("STOPPING=1\n", status) }

// maxStatus is the most bytes of a status. systemd drops a message of more than 4 KiB.
const maxStatus = 1000

func notify(state, status string) error {
	if !Supervised() {
		return nil
	}
	socket, err := netstack.Dial(context.Background(), "unixgram", os.Getenv("NOTIFY_SOCKET"))
	if err != nil {
		return fmt.Errorf("notify systemd: %w", err)
	}
	defer func() { _ = socket.Close() }()                    // nothing is buffered
	_ = socket.SetWriteDeadline(time.Now().Add(time.Second)) // if it fails, so does the write
	status = strings.ToValidUTF8(strings.ReplaceAll(status[:min(len(status), maxStatus)], "\n", "; "), "")
	if _, err := io.WriteString(socket, state+"STATUS="+status); err != nil {
		return fmt.Errorf("notify systemd: %w", err)
	}
	return nil
}

// A prefixed writer puts a priority before each line. Each write must begin a line.
type prefixed struct {
	w      io.Writer
	prefix string
}

// Errors returns a writer whose lines the journal takes for errors. Each write must begin a line.
func Errors(journal io.Writer) io.Writer { return prefixed{journal, priorities[0].prefix} }

// Write implements [io.Writer].
func (p prefixed) Write(text []byte) (int, error) {
	var out []byte
	for line := range bytes.Lines(text) {
		out = append(append(out, p.prefix...), line...)
	}
	if _, err := p.w.Write(out); err != nil {
		return 0, err
	}
	return len(text), nil
}

// priorities are those of the journal, with the lowest level that has each.
var priorities = [...]struct {
	level  slog.Level
	prefix string
}{{slog.LevelError, "<3>"}, {slog.LevelWarn, "<4>"}, {slog.LevelInfo, "<6>"}, {slog.LevelDebug, "<7>"}}

// A handler has a handler for each of priorities.
type handler [len(priorities)]slog.Handler

// Handler returns a handler that writes each record to the journal with the priority of its level, in the format of the
// handlers that format makes.
func Handler(journal io.Writer, format func(io.Writer) slog.Handler) slog.Handler {
	var h handler
	for i, p := range priorities {
		h[i] = format(prefixed{journal, p.prefix})
	}
	return h
}

// Enabled implements [slog.Handler].
func (h handler) Enabled(ctx context.Context, level slog.Level) bool { return h[0].Enabled(ctx, level) }

// Handle implements [slog.Handler].
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	at := 0
	for at < len(h)-1 && r.Level < priorities[at].level {
		at++
	}
	return h[at].Handle(ctx, r)
}

// WithAttrs implements [slog.Handler].
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	for i := range h {
		h[i] = h[i].WithAttrs(attrs)
	}
	return h
}

// WithGroup implements [slog.Handler].
func (h handler) WithGroup(name string) slog.Handler {
	for i := range h {
		h[i] = h[i].WithGroup(name)
	}
	return h
}
