package strictyaml

import (
	"regexp"
	"strconv"
	"strings"
)

// A Kind is the type of a value.
type Kind uint8

// The kinds of values.
const (
	Null Kind = iota
	String
	Integer
	Float
	Bool
	List
	Mapping
)

// A Node is a value of a YAML text, with its aliases and merge keys written out.
type Node struct {
	Kind   Kind
	Quoted bool // the scalar is in quotes or is block text

	// Line and Column are the place in the file, from 1. A value that an alias repeats is at the alias.
	Line, Column int
	// From is the line on which a value that an alias repeats is written. It is 0 for any other value.
	From int

	Text    string  // of a scalar; a number keeps its spelling
	Items   []*Node // of a list
	Entries []Entry // of a mapping, in the order of the file
}

// An Entry is one name and value of a mapping. The name is a scalar.
type Entry struct{ Key, Value *Node }

// Is reports whether n is of a kind. A nil node is Null.
func (n *Node) Is(kind Kind) bool {
	if n == nil {
		return kind == Null
	}
	return n.Kind == kind
}

// IsScalar reports whether n is a string, a number or a truth value.
func (n *Node) IsScalar() bool { return !n.Is(Null) && !n.Is(List) && !n.Is(Mapping) }

// IsTrue reports whether n is the truth value true.
func (n *Node) IsTrue() bool { return n.Is(Bool) && strings.EqualFold(n.Text, "true") }

// clone returns a copy that shares no node with n. It calls visit for each new node, with the number of lists and
// mappings around it.
func (n *Node) clone(depth int, visit func(n *Node, depth int)) *Node {
	c := *n
	visit(&c, depth)
	c.Items, c.Entries = make([]*Node, len(n.Items)), make([]Entry, len(n.Entries))
	for i, item := range n.Items {
		c.Items[i] = item.clone(depth+1, visit)
	}
	for i, e := range n.Entries {
		c.Entries[i] = Entry{e.Key.clone(depth+1, visit), e.Value.clone(depth+1, visit)}
	}
	return &c
}

// Spellings of numbers, without their underscores.
var (
	decimal   = regexp.MustCompile(`^[-+]?(0|[1-9][0-9]*)$`)
	fraction  = regexp.MustCompile(`^[-+]?([0-9]+\.[0-9]*|\.[0-9]+)([eE][-+]?[0-9]+)?$`)
	otherBase = regexp.MustCompile(`^[-+]?0(o?[0-7]+|x[0-9a-fA-F]+|b[01]+)$`)
)

// plainKind returns the kind of a scalar without quotes, and whether it is a whole number in another base than 10.
// The library's tags are not used, because stored documents have strings such as 1e3, 089 and 2027-01-31.
func plainKind(text string) (kind Kind, inOtherBase bool) {
	switch text {
	case "", "~", "null", "Null", "NULL":
		return Null, false
	case "true", "True", "TRUE", "false", "False", "FALSE":
		return Bool, false
	case ".inf", ".Inf", ".INF", "-.inf", "-.Inf", "-.INF", ".nan", ".NaN", ".NAN":
		return Float, false
	}
	if !oneOf(text[0], "0123456789+-.") {
		return String, false
	}
	switch number := strings.ReplaceAll(text, "_", ""); {
	case decimal.MatchString(number) && fits64(number):
		return Integer, false
	case otherBase.MatchString(number) && fits64(number):
		return Integer, true
	case fraction.MatchString(number):
		if _, err := strconv.ParseFloat(number, 64); err == nil {
			return Float, false
		}
	}
	return String, false
}

func fits64(number string) bool {
	_, signed := strconv.ParseInt(number, 0, 64)
	_, unsigned := strconv.ParseUint(strings.TrimPrefix(number, "+"), 0, 64)
	return signed == nil || unsigned == nil
}

func oneOf(c byte, set string) bool { return strings.IndexByte(set, c) >= 0 }
