// Package jsonwalk finds the parts of a JSON text without copying them, so that a large body is in memory only once.
//
// Every text must have passed [json.Valid], and have no white space around it. The package is pure.
package jsonwalk

import (
	"bytes"
	"encoding/json"
	"iter"
)

// Parts yields the members of an object with their quoted names, or the items of an array with nil. Both are slices of
// text. It yields nothing for other values.
func Parts(text []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		if len(text) == 0 || (text[0] != '{' && text[0] != '[') {
			return
		}
		var name []byte
		start, depth := 1, 0
		for i := 1; i < len(text); i++ {
			switch c := text[i]; {
			case c == '"':
				i += stringLength(text[i:]) - 1
			case c == '{' || c == '[':
				depth++
			case depth > 0:
				if c == '}' || c == ']' {
					depth--
				}
			case c == ':':
				name, start = bytes.TrimSpace(text[start:i]), i+1
			case c == ',' || i == len(text)-1:
				value := bytes.TrimSpace(text[start:i])
				if len(value) == 0 || !yield(name, value) {
					return
				}
				start = i + 1
			}
		}
	}
}

// Strings yields all names and strings at any depth, in their order and with their quotes.
func Strings(text []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := text; ; {
			start := bytes.IndexByte(rest, '"')
			if start < 0 {
				return
			}
			end := start + stringLength(rest[start:])
			if !yield(rest[start:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}

// stringLength returns the length of the string with which text begins, including its quotes.
func stringLength(text []byte) int {
	for end := 1; ; end++ {
		end += bytes.IndexByte(text[end:], '"')
		backslashes := end - len(bytes.TrimRight(text[:end], `\`))
		if backslashes%2 == 0 {
			return end + 1
		}
	}
}

// Unquote decodes a string.
func Unquote(quoted []byte) string {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1])
	}
	var text string
	_ = json.Unmarshal(quoted, &text) // it is valid
	return text
}
