// Package strictjson reads JSON that people and their scripts send. It refuses unknown and repeated
// fields, finds the objects of a file, and words its errors without the names of Go types.
//
// All functions are pure and safe for concurrent use.
package strictjson

import (
	"bytes"
	"encoding/base64"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/file/filetext"
)

// maxItems bounds the items of a list. An item of three bytes can take a hundred once it is decoded.
const maxItems = 250_000

// options keep the spellings that encoding/json accepts, which stored records and scripts may have: names in any
// letter case, invalid UTF-8, lone surrogates, and its forms of times and bytes.
var options = json.JoinOptions(jsonv1.DefaultOptionsV1(), jsonv1.ReportErrorsWithLegacySemantics(false),
	jsontext.AllowDuplicateNames(false), json.RejectUnknownMembers(true))

// Decode reads one JSON value into v, in any encoding that [filetext.Decode] reads. It counts the items first.
func Decode(text []byte, v any) error {
	text = filetext.Decode(text)
	if err := check(jsontext.NewDecoder(bytes.NewBuffer(text), options), true); err != nil {
		return explained(text, err)
	}
	return Unmarshal(text, v, jsontext.AllowDuplicateNames(true)) // check has refused them
}

// Unmarshal reads one JSON value into v in a single pass. It does not bound the items.
func Unmarshal(text []byte, v any, more json.Options) error {
	if err := json.Unmarshal(text, v, options, more); err != nil {
		return explained(text, err)
	}
	return nil
}

// explained words an error of reading text for its author.
func explained(text []byte, err error) error {
	if len(bytes.TrimSpace(text)) == 0 {
		return errors.New("it is empty: write a JSON object")
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("it ends in the middle of an object: copy it whole")
	}
	if e, ok := errors.AsType[*json.SemanticError](err); ok {
		_, notBase64 := errors.AsType[base64.CorruptInputError](err)
		switch {
		case errors.Is(err, json.ErrUnknownName):
			return errorAt(e.JSONPointer.Parent(), "unknown field %.64q: correct its name, or remove it", e.JSONPointer.LastToken())
		case e.Err == nil || notBase64 || errors.Is(err, strconv.ErrSyntax) || errors.Is(err, strconv.ErrRange):
			found := strings.TrimSpace(kindNames[e.JSONKind] + " " + string(e.JSONValue))
			return errorAt(e.JSONPointer, "a JSON %.40s does not belong here: write %s", found, wanted(e.GoType))
		}
		return errorAt(e.JSONPointer, "%w", e.Err)
	}
	e, ok := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case !ok:
		return err
	case errors.Is(err, jsontext.ErrDuplicateName):
		return errorAt(e.JSONPointer.Parent(), "%.64q is given twice: keep one", e.JSONPointer.LastToken())
	case jsontext.Value(text[:e.ByteOffset]).IsValid(options):
		return errors.New("there is more behind the object: write one JSON object")
	case trailingComma.Match(text[e.ByteOffset:]):
		return errorAt(e.JSONPointer, "not valid JSON: a comma has no value behind it: remove it")
	}
	return errorAt(e.JSONPointer, "not valid JSON: %w", e.Err)
}

var trailingComma = regexp.MustCompile(`^,\s*[}\]]`)

// errorAt returns an error that begins with the path of a value, such as grants.gift.amount.
func errorAt(at jsontext.Pointer, format string, args ...any) error {
	if at == "" {
		return fmt.Errorf(format, args...)
	}
	path := strconv.Quote(strings.Join(slices.Collect(at.Tokens()), ".")) // names may have control characters
	return fmt.Errorf("%.200s: %w", path[1:len(path)-1], fmt.Errorf(format, args...))
}

var kindNames = map[jsontext.Kind]string{'"': "string", '0': "number", 't': "bool", 'f': "bool", '[': "array", '{': "object"}

func wanted(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string in quotes"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return "a base64 string"
		}
		return "a list in brackets"
	case reflect.Map, reflect.Struct:
		if t == reflect.TypeFor[time.Time]() {
			return "a time in quotes"
		}
		return "an object in braces"
	case reflect.Float32, reflect.Float64:
		return "a number"
	}
	return "a whole number in the range of the field"
}

// check reads a value, and refuses too many items and a name given twice. If fields is set, names that differ
// in letter case are the same. That holds for the outermost object and the items of lists.
func check(d *jsontext.Decoder, fields bool) error {
	token, err := d.ReadToken()
	open := token.Kind()
	if open != '{' && open != '[' {
		return err
	}
	seen := map[string]bool{}
	for n := 0; d.PeekKind() != '}' && d.PeekKind() != ']'; n++ {
		if n == maxItems {
			return errorAt(d.StackPointer().Parent(), "a list or an object has more than %d items: send fewer at a time", maxItems)
		}
		if open == '{' {
			token, err := d.ReadToken()
			if err != nil {
				return err
			}
			if fields {
				name := strings.ToLower(strings.ToUpper(token.String()))
				if seen[name] {
					return errorAt(d.StackPointer().Parent(), "%.64q is given twice: keep one", name)
				}
				seen[name] = true
			}
		}
		if err := check(d, open == '['); err != nil {
			return err
		}
	}
	_, err = d.ReadToken()
	return err
}
