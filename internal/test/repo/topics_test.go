package repo

import (
	"go/ast"
	"go/constant"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// legacyTopics are the questions between members that a release sends in another encoding than protobuf.
// The list never grows.
var legacyTopics = strings.Fields(`
	adapt.collect adapt.publish alerts.ask.1 alerts.hand.1 audit bucket-memory geo gossip-keys held
	incidents.board.1 incidents.hand.1 incidents.order.1 incidents.sample.1 incidents.save.1 incidents.saved.1
	policy-files policy-version removed rollout usage/1 violations.changes violations.newest violations.parts
	watch.accuracy.notes watch.accuracy.totals watch.cost watch.forget watch.stats.1`)

func TestNewTopicsAreProtobuf(t *testing.T) {
	t.Parallel()
	exports := map[string]string{} // import path → compiled form
	for _, p := range list(t, "-export", "-deps", "./node") {
		exports[p.ImportPath] = p.Export
	}
	fset := token.NewFileSet()
	conf := types.Config{Importer: importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})}
	call := regexp.MustCompile(`\.(Handle|LegacyTopic)\b`)
	hasCall := func(file string) bool { return call.MatchString(read(t, file)) }
	seen := map[string]bool{}
	for _, p := range packages(t) {
		passesNamesOn := slices.Contains([]string{"cluster", "internal/base/fanout", "internal/watch"}, p.folder())
		if exports[p.ImportPath] == "" || !slices.ContainsFunc(p.files(), hasCall) {
			continue
		}
		for at, name := range rawTopics(t, fset, &conf, p) {
			seen[name] = true
			if !slices.Contains(legacyTopics, name) && (name != "" || !passesNamesOn) {
				t.Errorf("%s: the topic %q is new or no constant: declare it with fanout.NewTopic", fset.Position(at), name)
			}
		}
	}
	for _, name := range legacyTopics {
		if !seen[name] {
			t.Errorf("no package answers the topic %q, which a release asks about", name)
		}
	}
}

// rawTopics returns the topics that a package answers with bytes, or makes with fanout.LegacyTopic.
// A name that is no constant is returned as "".
func rawTopics(t *testing.T, fset *token.FileSet, conf *types.Config, p pkg) map[token.Pos]string {
	t.Helper()
	var files []*ast.File
	for _, file := range p.files() {
		f, err := parser.ParseFile(fset, file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	info := types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	if _, err := conf.Check(p.ImportPath, fset, files, &info); err != nil {
		t.Fatal(err)
	}
	handler := regexp.MustCompile(`^func\((\w+ )?context.Context, (\w+ )?\[\]byte\) \((\w+ )?\[\]byte, (\w+ )?error\)$`)
	found := map[token.Pos]string{}
	for expr := range info.Types {
		call, ok := expr.(*ast.CallExpr)
		if !ok || len(call.Args) < 2 || info.TypeOf(call.Args[0]) != types.Typ[types.String] {
			continue
		}
		second := info.TypeOf(call.Args[1])
		if !handler.MatchString(second.Underlying().String()) && !strings.Contains(second.String(), "/fanout.Codec[") {
			continue
		}
		found[call.Pos()] = ""
		if name := info.Types[call.Args[0]].Value; name != nil {
			found[call.Pos()] = constant.StringVal(name)
		}
	}
	return found
}
