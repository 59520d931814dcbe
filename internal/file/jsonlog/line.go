package jsonlog

import (
	"strconv"
	"time"
	"unicode/utf16"
	"unicode/utf8"
)

// A Line is a JSON object that is being written. Unlike encoding/json, it allocates nothing once it has grown.
type Line struct{ b []byte }

// Begin starts a new line with its time, in nanoseconds since the Unix epoch.
func (w *Line) Begin(at int64) {
	w.b = append(w.b[:0], `{"time":"`...)
	w.b = append(time.Unix(0, at).UTC().AppendFormat(w.b, time.RFC3339Nano), '"')
}

// End returns the whole line, which is valid until the next Begin.
func (w *Line) End() []byte {
	w.b = append(w.b, '}', '\n')
	return w.b
}

// name appends the name of a field, and returns the line for its value.
func (w *Line) name(name string) []byte {
	return append(append(append(w.b, ',', '"'), name...), '"', ':')
}

// Text adds a field unless its value is empty.
func (w *Line) Text(name, value string) {
	if value != "" {
		w.b = appendQuoted(w.name(name), value)
	}
}

// Number adds a field of an integer.
func (w *Line) Number(name string, n int64) { w.b = strconv.AppendInt(w.name(name), n, 10) }

// Truth adds a field of true or false.
func (w *Line) Truth(name string, b bool) { w.b = strconv.AppendBool(w.name(name), b) }

// Fraction adds a field of a finite number.
func (w *Line) Fraction(name string, f float64) {
	w.b = strconv.AppendFloat(w.name(name), f, 'f', -1, 64)
}

// Texts adds a field of a list.
func (w *Line) Texts(name string, values []string) {
	w.b = append(w.name(name), '[')
	for i, value := range values {
		if i > 0 {
			w.b = append(w.b, ',')
		}
		w.b = appendQuoted(w.b, value)
	}
	w.b = append(w.b, ']')
}

// BeginObject adds a field of an object, which takes calls of Member until EndObject.
func (w *Line) BeginObject(name string) { w.b = append(w.name(name), '{') }

// Member adds a text to the object that is open. Its name may be any text too.
func (w *Line) Member(name, value []byte) {
	if w.b[len(w.b)-1] != '{' {
		w.b = append(w.b, ',')
	}
	w.b = appendQuoted(append(appendQuoted(w.b, name), ':'), value)
}

// EndObject ends what BeginObject began.
func (w *Line) EndObject() { w.b = append(w.b, '}') }

// appendQuoted appends a JSON string. It also escapes the characters that a terminal may obey.
func appendQuoted[T string | []byte](b []byte, s T) []byte {
	b = append(b, '"')
	for i := 0; i < len(s); {
		r, size := rune(s[i]), 1
		if r >= utf8.RuneSelf {
			var room [utf8.UTFMax]byte
			r, size = utf8.DecodeRune(room[:copy(room[:], s[i:])])
		}
		i += size
		switch {
		case r == '"' || r == '\\':
			b = append(b, '\\', byte(r))
		case r >= ' ' && r <= '~':
			b = append(b, byte(r))
		case strconv.IsPrint(r):
			b = utf8.AppendRune(b, r)
		case r > 0xffff:
			high, low := utf16.EncodeRune(r)
			b = appendEscape(appendEscape(b, high), low)
		default:
			b = appendEscape(b, r)
		}
	}
	return append(b, '"')
}

func appendEscape(b []byte, r rune) []byte {
	const digits = "0123456789abcdef"
	return append(b, '\\', 'u', digits[r>>12&15], digits[r>>8&15], digits[r>>4&15], digits[r&15])
}
