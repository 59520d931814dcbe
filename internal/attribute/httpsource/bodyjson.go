package httpsource

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/attribute/jsonwalk"
)

var (
	// wholeNumber matches the one spelling of an integer. 7.0 and 70e-1 would each be a key of their own.
	wholeNumber    = regexp.MustCompile(`^(0|-?[1-9][0-9]*)$`)
	pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")
)

func checkJSON(body []byte) *BodyError {
	if !utf8.Valid(body) || !json.Valid(body) {
		return badBody("the body is not one JSON value in UTF-8")
	}
	return nil
}

// jsonValue returns the value to which the segments of a pointer lead in valid JSON. ok is false if servers
// disagree on it.
func jsonValue(text []byte, segments []string) (value string, found, ok bool) {
	text = bytes.TrimSpace(text)
	switch {
	case len(text) == 0 || string(text) == "null":
		return "", false, true
	case len(segments) == 0 && text[0] == '"':
		err := json.Unmarshal(text, &value)
		return value, true, err == nil
	case len(segments) == 0:
		return string(text), true, wholeNumber.Match(text)
	}
	inner, ok := member(text, pointerEscapes.Replace(segments[0]))
	if !ok {
		return "", false, false
	}
	return jsonValue(inner, segments[1:])
}

// member returns the member of an object, or the item of an array, or nil if there is none. ok is false if the
// name is repeated or spelled otherwise, or if the text has another type.
func member(text []byte, name string) (inner []byte, ok bool) {
	index, err := strconv.ParseUint(name, 10, 32)
	isObject := text[0] == '{'
	if isList := text[0] == '[' && err == nil; !isObject && !isList {
		return nil, false
	}
	var i uint64
	for quoted, value := range jsonwalk.Parts(text) {
		key, wanted := name, i == index
		if isObject {
			key = jsonwalk.Unquote(quoted)
			wanted = resembles(key, name)
		}
		if wanted && (inner != nil || key != name) {
			return nil, false
		}
		if wanted {
			inner = value
		}
		i++
	}
	return inner, true
}
