// Checks are read by hand: with a jsontext.Decoder, reading takes 1.4 times as long, and a whole batch 8 % longer.

package httpapi

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
	"unsafe"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/errreason"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/limiter"
)

// A reader reads a check, and nothing else, from JSON.
//
// It is strict: a field that is misspelt or repeated is an error, since the check would be
// decided without it otherwise.
type reader struct {
	b []byte
	i int // next byte
}

// readerOf returns a reader that stands behind the byte order mark of a body, if it has one.
func readerOf(body []byte) reader {
	if strings.HasPrefix(view(body), filetext.Mark) {
		return reader{b: body, i: len(filetext.Mark)}
	}
	return reader{b: body}
}

func bad(field, format string, args ...any) *limiter.Error {
	return &limiter.Error{Code: limiter.InvalidArgument, Field: field, Message: fmt.Sprintf(format, args...)}
}

func unknownField(name, of string) *limiter.Error {
	return &limiter.Error{
		Code: limiter.InvalidArgument, Reason: errreason.UnknownField,
		Field: fmt.Sprintf("%.64s", name), Message: "is not a field of " + of,
	}
}

// fieldsOfCheck are the names of the fields of a check.
var fieldsOfCheck = [...]string{
	"domain", "attributes", "hits", "peek", "report", "refund", "reserve", "limit", "idempotency_key", "free", "reservation_id",
	"describe", "age", "requests",
	"max_wait", "quiet", "check_id", "check_age", "imported",
}

// readCheck reads a body into r, whose attributes are appended to r.Attributes[:0]. Strings
// without escapes are views of body.
func readCheck(body []byte, r *limiter.Request) *limiter.Error {
	if !utf8.Valid(body) {
		return bad("", "the body is not valid UTF-8: encode it as UTF-8")
	}
	in := readerOf(body)
	if err := readOne(&in, r); err != nil {
		return err
	}
	return in.end()
}

// end reports whether anything follows what was read.
func (r *reader) end() *limiter.Error {
	if c := r.next(); c != 0 || r.i < len(r.b) {
		return r.syntax("nothing more may follow the check")
	}
	return nil
}

// readOne reads one check from in.
func readOne(in *reader, r *limiter.Request) *limiter.Error {
	var seen [len(fieldsOfCheck)]bool
	var report, refund bool
	err := in.object("", func(name string) (err *limiter.Error) {
		field := slices.Index(fieldsOfCheck[:], name)
		if field < 0 {
			return unknownField(name, "a check: the fields are "+strings.Join(fieldsOfCheck[:], ", "))
		}
		if seen[field] {
			return bad(name, "is there twice: send each field once")
		}
		seen[field] = true
		if in.skipNull() {
			return nil
		}
		switch name {
		case "domain":
			r.Domain, err = in.string(name)
		case "attributes":
			r.Attributes, err = in.attributes(r.Attributes[:0])
		case "hits":
			r.Hits, err = in.hits()
		case "free":
			r.Free, err = in.bool(name)
		case "peek":
			r.Peek, err = in.bool(name)
		case "report":
			report, err = in.bool(name)
		case "refund":
			refund, err = in.bool(name)
		case "reserve":
			r.Reserve, err = in.bool(name)
		case "idempotency_key":
			r.IdempotencyKey, err = in.string(name)
		case "reservation_id":
			r.ReservationID, err = in.string(name)
		case "describe":
			r.Describe, err = in.bool(name)
		case "age":
			r.Age, err = in.number(name, false)
		case "check_id":
			r.CheckID, err = in.checkID()
		case "check_age":
			r.CheckAge, err = in.number(name, false)
		case "quiet":
			r.Quiet, err = in.bool(name)
		case "imported":
			r.Imported, err = in.bool(name)
		case "requests":
			r.Requests, err = in.requestCount()
		case "max_wait":
			var seconds float64
			seconds, err = in.number(name, false)
			r.SetMaxWait(seconds)
		case "limit":
			r.Inline, err = in.inline()
		}
		return err
	})
	if err != nil {
		return err
	}
	r.SetIntent(report, refund)
	return nil
}

// syntax returns the error of a body that is not JSON at the next byte.
func (r *reader) syntax(want string) *limiter.Error {
	return bad("", "the body is not a JSON check: at byte %d %s", r.i+1, want)
}

// next skips white space and returns the next byte without taking it, 0 at the end.
func (r *reader) next() byte {
	for ; r.i < len(r.b); r.i++ {
		switch c := r.b[r.i]; c {
		case ' ', '\t', '\r', '\n':
		default:
			return c
		}
	}
	return 0
}

// skip consumes the next byte if it is c.
func (r *reader) skip(c byte) bool {
	if r.next() != c || r.i == len(r.b) {
		return false
	}
	r.i++
	return true
}

// object reads an object; member is called with each name and reads the value.
func (r *reader) object(field string, member func(name string) *limiter.Error) *limiter.Error {
	if !r.skip('{') {
		if field == "" {
			return r.syntax(`an object must begin, like {"domain":"shop-api","attributes":{"client":"acme"}}`)
		}
		if r.skip('[') && r.skip(']') { // PHP writes an empty map like this
			return nil
		}
		return bad(field, "is not an object: write names and values in braces")
	}
	if r.skip('}') {
		return nil
	}
	for {
		if r.next() != '"' {
			return r.syntax("a name in double quotes must follow")
		}
		name, err := r.string(field)
		if err != nil {
			return err
		}
		if !r.skip(':') {
			return r.syntax("a colon must follow")
		}
		if err := member(name); err != nil {
			return err
		}
		if r.skip('}') {
			return nil
		}
		if !r.skip(',') {
			return r.syntax("a comma or the end of the object must follow")
		}
	}
}

