// Package when compiles the conditions of policies: CEL expressions over the attributes of
// a request, as
//
//	attr["x-beta"] == "1" && !inList("bots", attr["user_agent"])
//
// [Compile] refuses what is malformed, of another type than bool, or too costly; a
// [Condition] is immutable and safe for concurrent use. The common forms (comparisons,
// in, startsWith, endsWith, contains, matches, size, inList and what joins them) are
// compiled to Go functions, which allocate nothing; CEL evaluates the rest.
//
// The package does no I/O, reads no clock and starts no goroutine. Its only state is the
// CEL environment, which is built once and never changes.
package when

import (
	"errors"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/cost"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"

	"github.com/weir-io/weir/internal/base/bounds"
)

// Bounds of an expression.
const (
	maxBytes     = 4096
	maxDepth     = 32
	maxTypeDepth = 4      // lists, maps and types in each other; see CompileShallow
	maxCost      = 20_000 // as CEL estimates it, for values of [bounds.MaxValue] bytes
)

const (
	attributes = "attr"   // the variable that holds the request's attributes
	inList     = "inList" // the function that looks a text up in a list
)

// An Input is the request that a condition is asked about.
type Input interface {
	// Attribute returns the value of the i-th of [Condition.Names], "" if it is absent.
	Attribute(i int) string
	// Lookup returns the value of any attribute, "" if it is absent.
	Lookup(name string) string
	// InList reports whether text is in a list.
	InList(list, text string) bool
}

// A Condition is a compiled expression.
type Condition struct {
	source string
	names  []string // attributes that it reads by a constant name
	lists  []string // lists that it names
	size   int      // see Size
	form   func(Input) bool
	cel    cel.Program // nil if form is set

	comparisons []Comparison
	presence    []string // see TestsPresence
	never       bool     // whether its literals make it false
}

// String returns the expression as it was written.
func (c *Condition) String() string { return c.source }

// Names returns the attributes that the condition reads by a constant name.
func (c *Condition) Names() []string { return c.names }

// Lists returns the lists that the condition names.
func (c *Condition) Lists() []string { return c.lists }

// Comparisons returns where the condition compares attributes with constant texts.
func (c *Condition) Comparisons() []Comparison { return c.comparisons }

// Size returns about how many bytes of memory the condition takes.
func (c *Condition) Size() int { return c.size }

// sizeOf estimates the memory of an expression. A short pattern with repetitions can take megabytes.
func sizeOf(text string, root *ast.AST) int {
	const (
		programBytes, textBytes = 1000, 40 // of any expression, and for each byte of its text
		stepBytes, runeBytes    = 40, 8    // of a pattern's instruction, and for each bound of its class
	)
	size := programBytes + textBytes*len(text)
	for _, call := range ast.MatchDescendants(ast.NavigateAST(root), ast.FunctionMatcher("matches")) {
		args := call.AsCall().Args()
		pattern, _ := args[len(args)-1].AsLiteral().(types.String)
		parsed, err := syntax.Parse(string(pattern), syntax.Perl)
		if err != nil {
			continue // Compile reports it
		}
		if program, err := syntax.Compile(parsed.Simplify()); err == nil {
			for i := range program.Inst {
				size += stepBytes + runeBytes*len(program.Inst[i].Rune)
			}
		}
	}
	return size
}

// Holds reports whether a request meets the condition. An error means that the expression
// could not be evaluated, as by a division by zero.
func (c *Condition) Holds(in Input) (bool, error) {
	if c.form != nil {
		return c.form(in), nil
	}
	return evaluate(c.cel, in)
}

// An Error is what is wrong with an expression.
type Error struct {
	Line, Column int // within the expression, from 1; 0 = the expression as a whole
	Message      string
}

func (e *Error) Error() string { return e.Message }

