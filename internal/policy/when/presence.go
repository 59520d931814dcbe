package when

import (
	"slices"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// TestsPresence reports whether the condition tests if an attribute is present or empty, and otherwise only tests it
// for equality with constant texts. [Condition.Comparisons] has those texts.
func (c *Condition) TestsPresence(name string) bool { return slices.Contains(c.presence, name) }

// presenceTests returns the attributes of an expression for which TestsPresence is true.
func presenceTests(root *ast.AST, compared []Comparison) (names []string) {
	for _, c := range compared {
		if c.Relation == Equality && c.Text == "" {
			names = added(names, c.Attribute)
		}
	}
	var otherwiseUsed []string
	for _, e := range ast.MatchDescendants(ast.NavigateAST(root), ast.AllMatcher()) {
		if call := e.AsCall(); call.FunctionName() == operators.In && isAttributes(call.Args()[1]) {
			if name, ok := literal(call.Args()[0]); ok {
				names = added(names, name)
			}
		}
		name, isAttribute := attributeOf(e)
		use, isUsed := e.Parent()
		switch {
		case !isAttribute || !isUsed:
		case isTestOfEmptiness(use):
			names = added(names, name)
		case !isEqualityWithTexts(use):
			otherwiseUsed = append(otherwiseUsed, name)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(otherwiseUsed, name) })
}

// isTestOfEmptiness reports whether an expression is a size that is compared with 0 or 1.
func isTestOfEmptiness(e ast.NavigableExpr) bool {
	test, ok := e.Parent()
	if !ok || e.AsCall().FunctionName() != "size" || test.Type().Kind() != types.BoolKind {
		return false
	}
	return slices.ContainsFunc(test.AsCall().Args(), func(x ast.Expr) bool {
		return x.AsLiteral() == types.IntZero || x.AsLiteral() == types.IntOne
	})
}

// isEqualityWithTexts reports whether an expression is ==, != or in, with constant texts on one side.
func isEqualityWithTexts(e ast.Expr) bool {
	variable := func(x ast.Expr) bool {
		_, constant := literal(x)
		return !constant
	}
	switch args := e.AsCall().Args(); e.AsCall().FunctionName() {
	case operators.Equals, operators.NotEquals:
		return !variable(args[0]) || !variable(args[1])
	case operators.In:
		return args[1].Kind() == ast.ListKind && !slices.ContainsFunc(args[1].AsList().Elements(), variable)
	}
	return false
}
