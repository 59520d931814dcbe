// Commands are read by hand: the library redcon bounds neither their size nor their arguments.

package resp

import (
	"bytes"
	"fmt"
	"strconv"
)

// Bounds of a command.
const (
	maxArguments = 1024
	maxCommand   = 64 << 10 // bytes, all of it
)

// A protocolError ends a connection: where the next command begins is unknown.
type protocolError string

func (e protocolError) Error() string { return string(e) }

// A reader takes commands out of bytes that arrive in pieces. It goes on where it stopped, so bytes
// that come one by one cost no more than others.
type reader struct {
	buf        []byte
	begin, end int // what of buf is not consumed
	at         int // next byte to look at, from begin on
	args       [][2]int
	missing    int // arguments that are still to come, -1 before the first line
	size       int // bytes of the argument that comes next, -1 before its own line
}

func newReader(buf []byte) reader { return reader{buf: buf, missing: -1, size: -1} }

// room returns the free part of the buffer, after what is not consumed yet was moved to its
// beginning. The arguments that next returned are gone then.
func (r *reader) room() []byte {
	copy(r.buf, r.buf[r.begin:r.end])
	r.begin, r.end = 0, r.end-r.begin
	return r.buf[r.end:]
}

// next appends the arguments of the next command to args, as views of the buffer. It reports false
// if the command has not come to its end yet; one without arguments is skipped.
func (r *reader) next(args [][]byte) ([][]byte, bool, error) {
	for {
		done, err := r.advance()
		if err != nil || !done {
			return args, false, err
		}
		command := r.buf[r.begin : r.begin+r.at]
		for _, a := range r.args {
			args = append(args, command[a[0]:a[1]])
		}
		r.begin += r.at
		r.at, r.args, r.missing, r.size = 0, r.args[:0], -1, -1
		if len(args) > 0 {
			return args, true, nil
		}
	}
}

// advance reads on and reports whether a command is complete.
func (r *reader) advance() (bool, error) {
	if r.missing < 0 {
		line, ok, err := r.line()
		if !ok || err != nil {
			return false, err
		}
		if len(line) == 0 || line[0] != '*' {
			return true, r.inline(line)
		}
		n, err := strconv.Atoi(view(line[1:]))
		if err != nil || n > maxArguments {
			return false, protocolError("invalid multibulk length: a command has at most 1024 arguments")
		}
		r.missing = max(n, 0)
	}
	for ; r.missing > 0; r.missing-- {
		if r.size < 0 {
			line, ok, err := r.line()
			if !ok || err != nil {
				return false, err
			}
			if len(line) == 0 || line[0] != '$' {
				return false, protocolError(fmt.Sprintf("expected '$', got %.16q", line))
			}
			n, err := strconv.Atoi(view(line[1:]))
			if err != nil || n < 0 || n > maxCommand {
				return false, protocolError("invalid bulk length: a command has at most 64 KiB")
			}
			r.size = n
		}
		if r.at+r.size+2 > maxCommand {
			return false, errTooLarge
		}
		if r.begin+r.at+r.size+2 > r.end {
			return false, nil
		}
		if last := r.buf[r.begin+r.at+r.size:]; last[0] != '\r' || last[1] != '\n' {
			return false, protocolError("an argument is longer than its length says")
		}
		r.args = append(r.args, [2]int{r.at, r.at + r.size})
		r.at, r.size = r.at+r.size+2, -1
	}
	return true, nil
}

const errTooLarge = protocolError("the command is larger than 64 KiB")

// maxLengthLine is the longest line that says a number of arguments or bytes.
const maxLengthLine = 32

// line returns the next line without its end, and whether it has come to its end.
func (r *reader) line() ([]byte, bool, error) {
	rest := r.buf[r.begin+r.at : r.end]
	n := bytes.IndexByte(rest, '\n')
	length := r.missing >= 0 || len(rest) > 0 && rest[0] == '*' // else a line of words
	if length && (n > maxLengthLine || n < 0 && len(rest) > maxLengthLine) {
		return nil, false, protocolError("the line of a length is too long")
	}
	if n < 0 {
		return nil, false, nil
	}
	r.at += n + 1
	if n > 0 && rest[n-1] == '\r' {
		n--
	}
	return rest[:n], true, nil
}

// inline reads a command that is a line of words, as a person types it. Words with spaces stand in
// quotes.
func (r *reader) inline(line []byte) error {
	for i := 0; i < len(line); {
		if line[i] == ' ' || line[i] == '\t' {
			i++
			continue
		}
		from, to := i, 0
		if q := line[i]; q == '"' || q == '\'' {
			n := bytes.IndexByte(line[i+1:], q)
			if n < 0 {
				return protocolError("unbalanced quotes in request")
			}
			from, to = i+1, i+1+n
			i = to + 1
		} else {
			for i < len(line) && line[i] != ' ' && line[i] != '\t' {
				i++
			}
			to = i
		}
		if len(r.args) == maxArguments {
			return protocolError("too many words")
		}
		r.args = append(r.args, [2]int{from, to})
	}
	return nil
}
