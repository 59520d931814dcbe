package accesslog

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/weir-io/weir/internal/file/filetext"
)

// maxLine is the longest line in bytes; longer ones count as malformed.
const maxLine = 64 << 10

// MaxProblems is how many lines a Reader keeps with what is wrong with them; the rest is
// only counted.
const MaxProblems = 100

// A Problem is one line that could not be read, or not in full.
type Problem struct {
	Line   int    // from 1
	Reason string // which field, and what is wrong with it
	Text   string // how the line begins, at most 120 bytes of it
	Read   bool   // the line was read, without that field
}

// String returns "line 7: reason".
func (p Problem) String() string { return fmt.Sprintf("line %d: %s", p.Line, p.Reason) }

// A Reader reads records from a log's text.
type Reader struct {
	in        *bufio.Reader
	format    Format
	line      int
	malformed int
	flawed    int
	problems  []Problem
}

// NewReader returns a Reader of text, which is already decompressed. It is UTF-8, or UTF-16 with a byte order mark.
func NewReader(text io.Reader, format Format) *Reader {
	text = transform.NewReader(text, unicode.BOMOverride(transform.Nop))
	return &Reader{in: bufio.NewReaderSize(text, maxLine), format: format}
}

// Next returns the next record, or io.EOF when there is none. Blank lines and comments are
// passed over, malformed ones are counted; any other error is one of the text's reader, after
// which the records so far stay good.
func (r *Reader) Next() (Record, error) {
	for {
		line, err := r.read()
		if err != nil {
			return Record{}, err
		}
		line = bytes.TrimPrefix(line, []byte(filetext.Mark))
		if bare := bytes.TrimSpace(line); len(bare) == 0 || bare[0] == '#' && bytes.IndexByte(bare, '\r') < 0 {
			continue
		}
		rec, err := r.format.parseLine(string(line))
		if bytes.IndexByte(line, '\r') >= 0 { // servers escape it in what clients wrote
			err = errors.New("line ends are carriage returns alone: replace each by a line feed, as tr '\\r' '\\n' does")
		}
		if err != nil {
			r.malformed++
			r.note(err.Error(), line, false)
			continue
		}
		if rec.Flaw != "" {
			r.flawed++
			r.note(rec.Flaw, line, true)
		}
		rec.Line = r.line
		return rec, nil
	}
}

// Malformed returns how many lines could not be read so far.
func (r *Reader) Malformed() int { return r.malformed }

// Flawed returns how many lines were read without a field that could not be.
func (r *Reader) Flawed() int { return r.flawed }

// Problems returns the first MaxProblems lines that could not be read, or not in full.
func (r *Reader) Problems() []Problem { return r.problems }

// read returns the next line without its end, valid until the next call. Of one that is
// too long it returns nothing, and counts it.
func (r *Reader) read() ([]byte, error) {
	line, err := r.in.ReadSlice('\n')
	if len(line) == 0 && err != nil {
		if errors.Is(err, io.EOF) {
			return nil, io.EOF
		}
		return nil, fmt.Errorf("read line %d: %w", r.line+1, err)
	}
	r.line++
	if errors.Is(err, bufio.ErrBufferFull) {
		r.malformed++
		r.note(fmt.Sprintf("longer than %d bytes", maxLine), line, false)
		for errors.Is(err, bufio.ErrBufferFull) {
			_, err = r.in.ReadSlice('\n')
		}
		line = nil
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read line %d: %w", r.line, err)
	}
	return bytes.TrimRight(line, "\r\n"), nil
}

// note keeps a line with what is wrong with it, if it is one of the first.
func (r *Reader) note(reason string, line []byte, read bool) {
	if len(r.problems) < MaxProblems {
		text := bytes.ToValidUTF8(line[:min(len(line), 120)], nil)
		r.problems = append(r.problems, Problem{Line: r.line, Reason: reason, Text: string(text), Read: read})
	}
}
