package httpsource

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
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
func member(text []byte, name string) (inner json.RawMessage, ok bool) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	opening, _ := decoder.Token() // the text is valid
	index, err := strconv.ParseUint(name, 10, 32)
	isObject := opening == json.Delim('{')
	if isList := opening == json.Delim('[') && err == nil; !isObject && !isList {
		return nil, false
	}
	for i := uint64(0); decoder.More(); i++ {
		key, wanted := name, i == index
		if isObject {
			token, _ := decoder.Token()
			key, _ = token.(string)
			wanted = resembles(key, name)
		}
		var value json.RawMessage
		if decoder.Decode(&value) != nil || (wanted && (inner != nil || key != name)) {
			return nil, false
		}
		if wanted {
			inner = value
		}
	}
	return inner, true
}
