package repo

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// timeCalls are the functions of package time that read the clock or wait on it.
var timeCalls = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}

// randTypes are what a pure package may use of math/rand and math/rand/v2: a source
// that its caller seeded. All else draws from the global one.
var randTypes = []string{"Rand", "Source", "Source64", "PCG", "ChaCha8", "Zipf", "New", "NewSource", "NewPCG", "NewChaCha8", "NewZipf"}

// TestPure checks the rules for pure packages that imports do not show: they start no
// goroutine, read no clock and draw no randomness that they were not handed, and
// bucket counts in whole numbers.
func TestPure(t *testing.T) {
	t.Parallel()
	all := rows(t)
	for _, p := range packages(t) {
		if !all[p.folder()].pure() {
			continue
		}
		for _, file := range p.filesOfAllBuilds() {
			fset := token.NewFileSet()
			f, err := parser.ParseFile(fset, file, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Errorf("%v", err)
				continue
			}
			wholeNumbers := below("bucket", p.folder()) || p.folder() == "cluster/internal/overlay"
			impure(f, wholeNumbers, func(pos token.Pos, what string) {
				at := fset.Position(pos)
				t.Errorf("%s/%s:%d: %s", p.folder(), filepath.Base(file), at.Line, what)
			})
		}
	}
}

// impure reports each place in a file that a pure package must not have, and with whole
// also each that brings in floating point.
func impure(f *ast.File, whole bool, report func(token.Pos, string)) {
	names := map[string]string{} // of what is imported, by the name it has here
	for _, spec := range f.Imports {
		imported, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			continue
		}
		name := path.Base(imported)
		if name == "v2" {
			name = path.Base(path.Dir(imported))
		}
		if spec.Name != nil {
			name = spec.Name.Name
		}
		if name == "." {
			report(spec.Pos(), "dot import of "+imported+": this test reads names by their package")
		}
		names[name] = imported
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			report(n.Pos(), "starts a goroutine: pure packages start none")
		case *ast.Ident:
			if whole && (n.Name == "float32" || n.Name == "float64") {
				report(n.Pos(), n.Name+": buckets count in whole numbers and fractions of them")
			}
		case *ast.SelectorExpr:
			x, ok := n.X.(*ast.Ident)
			if !ok {
				break
			}
			called := names[x.Name] + "." + n.Sel.Name
			switch names[x.Name] {
			case "time":
				if slices.Contains(timeCalls, n.Sel.Name) {
					report(n.Pos(), called+": the time is an argument of pure packages")
				}
			case "math/rand", "math/rand/v2":
				if !slices.Contains(randTypes, n.Sel.Name) {
					report(n.Pos(), called+" draws from the global source: randomness is an argument of pure packages")
				}
			case "math":
				if whole && !strings.HasPrefix(n.Sel.Name, "MaxInt") && !strings.HasPrefix(n.Sel.Name, "MinInt") && !strings.HasPrefix(n.Sel.Name, "MaxUint") {
					report(n.Pos(), called+": buckets count in whole numbers and fractions of them")
				}
			case "math/big":
				if whole && strings.Contains(n.Sel.Name, "Float") {
					report(n.Pos(), called+": buckets count in whole numbers and fractions of them")
				}
			}
		}
		return true
	})
}

