package when

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// bool returns a Go function that is true if an expression is; nil for a form that it
// does not know. None of these forms can fail, so that && and || need not absorb errors.
func (c *Condition) bool(e ast.Expr) func(Input) bool {
	if e.Kind() == ast.LiteralKind {
		if b, ok := e.AsLiteral().(types.Bool); ok {
			return func(Input) bool { return bool(b) }
		}
		return nil
	}
	if e.Kind() != ast.CallKind {
		return nil
	}
	call := e.AsCall()
	args := call.Args()
	if call.IsMemberFunction() {
		return c.member(call.FunctionName(), call.Target(), args)
	}
	switch call.FunctionName() {
	case operators.LogicalAnd, operators.LogicalOr:
		return c.joined(call.FunctionName() == operators.LogicalAnd, args)
	case operators.LogicalNot:
		if x := c.bool(args[0]); x != nil {
			return func(in Input) bool { return !x(in) }
		}
	case operators.In:
		return c.contained(args[0], args[1])
	case inList:
		if list, text := c.text(args[0]), c.text(args[1]); list != nil && text != nil {
			return func(in Input) bool { return in.InList(list(in), text(in)) }
		}
	default:
		if meets := comparison(call.FunctionName()); meets != nil {
			return c.compared(args[0], args[1], meets)
		}
	}
	return nil
}

func (c *Condition) joined(and bool, args []ast.Expr) func(Input) bool {
	parts := make([]func(Input) bool, len(args))
	for i, a := range args {
		if parts[i] = c.bool(a); parts[i] == nil {
			return nil
		}
	}
	return func(in Input) bool {
		for _, part := range parts {
			if part(in) != and {
				return !and
			}
		}
		return and
	}
}

// contained is "x in [constants]" and "name in attr".
func (c *Condition) contained(x, of ast.Expr) func(Input) bool {
	text := c.text(x)
	if text == nil {
		return nil
	}
	if isAttributes(of) {
		if name, ok := literal(x); ok {
			i := slices.Index(c.names, name)
			if i < 0 {
				i = len(c.names)
				c.names = append(c.names, name)
			}
			return func(in Input) bool { return in.Attribute(i) != "" }
		}
		return func(in Input) bool { return in.Lookup(text(in)) != "" }
	}
	if of.Kind() != ast.ListKind {
		return nil
	}
	var values []string
	for _, e := range of.AsList().Elements() {
		v, ok := literal(e)
		if !ok {
			return nil
		}
		values = append(values, v)
	}
	if len(values) <= 8 {
		return func(in Input) bool { return slices.Contains(values, text(in)) }
	}
	set := make(map[string]struct{}, len(values))
	for _, v := range values {
		set[v] = struct{}{}
	}
	return func(in Input) bool { _, ok := set[text(in)]; return ok }
}

// member is "x.startsWith(y)" and its like.
func (c *Condition) member(name string, target ast.Expr, args []ast.Expr) func(Input) bool {
	if len(args) != 1 {
		return nil
	}
	x, y := c.text(target), c.text(args[0])
	if x == nil || y == nil {
		return nil
	}
	switch name {
	case "startsWith":
		return func(in Input) bool { return strings.HasPrefix(x(in), y(in)) }
	case "endsWith":
		return func(in Input) bool { return strings.HasSuffix(x(in), y(in)) }
	case "contains":
		return func(in Input) bool { return strings.Contains(x(in), y(in)) }
	case "matches":
		pattern, _ := literal(args[0])
		if re, err := regexp.Compile(pattern); err == nil {
			return func(in Input) bool { return re.MatchString(x(in)) }
		}
	}
	return nil
}

// comparison returns what a comparison wants of the order of its operands.
func comparison(operator string) func(order int) bool {
	switch operator {
	case operators.Equals:
		return func(order int) bool { return order == 0 }
	case operators.NotEquals:
		return func(order int) bool { return order != 0 }
	case operators.Less:
		return func(order int) bool { return order < 0 }
	case operators.LessEquals:
		return func(order int) bool { return order <= 0 }
	case operators.Greater:
		return func(order int) bool { return order > 0 }
	case operators.GreaterEquals:
		return func(order int) bool { return order >= 0 }
	}
	return nil
}

func (c *Condition) compared(a, b ast.Expr, meets func(order int) bool) func(Input) bool {
	if x, y := c.text(a), c.text(b); x != nil && y != nil {
		return func(in Input) bool { return meets(strings.Compare(x(in), y(in))) }
	}
	if x, y := c.number(a), c.number(b); x != nil && y != nil {
		return func(in Input) bool { return meets(cmp.Compare(x(in), y(in))) }
	}
	return nil
}

// text returns a Go function for an expression that is a text: a constant or an attribute.
func (c *Condition) text(e ast.Expr) func(Input) string {
	if s, ok := literal(e); ok {
		return func(Input) string { return s }
	}
	name, named := "", false
	switch e.Kind() {
	case ast.SelectKind:
		if s := e.AsSelect(); isAttributes(s.Operand()) && !s.IsTestOnly() {
			name, named = s.FieldName(), true
		}
	case ast.CallKind:
		call := e.AsCall()
		if call.FunctionName() != operators.Index || !isAttributes(call.Args()[0]) {
			return nil
		}
		if name, named = literal(call.Args()[1]); !named {
			if x := c.text(call.Args()[1]); x != nil {
				return func(in Input) string { return in.Lookup(x(in)) }
			}
		}
	}
	if !named {
		return nil
	}
	i := slices.Index(c.names, name)
	return func(in Input) string { return in.Attribute(i) }
}

// number returns a Go function for a whole number: a constant or the size of a text.
func (c *Condition) number(e ast.Expr) func(Input) int64 {
	if e.Kind() == ast.LiteralKind {
		if n, ok := e.AsLiteral().(types.Int); ok {
			return func(Input) int64 { return int64(n) }
		}
		return nil
	}
	if e.Kind() != ast.CallKind || e.AsCall().FunctionName() != "size" {
		return nil
	}
	of := e.AsCall().Target()
	if !e.AsCall().IsMemberFunction() {
		of = e.AsCall().Args()[0]
	}
	if x := c.text(of); x != nil {
		return func(in Input) int64 { return int64(utf8.RuneCountInString(x(in))) }
	}
	return nil
}
