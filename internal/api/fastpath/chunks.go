package fastpath

import (
	"bytes"
	"strconv"
)

// maxSizeDigits is the most digits that net/http accepts in the size of a chunk.
const maxSizeDigits = 16

// chunks decodes a chunked body while it arrives. Many clients send even a small body like this. A plain one ends within
// maxRequest bytes of its request, and has neither extensions nor trailers.
type chunks struct {
	// data is that of the chunks that were scanned.
	data []byte
	// end is the offset in the request behind the last whole chunk that was scanned.
	end int
	// unusual says why the request is not plain. It is empty while the request may be.
	unusual Reason
}

// scan decodes the chunks of a request that are new, and reports whether its body is whole and plain.
func (c *chunks) scan(request []byte) bool {
	for {
		line, _, whole := bytes.Cut(request[c.end:], []byte("\n"))
		if !whole {
			return false
		}
		digits, hasCR := bytes.CutSuffix(line, []byte("\r"))
		size, err := strconv.ParseUint(string(digits), 16, 64)
		switch {
		case !hasCR || err != nil || len(digits) > maxSizeDigits:
			c.unusual = Header
			return false
		case size >= maxRequest:
			c.unusual = Size
			return false
		}
		from := c.end + len(digits) + len(crlf)
		to := from + int(size)
		if len(request) < to+len(crlf) {
			return false
		}
		if !bytes.HasPrefix(request[to:], crlf) {
			c.unusual = Header
			return false
		}
		c.data, c.end = append(c.data, request[from:to]...), to+len(crlf)
		if size == 0 {
			return true
		}
	}
}
