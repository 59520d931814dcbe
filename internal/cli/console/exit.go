package console

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/policy/document"
)

// Exit codes, for scripts.
const (
	ExitOK     = 0
	ExitError  = 1 // it could not be done, or not be found out
	ExitUsage  = 2 // the command itself was wrong
	ExitDenied = 3 // the answer is no: denied, or different
)

// An Exit is an error that ends the command with a code; its text, if it has one, is
// printed.
type Exit struct {
	Code int
	Err  error // may be nil
}

// Error returns the text of Err.
func (e *Exit) Error() string {
	if e.Err == nil {
		return ""
	}
	return e.Err.Error()
}

// Unwrap returns Err.
func (e *Exit) Unwrap() error { return e.Err }

// Usage returns an error that ends the command with [ExitUsage].
func Usage(format string, args ...any) error {
	return &Exit{Code: ExitUsage, Err: fmt.Errorf(format, args...)}
}

// Denied ends a command whose answer, already printed, is no.
var Denied error = &Exit{Code: ExitDenied}

// Run runs a command with streams of its own and returns its exit code. Its error is
// printed to stderr, as JSON if the command has set [Streams.JSON].
func Run(stdin io.Reader, stdout, stderr io.Writer, command func(*Streams) error) int {
	out := &output{w: stdout}
	s := &Streams{In: stdin, Out: out, Err: stderr}
	err := command(s)
	if out.err != nil {
		err = fmt.Errorf("write the output: %w", out.err) // the result is lost, whatever it was
	}
	return s.complain(err)
}

// An output is a writer that keeps its first error.
type output struct {
	w   io.Writer
	err error
}

func (o *output) Write(p []byte) (int, error) {
	n, err := o.w.Write(p)
	if err != nil && o.err == nil {
		o.err = err
	}
	return n, err
}

// Unchecked returns a stream as a writer whose errors do not fail the command.
func Unchecked(w io.Writer) io.Writer {
	if o, ok := w.(*output); ok {
		return o.w
	}
	return w
}

// An ErrorJSON is how an error is printed where JSON is wanted: on standard error, in one
// line.
type ErrorJSON struct {
	Error          string            `json:"error"`
	ExitCode       int               `json:"exit_code"`
	Problems       document.Problems `json:"problems,omitempty"` // of policy documents
	*body.Conflict                   // of a stale change
}

// A StaleError is the error of a change that another one came before, with the plans of both.
type StaleError struct {
	Err      error
	Conflict body.Conflict
}

func (e *StaleError) Error() string { return e.Err.Error() }
func (e *StaleError) Unwrap() error { return e.Err }

// complain prints an error and returns the exit code that it stands for.
func (s *Streams) complain(err error) int {
	if err == nil {
		return ExitOK
	}
	code := ExitError
	if ends, ok := errors.AsType[*Exit](err); ok {
		code = ends.Code
	}
	switch message := err.Error(); {
	case message == "":
	case s.JSON:
		out := ErrorJSON{Error: message, ExitCode: code}
		out.Problems, _ = errors.AsType[document.Problems](err)
		if stale, ok := errors.AsType[*StaleError](err); ok {
			out.Conflict = &stale.Conflict
		}
		_ = json.NewEncoder(s.Err).Encode(out) // a failure of standard error cannot be reported
	default:
		for line := range strings.SplitSeq(message, "\n") {
			if line != "" {
				_, _ = fmt.Fprintf(s.Err, "weir: %s\n", printable.Text(line)) // as above
			}
		}
	}
	return code
}
