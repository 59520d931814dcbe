package audit

import (
	"errors"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/weir-io/weir/internal/file/smallfile"
	"github.com/weir-io/weir/internal/security/audit/chain"
)

// IsStream reports whether path names a device or a pipe, which is neither read again nor rotated.
func IsStream(path string) bool {
	if path == "/dev/stdout" || path == "/dev/stderr" || strings.HasPrefix(path, "/dev/fd/") || strings.HasPrefix(path, "/proc/") {
		return true // also if it leads to a file
	}
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular() && !info.IsDir()
}

// A stream is a device or a pipe that takes the audit log.
type stream struct {
	path string
	mark string // a file with the newest line that was written, so that a restart does not repeat it; "" = none

	out  *os.File // nil = not open
	torn bool     // half a line was written
	last chain.Line
}

func (s *stream) end() (chain.Line, error) {
	if s.last.Hash == "" && s.mark != "" {
		if text, err := smallfile.Read(s.mark); err == nil {
			s.last, _, _ = chain.Parse(string(text)) // without a mark, lines are repeated and none is lost
		}
	}
	if s.out == nil {
		out, err := s.open()
		if err != nil {
			return s.last, err
		}
		s.out = out
	}
	return s.last, s.write(nil) // a full device refuses even that
}

// brokenPipe takes SIGPIPE, and is never read. Unless that signal is asked for, Go ends the process when the reader of
// its standard output or error has gone.
var brokenPipe = make(chan os.Signal, 1)

func (s *stream) open() (*os.File, error) {
	switch s.path { // these may be sockets, which cannot be opened by name
	case "/dev/stdout":
		signal.Notify(brokenPipe, syscall.SIGPIPE)
		return os.Stdout, nil
	case "/dev/stderr":
		signal.Notify(brokenPipe, syscall.SIGPIPE)
		return os.Stderr, nil
	}
	return os.OpenFile(s.path, os.O_WRONLY|os.O_APPEND|syscall.O_NONBLOCK, 0) // a pipe without a reader is an error
}

func (s *stream) append(lines []chain.Line) (err error) {
	for _, line := range lines {
		text := line.Text + "\n"
		if s.torn {
			text = "\n" + text
		}
		if err = s.write([]byte(text)); err != nil {
			break
		}
		s.last = line
	}
	if s.mark != "" {
		err = errors.Join(err, os.WriteFile(s.mark, []byte(s.last.Text), 0o600))
	}
	return err
}

func (s *stream) write(text []byte) error {
	n, err := s.out.Write(text)
	if n > 0 {
		s.torn = text[n-1] != '\n'
	}
	if err != nil {
		s.close()
	}
	return err
}

func (s *stream) close() {
	if s.out != nil && s.out != os.Stdout && s.out != os.Stderr {
		_ = s.out.Close() // nothing is buffered
	}
	s.out = nil
}
