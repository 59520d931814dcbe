package when

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// A Relation is how a condition compares an attribute with a text.
type Relation uint8

// The relations.
const (
	Equality Relation = iota // ==, != and in
	Order                    // <, <=, > and >=
	Part                     // startsWith, endsWith and contains
)

// A Comparison is a place at which a condition compares an attribute with a constant text.
type Comparison struct {
	Attribute string
	Relation  Relation
	Text      string
	// AnyBefore and AnyBehind say where a Part lets the value have more than Text.
	AnyBefore, AnyBehind bool
}

// comparisons returns those of an expression.
func comparisons(root *ast.AST) (all []Comparison) {
	var function string // of the call that is visited
	note := func(x, y ast.Expr, r Relation) {
		name, named := attributeOf(x)
		if text, constant := literal(y); named && constant {
			all = append(all, Comparison{name, r, text, r == Part && function != "startsWith", r == Part && function != "endsWith"})
		}
	}
	ast.PreOrderVisit(root.Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		if e.Kind() != ast.CallKind {
			return
		}
		call := e.AsCall()
		function = call.FunctionName()
		switch args := call.Args(); function {
		case operators.Equals, operators.NotEquals:
			note(args[0], args[1], Equality)
			note(args[1], args[0], Equality)
		case operators.Less, operators.LessEquals, operators.Greater, operators.GreaterEquals:
			note(args[0], args[1], Order)
			note(args[1], args[0], Order)
		case operators.In:
			for _, element := range args[1].AsList().Elements() { // none if it is no list
				note(args[0], element, Equality)
			}
		case "startsWith", "endsWith", "contains":
			note(call.Target(), args[0], Part)
		}
	}))
	return all
}

// Never reports whether the condition is false by its constants alone.
func (c *Condition) Never() bool {
	if c.never || len(c.lists) > 0 || strings.Contains(c.source, attributes) {
		return c.never
	}
	holds, _ := c.Holds(nil) // it reads nothing of a request; one that fails does not hold
	return !holds
}

// always reports whether the literals true and false make an expression have a value for all requests.
func always(e ast.Expr, value bool) bool {
	if e.Kind() != ast.CallKind {
		return e.AsLiteral() == types.Bool(value)
	}
	switch call := e.AsCall(); call.FunctionName() {
	case operators.LogicalNot:
		return always(call.Args()[0], !value)
	case operators.LogicalAnd, operators.LogicalOr:
		x, y := always(call.Args()[0], value), always(call.Args()[1], value)
		if value == (call.FunctionName() == operators.LogicalOr) { // one side decides
			return x || y
		}
		return x && y
	}
	return false
}

// attributeOf returns the name of the attribute that an expression is.
func attributeOf(e ast.Expr) (name string, ok bool) {
	switch {
	case e.Kind() == ast.SelectKind && isAttributes(e.AsSelect().Operand()):
		return e.AsSelect().FieldName(), true
	case e.Kind() == ast.CallKind && e.AsCall().FunctionName() == operators.Index && isAttributes(e.AsCall().Args()[0]):
		return literal(e.AsCall().Args()[1])
	}
	return "", false
}

var (
	// dottedName finds an attribute whose name has a dash or a dot, written behind "attr.". It takes a
	// parenthesis along, which shows that the last part is a function.
	dottedName = regexp.MustCompile(`\battr\.(\w+(?:[-.]\w+)+)(\(?)`)
	undeclared = regexp.MustCompile(`^undeclared reference to '([^']*)'`)
	macro      = regexp.MustCompile(`\.(exists|exists_one|all|map|filter)\(`)
)

// remedy returns what to write instead of an expression that CEL refuses with a message, "" if it is not known.
func remedy(text, message string) string {
	var unknown string
	if m := undeclared.FindStringSubmatch(message); m != nil {
		unknown = m[1]
	}
	switch {
	case unknown == "has":
		return `write "name" in attr`
	case slices.Contains([]string{"lowerAscii", "upperAscii", "lower", "toLowerCase"}, unknown):
		return `to ignore case, write attr["name"].matches("(?i)^text$")`
	case unknown != "" && macro.MatchString(text):
		return `there are no macros: write attr["name"] in ["a", "b"], or join comparisons by ||`
	}
	for _, m := range dottedName.FindAllStringSubmatch(text, -1) {
		name := m[1]
		if m[2] != "" {
			name = name[:strings.LastIndexAny(name, "-.")]
		}
		if strings.ContainsAny(name, "-.") {
			return fmt.Sprintf("write a name with a dash or a dot as attr[%q]", name)
		}
	}
	switch {
	case unknown != "":
		return `read an attribute as attr["name"]; strings have size, startsWith, endsWith, contains and matches`
	case strings.Contains(message, "(string, int)"), strings.Contains(message, "(int, string)"):
		return `attributes are strings: write int(attr["name"]) for a number`
	}
	return ""
}
