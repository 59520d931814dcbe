package console

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/base/printable"
)

// Streams are where a command reads and writes, and how.
type Streams struct {
	In   io.Reader
	Out  io.Writer // the result
	Err  io.Writer // all else
	JSON bool      // print JSON for scripts in place of text for people
}

// Printf prints to standard output, which keeps its errors for the end of the command. Texts
// among args are printed as one line that a terminal only shows (package printable).
func (s *Streams) Printf(format string, args ...any) {
	_, _ = io.WriteString(s.Out, printable.Sprintf(format, args...))
}

// PrintText prints a text of several lines: byte for byte to a file or pipe, and as
// package printable shows it to a terminal.
func (s *Streams) PrintText(text string) {
	if isTerminal(s.Out) {
		text = printable.Lines(text)
	}
	_, _ = io.WriteString(s.Out, text) // as Printf
}

// PrintJSON prints v as indented JSON. Characters that a terminal may obey are written as escapes.
func (s *Streams) PrintJSON(v any) error {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	err := enc.Encode(v)
	if err == nil {
		_, err = s.Out.Write(escapedJSON(b.String()))
	}
	if err != nil {
		return fmt.Errorf("print json: %w", err)
	}
	return nil
}

// PrintJSONLine prints JSON that is on one line, with the escapes of PrintJSON.
func (s *Streams) PrintJSONLine(text []byte) error {
	_, err := s.Out.Write(escapedJSON(string(text) + "\n"))
	return err
}

// escapedJSON escapes the unprintable characters that encoding/json leaves as they are.
func escapedJSON(text string) []byte {
	out := make([]byte, 0, len(text))
	for _, r := range text {
		if r == '\n' || strconv.IsPrint(r) {
			out = utf8.AppendRune(out, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	return out
}

// Note prints to standard error what is not part of the output proper.
func (s *Streams) Note(format string, args ...any) {
	_, _ = io.WriteString(s.Err, printable.Sprintf(format+"\n", args...)) // a failure of standard error cannot be reported
}

// Warn prints to standard error what did not stop a command and should be known.
func (s *Streams) Warn(format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	if s.JSON {
		_ = json.NewEncoder(s.Err).Encode(map[string]string{"warning": message}) // a failure of standard error cannot be reported
		return
	}
	s.Note("warning: %s", message)
}

// isTerminal reports whether a person may be watching a stream.
func isTerminal(w io.Writer) bool {
	if o, ok := w.(*output); ok {
		w = o.w
	}
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
