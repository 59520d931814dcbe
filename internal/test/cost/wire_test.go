//go:build slow && linux

package cost

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"
)

// callers is the number of calls under way, and batchSize the number of checks in a batch or a pipeline.
const (
	callers      = 64
	batchCallers = 8
	batchSize    = 100
)

// A tally counts the checks that got a verdict.
type tally struct{ checks, denied int }

func (t *tally) add(allowed bool) {
	t.checks++
	if !allowed {
		t.denied++
	}
}

// A generator sends the requests that next returns, until a time. next is safe for concurrent use.
type generator func(next func() request, until time.Time) (tally, error)

// A protocol is a way to check over a plain connection.
type protocol struct {
	encode func(b []byte, r request) []byte
	// read reads one response. It may return a call that must follow, whose response has no verdict.
	read func(in *bufio.Reader) (allowed bool, then []byte, err error)
	// depth is the length of a pipeline, and connections their number.
	depth, connections int
}

type connection struct {
	net.Conn
	in *bufio.Reader
	// owed is the number of responses under way, and releasing is set if they have no verdict.
	owed      int
	releasing bool
}

// over connects to some addresses, and returns a generator and a function that disconnects.
func (p protocol) over(addrs []string) (generator, func(), error) {
	var all []*connection
	disconnect := func() {
		for _, c := range all {
			_ = c.Close()
		}
	}
	for i := range p.connections {
		conn, err := net.Dial("tcp", addrs[i%len(addrs)])
		if err != nil {
			disconnect()
			return nil, nil, err
		}
		all = append(all, &connection{Conn: conn, in: bufio.NewReaderSize(conn, 16<<10)})
	}
	return func(next func() request, until time.Time) (tally, error) { return p.send(all, next, until) }, disconnect, nil
}

// send serves the connections in turn from one goroutine. That takes two system calls for a check, so it keeps a server busy.
func (p protocol) send(all []*connection, next func() request, until time.Time) (sum tally, err error) {
	for _, c := range all {
		if err := c.SetDeadline(until.Add(time.Minute)); err != nil {
			return sum, err
		}
	}
	var out []byte
	for busy := true; busy; {
		busy = false
		going := time.Now().Before(until)
		for _, c := range all {
			if out, err = p.receive(c, &sum, out[:0]); err != nil {
				return sum, err
			}
			if c.releasing = len(out) > 0; c.releasing {
				c.owed = 1
			}
			for ; going && !c.releasing && c.owed < p.depth; c.owed++ {
				out = p.encode(out, next())
			}
			if c.owed > 0 {
				busy = true
				if _, err := c.Write(out); err != nil {
					return sum, err
				}
			}
		}
	}
	return sum, nil
}

// receive reads the responses that a connection owes, and appends the call that must follow them to out.
func (p protocol) receive(c *connection, sum *tally, out []byte) ([]byte, error) {
	for ; c.owed > 0; c.owed-- {
		allowed, then, err := p.read(c.in)
		if err != nil {
			return nil, err
		}
		if !c.releasing {
			sum.add(allowed)
		}
		out = append(out, then...)
	}
	return out, nil
}

// readHTTP reads a response that has a length. The body is valid until the next read.
func readHTTP(in *bufio.Reader) (status int, body []byte, err error) {
	const lengthField = "content-length: "
	length := 0
	for {
		line, err := in.ReadSlice('\n')
		switch line = bytes.TrimSpace(line); {
		case err != nil:
			return 0, nil, err
		case status == 0:
			if status, err = strconv.Atoi(string(line[len("HTTP/1.1 "):][:3])); err != nil {
				return 0, nil, err
			}
		case len(line) == 0:
			if body, err = in.Peek(length); err == nil {
				_, err = in.Discard(length)
			}
			return status, body, err
		case len(line) > len(lengthField) && bytes.EqualFold(line[:len(lengthField)], []byte(lengthField)):
			if length, err = strconv.Atoi(string(line[len(lengthField):])); err != nil {
				return 0, nil, err
			}
		}
	}
}

func appendAll(b []byte, texts ...string) []byte {
	for _, text := range texts {
		b = append(b, text...)
	}
	return b
}

func appendPost(b []byte, path string, body []byte) []byte {
	b = appendAll(b, "POST ", path, " HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: ")
	return append(append(strconv.AppendInt(b, int64(len(body)), 10), "\r\n\r\n"...), body...)
}