// string reads a string.
func (r *reader) string(field string) (string, *limiter.Error) {
	if !r.skip('"') {
		return "", bad(field, "is not a string: put the value in double quotes")
	}
	for start := r.i; r.i < len(r.b); r.i++ {
		switch c := r.b[r.i]; {
		case c == '"':
			r.i++
			return view(r.b[start : r.i-1]), nil
		case c == '\\':
			return r.escaped(field, append([]byte(nil), r.b[start:r.i]...))
		case c < ' ':
			return "", r.syntax("there is a control character in a string: escape it")
		}
	}
	return "", r.syntax("a string does not end")
}

// escaped reads the rest of a string from its first escape on.
func (r *reader) escaped(field string, s []byte) (string, *limiter.Error) {
	for r.i < len(r.b) {
		c := r.b[r.i]
		r.i++
		switch {
		case c == '"':
			return view(s), nil
		case c < ' ':
			return "", r.syntax("there is a control character in a string: escape it")
		case c != '\\':
			s = append(s, c)
		default:
			ch, ok := r.escape()
			if !ok {
				return "", bad(field, "has an invalid escape before byte %d: write \\\" \\\\ \\/ \\b \\f \\n \\r \\t or \\u and four hex digits, surrogates in pairs", r.i+1)
			}
			s = utf8.AppendRune(s, ch)
		}
	}
	return "", r.syntax("a string does not end")
}

// escape reads what follows a backslash.
func (r *reader) escape() (rune, bool) {
	if r.i == len(r.b) {
		return 0, false
	}
	c := r.b[r.i]
	r.i++
	switch c {
	case '"', '\\', '/':
		return rune(c), true
	case 'b':
		return '\b', true
	case 'f':
		return '\f', true
	case 'n':
		return '\n', true
	case 'r':
		return '\r', true
	case 't':
		return '\t', true
	case 'u':
	default:
		return 0, false
	}
	first, ok := r.hex4()
	if !ok || !utf16.IsSurrogate(first) {
		return first, ok
	}
	if r.i+1 >= len(r.b) || r.b[r.i] != '\\' || r.b[r.i+1] != 'u' {
		return 0, false
	}
	r.i += 2
	second, ok := r.hex4()
	both := utf16.DecodeRune(first, second)
	return both, ok && both != utf8.RuneError
}

// hex4 reads four hex digits.
func (r *reader) hex4() (rune, bool) {
	if r.i+4 > len(r.b) {
		return 0, false
	}
	n, err := strconv.ParseUint(view(r.b[r.i:r.i+4]), 16, 16)
	r.i += 4
	return rune(n), err == nil
}

// requestCount reads the number of requests that a report stands for.
func (r *reader) requestCount() (uint32, *limiter.Error) {
	n, err := r.number("requests", true)
	if err == nil && n > math.MaxUint32 {
		return 0, bad("requests", "is more than 4294967295: report fewer at once")
	}
	return uint32(n), err
}

// number reads a number that is not negative, and at most 2^53 if it is to be whole.
func (r *reader) number(field string, whole bool) (float64, *limiter.Error) {
	digits := r.digits()
	n, err := strconv.ParseFloat(view(digits), 64)
	if err != nil || n < 0 || !json.Valid(digits) {
		return 0, bad(field, "is not a number from 0 on")
	}
	if whole && (n > 1<<53 || n != math.Trunc(n)) {
		return 0, bad(field, "%s is not a whole number up to %d", digits, int64(1<<53))
	}
	return n, nil
}

var fieldsOfLimit = [...]string{
	"limit.name", "limit.key", "limit.algorithm", "limit.count", "limit.period", "limit.burst", "limit.anchor",
}

// inline reads the limit that a request brings along.
func (r *reader) inline() (*limiter.Inline, *limiter.Error) {
	var in limiter.Inline
	var algorithm, anchor string
	var count, period, burst float64
	var seen [len(fieldsOfLimit)]bool
	err := r.object("limit", func(name string) (err *limiter.Error) {
		i := slices.IndexFunc(fieldsOfLimit[:], func(field string) bool { return field[len("limit."):] == name })
		if i < 0 {
			return unknownField("limit."+name, "a limit: the fields are name, key, algorithm, count, period, burst and anchor")
		}
		field := fieldsOfLimit[i]
		if seen[i] {
			return bad(field, "is there twice: send each field once")
		}
		seen[i] = true
		if r.skipNull() {
			return nil
		}
		switch name {
		case "name":
			in.Name, err = r.string(field)
		case "key":
			in.Key, err = r.string(field)
		case "algorithm":
			algorithm, err = r.string(field)
		case "count":
			count, err = r.number(field, true)
		case "period":
			period, err = r.number(field, false)
		case "burst":
			burst, err = r.number(field, true)
		case "anchor":
			anchor, err = r.string(field)
		}
		return err
	})
	if err == nil {
		in.Limit, err = limiter.InlineLimit(algorithmOf(algorithm), uint64(count), period, uint64(burst))
	}
	if err == nil {
		err = in.SetAnchor(anchor)
	}
	return &in, err
}

// algorithmOf returns the algorithm of a name, 0 for none.
func algorithmOf(name string) bucket.Algorithm {
	for a := bucket.TokenBucket; a <= bucket.Concurrency; a++ {
		if a.String() == name {
			return a
		}
	}
	return 0
}

// bool reads true or false.
func (r *reader) bool(field string) (bool, *limiter.Error) {
	r.next()
	for _, word := range [...]string{"true", "false"} {
		if rest := r.b[r.i:]; len(rest) >= len(word) && string(rest[:len(word)]) == word {
			r.i += len(word)
			return word == "true", nil
		}
	}
	return false, bad(field, "is neither true nor false")
}

// view returns a string of the bytes of b, which must not change while the string is used.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
