package audit

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"strings"

	"github.com/weir-io/weir/internal/security/audit/chain"
)

// newLineScanner returns a scanner of lines with their line breaks. A line that is too long ends it with
// bufio.ErrTooLong.
func newLineScanner(r io.Reader) *bufio.Scanner {
	s := bufio.NewScanner(r)
	s.Buffer(nil, chain.MaxLine+1)
	s.Split(func(data []byte, end bool) (int, []byte, error) {
		n := bytes.IndexByte(data, '\n') + 1
		if n == 0 && end {
			n = len(data)
		}
		if n == 0 {
			return 0, nil, nil
		}
		return n, data[:n], nil
	})
	return s
}

// parse reads a line with its line break.
func parse(text string) (chain.Line, chain.Record, error) {
	text, whole := strings.CutSuffix(text, "\n")
	if !whole {
		return chain.Line{}, chain.Record{}, chain.ErrNoRecord
	}
	return chain.Parse(text)
}

// A visit is given records in order, and reports whether it wants more.
type visit = func(chain.Line, *chain.Record) bool

// scan visits the sound lines of r, and reports whether it got to the end.
func scan(r io.Reader, v visit) (ended bool, err error) {
	s := newLineScanner(r)
	for s.Scan() {
		if line, record, err := parse(s.Text()); err == nil && !v(line, &record) {
			return false, nil
		}
	}
	return true, s.Err()
}

// firstLine returns the first sound line of a file that begins at an offset or later. It is zero if there is none.
func firstLine(f *os.File, offset, size int64) (first chain.Line, err error) {
	_, err = scan(io.NewSectionReader(f, offset, size-offset), func(line chain.Line, _ *chain.Record) bool {
		first = line
		return false
	})
	return first, err
}

var errOtherFile = errors.New("it does not end in a record of an audit log: move it away, or give another audit_file")

// lastLine returns the last sound line of a file, which is zero if the file is empty, and the size of the file
// without a line at its end that was not written whole.
func lastLine(f *os.File, size int64) (last chain.Line, whole int64, err error) {
	for most := int64(8 << 10); ; most *= 16 {
		from := max(0, size-most)
		end := make([]byte, size-from)
		if _, err := f.ReadAt(end, from); err != nil {
			return last, 0, err
		}
		n := bytes.LastIndexByte(end, '\n') + 1
		if _, err := scan(bytes.NewReader(end[:n]), func(line chain.Line, _ *chain.Record) bool {
			last = line
			return true
		}); err != nil {
			return last, 0, err
		}
		torn := string(bytes.TrimRight(end, "\x00")) // a crash may leave zeros
		switch {
		case last.Hash != "":
			return last, from + int64(n), nil
		case from == 0 && n == 0 && (strings.HasPrefix(torn, chain.Start) || strings.HasPrefix(chain.Start, torn)):
			return last, 0, nil
		case from == 0 || most > 2*chain.MaxLine:
			return last, 0, errOtherFile
		}
	}
}

// scanAfter visits the sound lines of a file whose index is higher than after. It finds them by bisection.
func scanAfter(f *os.File, after uint64, v visit) (ended bool, err error) {
	info, err := f.Stat()
	if err != nil {
		return false, err
	}
	low, high := int64(0), info.Size()
	for high-low > 16<<10 {
		middle := low + (high-low)/2
		line, err := firstLine(f, middle, info.Size())
		if err != nil {
			return false, err
		}
		if line.Hash != "" && line.Index <= after {
			low = middle
		} else {
			high = middle
		}
	}
	return scan(io.NewSectionReader(f, low, info.Size()-low), func(line chain.Line, r *chain.Record) bool {
		return line.Index <= after || v(line, r)
	})
}

func join(lines []chain.Line) []byte {
	var text []byte
	for _, line := range lines {
		text = append(append(text, line.Text...), '\n')
	}
	return text
}
