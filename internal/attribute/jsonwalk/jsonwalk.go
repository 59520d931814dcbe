// Package jsonwalk finds the parts of a JSON text without copying them, so that a large body is in memory only once.
//
// Like many services, it accepts repeated names and invalid Unicode. The package is pure.
package jsonwalk

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"iter"
)

func newDecoder(text []byte) *jsontext.Decoder {
	return jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}

// next returns the next value of d as a slice of its text, or nil if no valid value follows.
func next(d *jsontext.Decoder, text []byte) []byte {
	value, err := d.ReadValue()
	if err != nil {
		return nil
	}
	end := int(d.InputOffset())
	return text[end-len(value) : end]
}

// Parts yields the members of an object with their quoted names, or the items of an array with nil. Both are slices of
// text. If the object or array is malformed, or more follows it, the last value is nil. It yields nothing for other texts.
func Parts(text []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		d := newDecoder(text)
		open, _ := d.ReadToken() // the depth stays 0 after an error
		if d.StackDepth() == 0 {
			return
		}
		for isObject := open.Kind() == '{'; d.PeekKind() != '}' && d.PeekKind() != ']'; {
			var name []byte
			if isObject {
				name = next(d, text)
			}
			if value := next(d, text); !yield(name, value) || value == nil {
				return
			}
		}
		_, unclosed := d.ReadToken()
		if _, err := d.ReadToken(); unclosed != nil || !errors.Is(err, io.EOF) {
			yield(nil, nil)
		}
	}
}

// Strings yields all names and strings of a valid text at any depth, in their order and with their quotes.
func Strings(text []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for d := newDecoder(text); d.PeekKind() != jsontext.KindInvalid; {
			if d.PeekKind() != '"' {
				_, _ = d.ReadToken() // the text is valid
			} else if !yield(next(d, text)) {
				return
			}
		}
	}
}

// Unquote decodes a string. A lone surrogate becomes U+FFFD.
func Unquote(quoted []byte) string {
	text, _ := jsontext.AppendUnquote(nil, quoted) // the error only reports such a replacement
	return string(text)
}
