package strictjson

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"iter"

	"github.com/weir-io/weir/internal/file/filetext"
)

// An Object is one JSON object of a file.
type Object struct {
	Line int // on which it begins, from 1
	Text []byte
}

// Objects yields the objects of a file. They follow each other or are the items of an array, and
// each may take several lines. Lines that begin with # or // are comments. After an error it goes on
// with the next line.
func Objects(text []byte) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		rest, line, opened := filetext.Decode(text), 1, 0 // opened is the line of an array that is not closed
		for len(rest) > 0 {
			size := 1
			switch c := rest[0]; {
			case c == ' ' || c == '\t' || c == '\r' || c == '\n' || c == ',' && opened > 0:
			case c == '[' && opened == 0:
				opened = line
			case c == ']' && opened > 0:
				opened = 0
			case c == '#' || bytes.HasPrefix(rest, []byte("//")):
				size = lineLength(rest)
			default:
				var err error
				if size, err = objectLength(rest); !yield(Object{line, rest[:size]}, err) {
					return
				}
			}
			line += bytes.Count(rest[:size], []byte("\n"))
			rest = rest[size:]
		}
		if opened > 0 {
			yield(Object{Line: opened}, errors.New("no ] closes the array: copy the file whole"))
		}
	}
}

// objectLength returns the bytes of the object with which text begins, or those of the line and an error.
func objectLength(text []byte) (int, error) {
	if text[0] != '{' {
		size := lineLength(text)
		return size, fmt.Errorf(`%.32q is not a JSON object: write one record a line, as {"domain":"shop",…}`, text[:size])
	}
	raw, err := jsontext.NewDecoder(bytes.NewBuffer(text), options, jsontext.AllowDuplicateNames(true)).ReadValue()
	if err != nil {
		return lineLength(text), explained(text, err)
	}
	return len(raw), nil
}

func lineLength(text []byte) int {
	if end := bytes.IndexAny(text, "\r\n"); end >= 0 {
		return end
	}
	return len(text)
}