// checkOverHTTP posts to /v1/check, and releases a permit at once.
var checkOverHTTP = protocol{
	depth: 1, connections: callers,
	encode: func(b []byte, r request) []byte {
		body := append(make([]byte, 0, 256), `{"domain":"bench","attributes":{`...)
		for name, value := range r.attributes {
			body = appendAll(body, `"`, name, `":"`, value, `",`)
		}
		return appendPost(b, "/v1/check", append(body[:len(body)-1], "}}"...))
	},
	read: func(in *bufio.Reader) (allowed bool, then []byte, err error) {
		status, body, err := readHTTP(in)
		if err != nil || status != 200 {
			return false, nil, errors.Join(err, fmt.Errorf("status %d: %s", status, body))
		}
		if _, rest, found := bytes.Cut(body, []byte(`"permit":"`)); found {
			permit, _, _ := bytes.Cut(rest, []byte(`"`))
			then = appendPost(nil, "/v1/release", fmt.Appendf(nil, `{"permits":["%s"]}`, permit))
		}
		return bytes.HasPrefix(body, []byte(`{"allowed":true`)), then, nil
	},
}

// appendFields ends a request to a service, or a proxy's call of /v1/decide.
func appendFields(b []byte, r request) []byte {
	b = append(b, " HTTP/1.1\r\nHost: 127.0.0.1\r\n"...)
	if r.address == "" {
		r.address = address(0)
	}
	for _, field := range [...][2]string{{"X-Forwarded-For", r.address}, {"X-Client", r.client}, {"X-Tier", r.tier}} {
		if field[1] != "" {
			b = appendAll(b, field[0], ": ", field[1], "\r\n")
		}
	}
	return b
}

func (r request) target() string { return max(r.path, "/") }

func readStatus(in *bufio.Reader) (allowed bool, then []byte, err error) {
	status, body, err := readHTTP(in)
	if err == nil && status != 200 && status != 429 {
		err = fmt.Errorf("status %d: %s", status, body)
	}
	return status == 200, nil, err
}

var (
	decide = protocol{depth: 1, connections: callers, read: readStatus, encode: func(b []byte, r request) []byte {
		b = appendFields(append(b, "GET /v1/decide?domain=bench&header.client=X-Client&header.tier=X-Tier"...), r)
		return appendAll(b, "X-Forwarded-Method: GET\r\nX-Forwarded-Uri: ", r.target(), "\r\n\r\n")
	}}
	// visit requests a page from a proxy or a service.
	visit = protocol{depth: 1, connections: callers, read: readStatus, encode: func(b []byte, r request) []byte {
		return append(appendFields(appendAll(b, "GET ", r.target()), r), "\r\n"...)
	}}
)

func appendCommand(b []byte, words ...string) []byte {
	b = append(strconv.AppendInt(append(b, '*'), int64(len(words)), 10), "\r\n"...)
	for _, word := range words {
		b = appendAll(strconv.AppendInt(append(b, '$'), int64(len(word)), 10), "\r\n", word, "\r\n")
	}
	return b
}

// readFirstNumber reads a reply of Redis that is a number or an array of numbers.
func readFirstNumber(in *bufio.Reader) (first int, err error) {
	for read, count := 0, 1; read < count; {
		line, err := in.ReadSlice('\n')
		if err != nil {
			return 0, err
		}
		n, err := strconv.Atoi(string(bytes.TrimSpace(line[1:])))
		switch {
		case err != nil:
			return 0, fmt.Errorf("the reply has no number: %s", line)
		case line[0] == '*':
			count = n
			continue
		case read == 0:
			first = n
		}
		read++
	}
	return first, nil
}

// command is the protocol of a command of Redis. allows says what the first number of a reply means.
func command(words func(request) []string, allows func(first int) bool) protocol {
	return protocol{
		depth: 1, connections: callers,
		encode: func(b []byte, r request) []byte { return appendCommand(b, words(r)...) },
		read: func(in *bufio.Reader) (bool, []byte, error) {
			first, err := readFirstNumber(in)
			return allows(first), nil, err
		},
	}
}

func (p protocol) pipelined() protocol {
	p.depth, p.connections = batchSize, batchCallers
	return p
}

var (
	checkOverRedis = command(func(r request) []string {
		words := append(make([]string, 0, 11), "WEIR.CHECK", "bench", "1")
		for name, value := range r.attributes {
			words = append(words, name, value)
		}
		return words
	}, func(first int) bool { return first == 0 })
	increment = command(func(r request) []string { return []string{"INCR", "n" + r.address} }, func(n int) bool { return n <= 100 })
)

// script calls the script that has a digest, with a limit of 100 per minute.
func script(digest string) protocol {
	return command(
		func(r request) []string { return []string{"EVALSHA", digest, "1", r.address, "600000", "100"} },
		func(first int) bool { return first == 1 })
}