// TestPureSeen holds that TestPure would see what it looks for.
func TestPureSeen(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		imports, code string
		whole         bool
		want          int
	}{
		{`"time"`, "var _ = time.Now()", false, 1},
		{`clock "time"`, "func f() { _ = clock.Since(clock.Time{}); <-clock.After(1); clock.NewTimer(1); clock.NewTicker(1) }", false, 4},
		{`"time"`, "func f(now func() int64, d time.Duration) int64 { return now() + int64(time.Second) }", false, 0},
		{`"time"`, "var now, sleep, later, tick, left = time.Now, time.Sleep, time.AfterFunc, time.Tick, time.Until", false, 5},
		{`. "time"`, "var _ = Now()", false, 1},
		{`"math/rand/v2"`, "var _ = rand.IntN(3)", false, 1},
		{`"math/rand/v2"`, "func f(r *rand.Rand) int { return r.IntN(3) + rand.New(rand.NewPCG(1, 2)).IntN(3) }", false, 0},
		{`"math/rand"`, "func f() { rand.Shuffle(3, nil) }", false, 1},
		{`"fmt"`, "func f() { go fmt.Print(1) }", false, 1},
		{`"math"`, "var _ = float64(math.MaxInt64) + math.Floor(1)", true, 2},
		{`"math"`, "var _ = float64(math.MaxInt64) + math.Floor(1)", false, 0},
		{`"math/big"`, "var _ = big.NewFloat(1)", true, 1},
		{`"math/big"`, "var _ = big.NewInt(1)", true, 0},
		{`"math"`, "func f() (x float32) { return }", true, 1},
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "p.go", "package p\nimport "+c.imports+"\n"+c.code, parser.SkipObjectResolution)
		if err != nil {
			t.Errorf("%s: %v", c.code, err)
			continue
		}
		var got []string
		impure(f, c.whole, func(_ token.Pos, what string) { got = append(got, what) })
		if len(got) != c.want {
			t.Errorf("import %s; %s: got %q, want %d findings", c.imports, c.code, got, c.want)
		}
	}
}

// TestMachinesDoNotDependOnMapOrder holds that a machine gives the same effects for the same
// events in every process: it ranges over no map. slices.Sorted(maps.Keys(m)) has an order.
func TestMachinesDoNotDependOnMapOrder(t *testing.T) {
	t.Parallel()
	var folders []string
	for _, r := range rows(t) {
		if r.kind == "machine" {
			folders = append(folders, "./"+r.folder)
		}
	}
	slices.Sort(folders)
	exports := map[string]string{} // import path → compiled form
	for _, p := range list(t, append([]string{"-export", "-deps"}, folders...)...) {
		exports[p.ImportPath] = p.Export
	}
	for _, p := range list(t, folders...) {
		fset := token.NewFileSet()
		var files []*ast.File
		for _, file := range p.files() {
			f, err := parser.ParseFile(fset, file, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, f)
		}
		for _, at := range unordered(t, fset, p.ImportPath, files, exports) {
			t.Errorf("%s/%s:%d: ranges over a map, whose order is random: range over slices.Sorted(maps.Keys(m))",
				p.folder(), filepath.Base(at.Filename), at.Line)
		}
	}
}

// unordered returns where files range over a map, or over all of one by package maps.
func unordered(t *testing.T, fset *token.FileSet, path string, files []*ast.File, exports map[string]string) (found []token.Position) {
	t.Helper()
	info := types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	conf := types.Config{Importer: importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})}
	if _, err := conf.Check(path, fset, files, &info); err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	for _, f := range files {
		ast.Inspect(f, func(n ast.Node) bool {
			r, ok := n.(*ast.RangeStmt)
			if !ok {
				return true
			}
			_, isMap := info.Types[r.X].Type.Underlying().(*types.Map)
			if call, ok := r.X.(*ast.CallExpr); ok {
				if f, ok := call.Fun.(*ast.SelectorExpr); ok {
					x, ok := f.X.(*ast.Ident)
					isMap = ok && x.Name == "maps"
				}
			}
			if isMap {
				found = append(found, fset.Position(r.Pos()))
			}
			return true
		})
	}
	return found
}

// The search that TestMachinesDoNotDependOnMapOrder uses finds loops over maps, and no
// others.
func TestMapOrderIsSeen(t *testing.T) {
	t.Parallel()
	const code = `package p

import (
	"maps"
	"slices"
)

func f(m map[int]int, s []int) (n int) {
	for k := range m {
		n += k
	}
	for k := range maps.Keys(m) {
		n += k
	}
	for _, k := range slices.Sorted(maps.Keys(m)) {
		n += k
	}
	for _, k := range s {
		n += k
	}
	return n
}
`
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, "p.go", code, 0)
	if err != nil {
		t.Fatal(err)
	}
	exports := map[string]string{}
	for _, p := range list(t, "-export", "-deps", "maps", "slices") {
		exports[p.ImportPath] = p.Export
	}
	if got := unordered(t, fset, "p", []*ast.File{f}, exports); len(got) != 2 || got[0].Line != 9 || got[1].Line != 12 {
		t.Errorf("found %v, want lines 9 and 12", got)
	}
}
