package policy

import (
	"time"

	"github.com/weir-io/weir/policy/document"
	"github.com/weir-io/weir/policy/pattern"
	"github.com/weir-io/weir/policy/strictyaml"
)

// Names of release 0215ba2.

type (
	// An Action is what a change does to a policy.
	//
	// Deprecated: Use [document.Action].
	Action = document.Action
	// A Condition is what match says of one attribute.
	//
	// Deprecated: Use [document.Condition].
	Condition = document.Condition
	// A Document is one parsed policy document.
	//
	// Deprecated: Use [document.Document].
	Document = document.Document
	// A Kind is a way to match an attribute.
	//
	// Deprecated: Use [pattern.Kind].
	Kind = pattern.Kind
	// A Limit is one limit of a policy as it was written.
	//
	// Deprecated: Use [document.Limit].
	Limit = document.Limit
	// A Mode says whether a policy's refusals count.
	//
	// Deprecated: Use [document.Mode].
	Mode = document.Mode
	// A PlanEntry is what happens to one policy.
	//
	// Deprecated: Use [document.PlanEntry].
	PlanEntry = document.PlanEntry
	// A Policy is one rule of a domain as it was written.
	//
	// Deprecated: Use [document.Policy].
	Policy = document.Policy
	// A Problem is one thing wrong in a document.
	//
	// Deprecated: Use [document.Problem].
	Problem = document.Problem
	// Problems is everything wrong in one or more documents, as an error.
	//
	// Deprecated: Use [document.Problems].
	Problems = document.Problems
	// A Rate is COUNT per PERIOD.
	//
	// Deprecated: Use [document.Rate].
	Rate = document.Rate
	// A Source is one text that holds documents.
	//
	// Deprecated: Use [document.Source].
	Source = document.Source
)

// The actions.
//
// Deprecated: Use [document.Add], [document.Change] and [document.Remove].
const (
	Add    = document.Add
	Change = document.Change
	Remove = document.Remove
)

// The modes.
//
// Deprecated: Use [document.Enforce], [document.Shadow] and [document.Off].
const (
	Enforce = document.Enforce
	Shadow  = document.Shadow
	Off     = document.Off
)

// The kinds of conditions.
//
// Deprecated: Use [pattern.Any], [pattern.Value], [pattern.List], [pattern.Wild] and [pattern.CIDR].
const (
	Any   = pattern.Any
	Value = pattern.Value
	List  = pattern.List
	Glob  = pattern.Wild
	CIDR  = pattern.CIDR
)

// DomainAttribute is the attribute that every request has: its domain.
//
// Deprecated: Use [document.DomainAttribute].
const DomainAttribute = document.DomainAttribute

// Global is the domain whose policies every other domain sees.
//
// Deprecated: Use [document.Global].
const Global = document.Global

// MaxDocument is the largest document in bytes.
//
// Deprecated: Use [document.MaxDocument].
const MaxDocument = document.MaxDocument

// ErrUnknown is wrapped by the error of [Snapshot.ByName] if a domain has no policy of that name.
//
// Deprecated: Look for the name in [Snapshot.Policies].
var ErrUnknown = errUnknown

// CanonicalIP brings an address to the one spelling that keys and conditions use.
//
// Deprecated: Use [pattern.CanonicalIP].
func CanonicalIP(s string) (string, error) { return pattern.CanonicalIP(s) }

// Diff returns what turns old into new; either may be nil for no policies.
//
// Deprecated: Use [document.Diff].
func Diff(old, new *document.Document) []document.PlanEntry { return document.Diff(old, new) }

// Load reads all documents of several texts.
//
// Deprecated: Use [document.Load].
func Load(sources []document.Source) ([]*document.Document, error) { return document.Load(sources) }

// Parse reads one document strictly.
//
// Deprecated: Use [document.Parse].
func Parse(file string, text []byte) (*document.Document, error) { return document.Parse(file, text) }

// ParseAll reads a text that may hold several documents.
//
// Deprecated: Use [document.ParseAll].
func ParseAll(file string, text []byte) ([]*document.Document, error) {
	return document.ParseAll(file, text)
}

// ParseDuration reads a number and a unit, repeated: "250ms", "1h30m", "7d".
//
// Deprecated: Use [document.ParseDuration].
func ParseDuration(s string) (time.Duration, error) { return document.ParseDuration(s) }

// ParseRate reads COUNT/PERIOD: "100/s", "1/10s", "10_000/day".
//
// Deprecated: Use [document.ReadRate].
func ParseRate(s string) (document.Rate, error) { return document.ReadRate(s) }

// Split cuts a text into its documents; lines[i] is the line with which the i-th begins.
//
// Deprecated: Use [strictyaml.Split].
func Split(text []byte) (pieces [][]byte, lines []int) { return strictyaml.Split(text) }
