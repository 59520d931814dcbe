package repo

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// outsideNodes are the folders and files whose logs are not a node's.
var outsideNodes = []string{
	"client", "internal/proxy", "examples", "internal/test", "internal/cli/proxy.go", "internal/cli/proxyattributes.go",
	"internal/cli/proxystatus.go",
}

var (
	// notLoggers matches what has methods like a logger's: packages, tests, and the terminal of a command.
	notLoggers = regexp.MustCompile(`^(http|status|skew|s|t|tb|\w+\.t)$`)
	duration   = regexp.MustCompile(`\bcondition\.(Event|UntilRestart|Repeats|Every|While|Until)\b`)
	alertName  = regexp.MustCompile(`condition\.Alert\("(\w+)"\)`)
)

// A warning that does not say how long its state lasts could be missing from the doctor's output, or stay in it.
func TestWarningsSayHowLongTheyLast(t *testing.T) {
	t.Parallel()
	rules, err := os.ReadFile("deploy/prometheus/rules.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range packages(t) {
		if strings.HasPrefix(p.folder(), "internal/cli/") { // the commands that talk to a node
			continue
		}
		for _, file := range p.filesOfAllBuilds() {
			path := p.folder() + "/" + file[strings.LastIndexAny(file, `/\`)+1:]
			if strings.HasSuffix(file, "_test.go") || slices.ContainsFunc(outsideNodes, func(dir string) bool { return below(dir, path) }) {
				continue
			}
			fset := token.NewFileSet()
			f, err := parser.ParseFile(fset, file, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for n := range ast.Preorder(f) {
				if isUndeclaredWarning(n) {
					t.Errorf("%s: add condition.Event, or say how long the state lasts: see package condition", fset.Position(n.Pos()))
				}
				if call, ok := n.(*ast.CallExpr); ok && types.ExprString(call.Fun) == "condition.Alert" {
					name := alertName.FindStringSubmatch(types.ExprString(call))
					if name == nil || !strings.Contains(string(rules), "alert: Weir"+name[1]+"\n") {
						t.Errorf("%s: %s names no alert", fset.Position(n.Pos()), types.ExprString(call))
					}
				}
			}
		}
	}
}

// isUndeclaredWarning reports whether a node of the syntax tree logs a warning or an error without a duration.
func isUndeclaredWarning(n ast.Node) bool {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return false
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || len(call.Args) == 0 || notLoggers.MatchString(types.ExprString(method.X)) {
		return false
	}
	switch method.Sel.Name {
	case "Warn", "WarnContext", "Error", "ErrorContext", "LogAttrs", "NewLogLogger":
	case "Log":
		if len(call.Args) < 3 { // it has no level, so it is not a logger's
			return false
		}
	default:
		return false
	}
	return !slices.ContainsFunc(call.Args, func(arg ast.Expr) bool { return duration.MatchString(types.ExprString(arg)) })
}

func TestUndeclaredWarningsAreSeen(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]bool{
		`log.Warn("a")`: true, `n.cfg.Logger.ErrorContext(ctx, "a")`: true, `log.Log(ctx, level, "a")`: true,
		`log.Warn("a", condition.Alert("Cold"))`: true, `log.Warn("a", condition.Event)`: false, `log.Error("a", condition.While(f))`: false,
		`log.Info("a")`: false, `err.Error()`: false, `status.Error(code, "a")`: false,
	} {
		expr, err := parser.ParseExpr(code)
		if err != nil {
			t.Fatal(err)
		}
		if got := isUndeclaredWarning(expr); got != want {
			t.Errorf("%s: got %t, want %t", code, got, want)
		}
	}
}
