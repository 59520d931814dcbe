// Package errtest lets a test say which error it expects, if the error has no value for errors.Is.
package errtest

import (
	"slices"
	"strings"
)

// Contains reports whether err is an error whose message has one of some strings.
func Contains(err error, anyOf ...string) bool {
	return err != nil && slices.ContainsFunc(anyOf, func(part string) bool { return strings.Contains(err.Error(), part) })
}

// ContainsIf is [Contains] if an error is wanted. Otherwise it reports whether err is nil.
func ContainsIf(wanted bool, err error, anyOf ...string) bool {
	if !wanted {
		return err == nil
	}
	return Contains(err, anyOf...)
}
