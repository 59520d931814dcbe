// Package modelapi reads the requests and the reported usage of OpenAI's and Anthropic's APIs, and the requests of MCP.
//
// Requests come from clients, so one that servers could read in different ways is an error. The text of an error is meant
// for the client, and repeats nothing of the request. Responses are read piece by piece, in bounded memory.
//
// The package is pure. Its functions are safe for concurrent use, and a [Meter] is not.
package modelapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/attribute/jsonwalk"
)

// maxName bounds a name, a number or an id, in bytes of JSON.
const maxName = 2048

var errNotJSON = errors.New("the body is not one JSON value in UTF-8")

// fields has some members of an object by their names. The values are slices of the body.
type fields map[string][]byte

// readBody returns the named members of a request's body.
func readBody(body []byte, names ...string) (fields, error) {
	body = bytes.TrimLeft(body, " \t\r\n")
	isObject := bytes.HasPrefix(body, []byte("{")) // readObject checks its syntax
	if !utf8.Valid(body) || (!isObject && !json.Valid(body)) {
		return nil, errNotJSON
	}
	return readObject("the body", body, names...)
}

// readObject returns the named members of an object. what names the object in an error.
func readObject(what string, object []byte, names ...string) (fields, error) {
	if !bytes.HasPrefix(object, []byte("{")) {
		return nil, fmt.Errorf("%s must be one JSON object", what)
	}
	wanted := make(map[string]string, len(names))
	for _, name := range names {
		wanted[normalise(name)] = name
	}
	found := fields{}
	for quoted, value := range jsonwalk.Parts(object) {
		if value == nil {
			return nil, errNotJSON
		}
		if len(quoted) > maxName {
			return nil, fmt.Errorf("the names in %s may have %d bytes at most", what, maxName)
		}
		sent := jsonwalk.Unquote(quoted)
		name, ok := wanted[normalise(sent)]
		if !ok {
			continue
		}
		if sent != name || found[name] != nil {
			if name != "background" {
				return nil, fmt.Errorf("the JSON member %s must appear once, under exactly that name", name)
			}
			value = []byte("true") // it only keeps the estimate from being lowered, so it need not be refused
		}
		found[name] = value
	}
	return found, nil
}

// normalise removes what some servers ignore in a name: letter case, separators, and all after a zero byte.
func normalise(name string) string {
	name, _, _ = strings.Cut(name, "\x00")
	return strings.Map(func(r rune) rune {
		if r == '_' || r == '-' {
			return -1
		}
		return unicode.ToLower(unicode.ToUpper(r))
	}, name)
}

// has reports whether a member is there, and is not null.
func (f fields) has(name string) bool { return f[name] != nil && string(f[name]) != "null" }

// text returns a member that names something, or "" if there is none.
func (f fields) text(name string) (string, error) {
	if !f.has(name) {
		return "", nil
	}
	if f[name][0] != '"' || len(f[name]) > maxName {
		return "", fmt.Errorf("the JSON member %s must be a string of at most %d bytes", name, maxName)
	}
	text := jsonwalk.Unquote(f[name])
	if text != strings.TrimSpace(text) || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsGraphic(r) }) {
		return "", fmt.Errorf("the JSON member %s has a control character, or white space around it", name)
	}
	return text, nil
}

// flag returns a boolean member. It refuses other types, because only some servers take 1 or "yes" for true.
func (f fields) flag(name string) (bool, error) {
	isTrue := string(f[name]) == "true"
	if f.has(name) && !isTrue && string(f[name]) != "false" {
		return false, fmt.Errorf("the JSON member %s must be true or false", name)
	}
	return isTrue, nil
}

// number returns a numeric member, or 0 if there is none.
func (f fields) number(name string) (n float64, err error) {
	if !f.has(name) {
		return 0, nil
	}
	if len(f[name]) <= maxName {
		if err := json.Unmarshal(f[name], &n); err == nil {
			return n, nil
		}
	}
	return 0, fmt.Errorf("the JSON member %s must be a number", name)
}