// environment returns the variables and functions of all conditions.
var environment = sync.OnceValues(func() (*cel.Env, error) {
	return cel.NewEnv(
		cel.ClearMacros(),
		cel.Variable(attributes, cel.MapType(cel.StringType, cel.StringType)),
		cel.Function(inList, cel.Overload("in_list_string_string", []*cel.Type{cel.StringType, cel.StringType}, cel.BoolType, cel.LateFunctionBinding())),
		cel.ParserRecursionLimit(maxDepth),
		cel.ParserExpressionSizeLimit(maxBytes),
	)
})

// Compile compiles an expression. The error is of type *[Error] if the expression is to
// blame.
func Compile(text string) (*Condition, error) { return compile(text, false) }

// ErrNested is returned by [CompileShallow].
var ErrNested = fmt.Errorf("lists, maps or types are nested more than %d deep: "+
	"compare attributes with strings, or with lists of strings", maxTypeDepth)

// CompileShallow is [Compile] with a bound on the work of checking types, which grows with the cube of their
// depth. It returns [ErrNested] before that work is done.
func CompileShallow(text string) (*Condition, error) { return compile(text, true) }

// typeDepth returns how deep lists, maps and calls of type are nested in an expression.
func typeDepth(e ast.NavigableExpr) (depth int) {
	for _, child := range e.Children() {
		depth = max(depth, typeDepth(child))
	}
	if k := e.Kind(); k == ast.ListKind || k == ast.MapKind || k == ast.CallKind && e.AsCall().FunctionName() == "type" {
		depth++
	}
	return depth
}

func compile(text string, shallow bool) (c *Condition, err error) {
	if len(text) > maxBytes {
		return nil, &Error{Message: fmt.Sprintf("the expression has %d bytes: at most %d are allowed", len(text), maxBytes)}
	}
	if !utf8.ValidString(text) {
		return nil, &Error{Message: "the expression is not UTF-8"}
	}
	env, err := environment()
	if err != nil {
		return nil, fmt.Errorf("build the CEL environment: %w", err)
	}
	// CEL has no net of its own under the compiler, and the text is anybody's.
	defer func() {
		if e := recover(); e != nil {
			c, err = nil, &Error{Message: fmt.Sprintf("the expression could not be compiled (%v): write it more plainly", e)}
		}
	}()
	parsed, issues := env.Parse(text)
	if err := refused(text, issues); err != nil {
		return nil, err
	}
	if shallow && typeDepth(ast.NavigateAST(parsed.NativeRep())) > maxTypeDepth {
		return nil, ErrNested
	}
	checked, issues := env.Check(parsed)
	if err := refused(text, issues); err != nil {
		return nil, err
	}
	if checked.OutputType() != cel.BoolType {
		return nil, &Error{Line: 1, Column: 1, Message: fmt.Sprintf("the expression is of type %s: compare it with something, so that it is true or false", checked.OutputType())}
	}
	if estimate, err := env.EstimateCost(checked, estimator{}); err != nil || estimate.Max > maxCost {
		return nil, &Error{Message: fmt.Sprintf("the expression may cost %d steps a request, %d are allowed: compare values with constants, and use constant patterns in matches", estimate.Max, maxCost)}
	}
	root := checked.NativeRep()
	c = &Condition{source: text, size: sizeOf(text, root), comparisons: comparisons(root), never: always(root.Expr(), false)}
	if err := c.examine(root, root.Expr()); err != nil {
		return nil, err
	}
	c.presence = presenceTests(root, c.comparisons)
	// A pattern that is not a regular expression is found by Program only.
	program, err := env.Program(checked, cel.EvalOptions(cel.OptOptimize))
	if err != nil {
		return nil, &Error{Message: err.Error()}
	}
	if c.form = c.bool(root.Expr()); c.form == nil {
		c.cel = program
	}
	return c, nil
}

