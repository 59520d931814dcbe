package request

import (
	"encoding/binary"
	"fmt"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// sameNames reports whether two lists name the same attributes in the same order.
func sameNames(a, b []policy.Attribute) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if a[i].Key != b[i].Key {
			return false
		}
	}
	return true
}

// checkNames reports what is wrong with the names of attributes, and the place of
// client_ip.
func checkNames(attributes []policy.Attribute) (ip int, bad *Problem) {
	if len(attributes) > bounds.MaxAttributes { // front ends stop reading at one too many
		return 0, &Problem{Field: "attributes", Message: fmt.Sprintf(
			"there are more than %d attributes: send only those that policies name", bounds.MaxAttributes)}
	}
	ip = -1
	for i := range attributes {
		name := attributes[i].Key
		if err := checkName("", name, "the attribute"); err != nil {
			err.Field = fmt.Sprintf("attributes[%d].key", i)
			return 0, err
		}
		if name == document.ClientIP {
			ip = i
		}
		for j := range i {
			if attributes[j].Key == name {
				return 0, &Problem{Field: fmt.Sprintf("attributes[%d].key", i), Message: fmt.Sprintf("%q is there already, as attributes[%d]: send each attribute once", name, j)}
			}
		}
	}
	return ip, nil
}

// checkName reports what is wrong with a name that stands in field.
func checkName(field, name, what string) *Problem {
	if name == "" {
		return &Problem{Field: field, Message: "is empty: name " + what + " in " + bounds.NameRule}
	}
	if len(name) > bounds.MaxName {
		return &Problem{Field: field, Message: fmt.Sprintf("has %d characters: a name is %s", len(name), bounds.NameRule)}
	}
	if !bounds.IsName(name) {
		return &Problem{Field: field, Message: fmt.Sprintf("%q is not a name: use %s", name, bounds.NameRule)}
	}
	return nil
}

// badValue says what is wrong with the value of attribute i.
func badValue(i int, a policy.Attribute) *Problem {
	e := &Problem{Field: fmt.Sprintf("attributes[%d].value", i)}
	switch {
	case a.Value == "":
		e.Message = fmt.Sprintf("%s is empty: give 1 to %d bytes, or leave the attribute out", a.Key, bounds.MaxValue)
	case len(a.Value) > bounds.MaxValue:
		e.Message = fmt.Sprintf("%s has %d bytes: give at most %d, or a hash of the value", a.Key, len(a.Value), bounds.MaxValue)
	default:
		e.Message = a.Key + " is not valid UTF-8: encode it, as base64 or hex"
	}
	return e
}

// ascii reports whether s is all ASCII, as most values are: cheaper for short ones than
// the question whether it is UTF-8.
func ascii(s string) bool {
	if len(s) < 8 {
		var all byte
		for i := range len(s) {
			all |= s[i]
		}
		return all < 0x80
	}
	all := word(s[len(s)-8:]) // may overlap the words before it
	for ; len(s) > 8; s = s[8:] {
		all |= word(s)
	}
	return all&0x8080808080808080 == 0
}

// word returns the first 8 bytes of s.
func word(s string) uint64 { return binary.LittleEndian.Uint64([]byte(s[:8])) }
