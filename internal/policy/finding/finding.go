// Package finding describes the parts of valid policies that have no effect, or less than they seem to have. Package policy
// finds them, and weir policy validate, the doctor and the proxy show them. The package is pure.
package finding

import "github.com/weir-io/weir/internal/policy/strictyaml"

// Message introduces a finding in the doctor's notes.
const Message = "a policy may not do what is meant"

// A Kind says who shows a finding. The doctor shows all.
type Kind uint8

// The kinds of findings.
const (
	// NoEffect is a note of validate, and a warning in the proxy's log.
	NoEffect Kind = iota
	// Glob is about a glob that may be meant as it is. It is a note of validate.
	Glob
	// Warning repeats a warning of the compilation that is about a route.
	Warning
	// Refused is an error in a change. A stored document that has it still loads.
	Refused
)

// A Finding is one such part of a document, and says how to fix it.
type Finding struct {
	strictyaml.Problem
	Kind Kind
}
