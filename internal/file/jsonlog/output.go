package jsonlog

import (
	"bytes"
	"io"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"

	"github.com/weir-io/weir/internal/file/atomicfile"
)

var newline = []byte{'\n'}

// brokenPipe takes SIGPIPE, and is never read. Unless that signal is asked for, Go ends the process when the reader
// of its standard output has gone.
var brokenPipe = make(chan os.Signal, 1)

// SurviveBrokenPipes makes a write to a standard stream without a reader return an error, and not end the process.
func SurviveBrokenPipes() { signal.Notify(brokenPipe, syscall.SIGPIPE) }

// A sink takes the lines of a log.
type sink interface {
	write(text []byte) (int, error)
	close()
}

// A writer is a sink that belongs to the log's user.
type writer struct{ io.Writer }

func (w writer) write(text []byte) (int, error) { return w.Write(text) }
func (writer) close()                           {}

// IsStandardOutput reports whether a path names standard output.
func IsStandardOutput(path string) bool { return path == "-" || path == "/dev/stdout" }

// An output is the file, pipe or device of a log. One goroutine uses it; any may call close.
type output struct {
	path string
	file atomic.Pointer[os.File]
	info os.FileInfo // of file if it is a regular one, which may be rotated; else nil
	torn bool        // half a line was written
}

// open opens the path in place of the file that is open.
func (o *output) open() error {
	if IsStandardOutput(o.path) {
		SurviveBrokenPipes()
		o.file.Store(os.Stdout)
		return nil
	}
	// With O_NONBLOCK, a named pipe without a reader is an error and no wait.
	f, err := os.OpenFile(o.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return err
	}
	o.close()
	o.file.Store(f)
	o.info, o.torn = nil, false
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		o.info = info
	}
	return nil
}

// write appends lines, to a new file if the open one was moved or removed. It returns the bytes of the whole
// lines that it wrote.
func (o *output) write(text []byte) (int, error) {
	if o.info != nil {
		if now, err := os.Stat(o.path); err != nil || !os.SameFile(now, o.info) {
			if err := o.open(); err != nil {
				return 0, err
			}
		}
	}
	f := o.file.Load()
	if o.torn {
		if _, err := f.Write(newline); err != nil {
			return 0, err
		}
	}
	n, err := f.Write(text)
	whole := bytes.LastIndexByte(text[:n], '\n') + 1
	o.torn = whole < n && !takeBack(f, n-whole)
	return whole, err
}

// takeBack removes the last n bytes of a file, and reports whether it could. From a pipe it cannot.
func takeBack(f *os.File, n int) bool {
	if f == os.Stdout { // it may not be open for appending
		return false
	}
	info, err := f.Stat()
	return err == nil && atomicfile.Truncate(f, info.Size()-int64(n)) == nil
}

func (o *output) close() {
	if f := o.file.Load(); f != nil && f != os.Stdout {
		_ = f.Close() // nothing is buffered
	}
}