// refused returns the first of CEL's complaints, nil if there are none.
func refused(text string, issues *cel.Issues) error {
	if issues.Err() == nil {
		return nil
	}
	if all := issues.Errors(); len(all) > 0 {
		message := all[0].Message
		if instead := remedy(text, message); instead != "" {
			message = strings.TrimSuffix(message, " (in container '')") + ": " + instead
		}
		return &Error{Line: all[0].Location.Line(), Column: all[0].Location.Column() + 1, Message: message}
	}
	return &Error{Message: issues.Err().Error()}
}

// An estimator tells CEL how long the values of a request may be.
type estimator struct{}

func (estimator) EstimateSize(node cost.AstNode) *cost.SizeEstimate {
	if path := node.Path(); len(path) > 0 && path[0] == attributes {
		size := cost.SizeEstimate{Min: 0, Max: bounds.MaxAttributes}
		if len(path) > 1 {
			size.Max = bounds.MaxValue
		}
		return &size
	}
	return nil
}

func (estimator) EstimateCallCost(function, _ string, _ *cost.AstNode, _ []cost.AstNode) *cost.CallEstimate {
	if function == inList {
		return cost.NewCallEstimate(cost.FixedCostEstimate(bounds.MaxValue/10), nil)
	}
	return nil
}

// examine walks an expression, collects the attributes and lists that it names, and
// refuses uses of attr as a whole and of patterns that are not constant.
func (c *Condition) examine(root *ast.AST, e ast.Expr) error {
	at := func(e ast.Expr, format string, args ...any) error {
		location := root.SourceInfo().GetStartLocation(e.ID())
		return &Error{Line: max(location.Line(), 0), Column: max(location.Column()+1, 0), Message: fmt.Sprintf(format, args...)}
	}
	var operands []ast.Expr
	switch e.Kind() {
	case ast.IdentKind:
		if e.AsIdent() == attributes {
			return at(e, `attr is read by name: write attr["name"], or "name" in attr`)
		}
	case ast.SelectKind:
		if !isAttributes(e.AsSelect().Operand()) {
			operands = append(operands, e.AsSelect().Operand())
		} else {
			c.names = added(c.names, e.AsSelect().FieldName())
		}
	case ast.CallKind:
		call := e.AsCall()
		operands = call.Args()
		if call.IsMemberFunction() {
			operands = append([]ast.Expr{call.Target()}, operands...)
		}
		switch name := call.FunctionName(); {
		case name == operators.Index && isAttributes(operands[0]):
			if s, ok := literal(operands[1]); ok {
				c.names = added(c.names, s)
			}
			operands = operands[1:]
		case name == operators.In && isAttributes(operands[1]):
			operands = operands[:1]
		case name == inList:
			s, ok := literal(operands[0])
			if !ok {
				return at(operands[0], "the list's name in inList must be a constant")
			}
			c.lists = added(c.lists, s)
		case name == "matches":
			if _, ok := literal(operands[len(operands)-1]); !ok {
				return at(e, "the pattern of matches must be a constant")
			}
		}
	case ast.ListKind:
		operands = e.AsList().Elements()
	case ast.MapKind:
		for _, entry := range e.AsMap().Entries() {
			operands = append(operands, entry.AsMapEntry().Key(), entry.AsMapEntry().Value())
		}
	case ast.StructKind:
		return at(e, "messages are not supported: compare strings")
	}
	for _, o := range operands {
		if err := c.examine(root, o); err != nil {
			return err
		}
	}
	return nil
}

func isAttributes(e ast.Expr) bool {
	return e.Kind() == ast.IdentKind && e.AsIdent() == attributes
}

// literal returns the text that a constant expression is.
func literal(e ast.Expr) (string, bool) {
	if e.Kind() != ast.LiteralKind {
		return "", false
	}
	s, ok := e.AsLiteral().(types.String)
	return string(s), ok
}

func added(names []string, name string) []string {
	if slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}

// errType is returned for an expression that CEL evaluates to something else than a truth
// value, which Compile has ruled out.
var errType = errors.New("the expression is neither true nor false")
