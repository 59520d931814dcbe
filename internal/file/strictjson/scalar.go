package strictjson

import (
	"bytes"
	"encoding/json/v2"
	"fmt"
	"strconv"
	"strings"
)

// Decimal returns a valid JSON number as a string that does not depend on how a serialiser wrote it: 42, 42.0 and 4.2e1
// all give 42. An integer keeps all its digits. It reports false if the number is out of the range of a float64.
func Decimal(number string) (string, bool) {
	if !strings.ContainsAny(number, ".eE") {
		return number, true
	}
	n, err := strconv.ParseFloat(number, 64)
	return strconv.FormatFloat(n, 'f', -1, 64), err == nil
}

// A Scalar is a JSON string, number or boolean as a string. Numbers are as [Decimal] gives them.
type Scalar string

// UnmarshalJSON refuses lists and objects.
func (s *Scalar) UnmarshalJSON(b []byte) error {
	text, ok := string(b), true
	switch b[0] {
	case '"':
		return json.Unmarshal(b, (*string)(s), options)
	case '{', '[':
		ok = false
	case 't', 'f', 'n':
	default:
		text, ok = Decimal(text)
	}
	if !ok {
		return fmt.Errorf("%.40s is not a string, a number or a boolean", b)
	}
	*s = Scalar(text)
	return nil
}

// Scalars are the members of a JSON object. A member that is null is nil.
type Scalars map[string]*Scalar

// UnmarshalJSON also accepts an empty list, which is how PHP writes an empty map.
func (s *Scalars) UnmarshalJSON(b []byte) error {
	if IsEmptyList(b) {
		return nil
	}
	return json.Unmarshal(b, (*map[string]*Scalar)(s), options)
}

// IsEmptyList reports whether a valid JSON value is a list without items.
func IsEmptyList(value []byte) bool {
	inner, isList := bytes.CutPrefix(value, []byte("["))
	return isList && string(bytes.TrimSpace(inner)) == "]"
}
