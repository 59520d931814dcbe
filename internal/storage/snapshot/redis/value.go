// Replies to HGET are read by hand: the library allocates whatever length a reply announces, and
// HSTRLEN would need a right that the users of earlier releases lack.

package redis

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
)

// A value is the reply to HGET. It is written as it arrives, and refuses a length beyond its bound.
type value struct {
	name string
	line []byte // the first one, while it is incomplete
	data []byte // with its line end; nil before the first line, and if there is no such field
}

func (v *value) Write(b []byte) (int, error) {
	if v.data != nil {
		v.data = append(v.data, b...)
		return len(b), nil
	}
	v.line = append(v.line, b...)
	line, whole := bytes.CutSuffix(v.line, []byte("\r\n")) // the library writes nothing else with it
	if !whole {
		return len(b), nil
	}
	v.line = nil // a redirect is followed by another reply
	return len(b), v.begin(string(line))
}

// begin takes the first line of a reply.
func (v *value) begin(line string) error {
	switch {
	case line == "_" || line == "$-1":
		return nil
	case line[0] == '-':
		return serverError(line[1:])
	}
	size, err := strconv.ParseInt(line[1:], 10, 64)
	if line[0] != '$' || err != nil || size < 0 {
		return fmt.Errorf("the reply %.32q is not a value", line)
	}
	if err := chunk.CheckSize(v.name, size); err != nil {
		return err
	}
	v.data = make([]byte, 0, size+2)
	return nil
}

// bytes returns the value of a complete reply, nil if there is none.
func (v *value) bytes() []byte { return bytes.TrimSuffix(v.data, []byte("\r\n")) }

// A serverError is an error reply. The library follows those that are redirects.
type serverError string

func (e serverError) Error() string { return string(e) }

func (serverError) RedisError() {}
