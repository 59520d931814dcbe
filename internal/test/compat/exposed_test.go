//go:build slow

package compat

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// An exposure describes how the API of a tree depends on types of internal packages.
//
// A program cannot import such a type, so the folder of its package does not matter. But the program can use its
// fields and methods. apidiff sees it the other way round: it reports the folder, and does not look into the type.
type exposure struct {
	// types has each exported name whose type mentions an internal one, and each internal type that is reached in
	// this way, with its fields and methods. An internal package is written as internal/NAME.
	types map[string]string
	seen  map[*types.Named]bool
	// moved has, for each type that a later tree has turned into an alias, the name of the type behind that alias.
	moved map[string]string
}

// name returns the name of a type, which is that of its later home if it has moved.
func (e *exposure) name(t *types.Named) string {
	return cmp.Or(e.moved[qualified(t.Obj())], qualified(t.Obj()))
}

// aliasesOf returns the names of the types behind the aliases of some packages, by the names of the aliases.
func aliasesOf(packages ...*types.Package) map[string]string {
	aliases := map[string]string{}
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			o, isType := p.Scope().Lookup(name).(*types.TypeName)
			if !isType || !o.IsAlias() {
				continue
			}
			if target, ok := types.Unalias(o.Type()).(*types.Named); ok {
				aliases[qualified(o)] = qualified(target.Obj())
			}
		}
	}
	return aliases
}

func isInternal(p *types.Package) bool {
	return p != nil && strings.HasPrefix(p.Path(), module+"/") && strings.Contains(p.Path()+"/", "/internal/")
}

func qualified(o types.Object) string {
	switch {
	case o.Pkg() == nil:
		return o.Name()
	case isInternal(o.Pkg()):
		return "internal/" + o.Pkg().Name() + "." + o.Name()
	}
	return strings.TrimPrefix(o.Pkg().Path(), module+"/") + "." + o.Name()
}

// importable returns the packages of a release that other modules can import.
func (r release) importable(t *testing.T) (packages []*types.Package) {
	tree := r.tree(t)
	paths := strings.Fields(run(t, tree, "go", "list", `-f={{if ne .Name "main"}}{{.ImportPath}}{{end}}`, "./..."))
	paths = slices.DeleteFunc(paths, func(p string) bool { return isInternal(types.NewPackage(p, "")) })
	files := map[string]string{}
	for line := range strings.Lines(run(t, tree, "go", append([]string{"list", "-export", "-f={{.ImportPath}}={{.Export}}"}, paths...)...)) {
		p, file, _ := strings.Cut(strings.TrimSpace(line), "=")
		files[p] = file
	}
	compiled := importer.ForCompiler(token.NewFileSet(), "gc", func(p string) (io.ReadCloser, error) {
		return os.Open(files[p])
	})
	for _, p := range paths {
		if files[p] != "" { // a package that has only tests is not compiled
			imported, err := compiled.Import(p)
			must(t, err)
			packages = append(packages, imported)
		}
	}
	return packages
}

// exposedBy describes some packages. moved is what aliasesOf returns for the tree that they are compared with: a program
// cannot tell a type from an alias of the same name, so a type that has moved below internal is compared like one that
// always lay there.
func exposedBy(moved map[string]string, packages ...*types.Package) *exposure {
	e := &exposure{types: map[string]string{}, seen: map[*types.Named]bool{}, moved: moved}
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				e.add(qualified(o), e.text(o.Type()))
			}
		}
	}
	return e
}

func (e *exposure) add(name, text string) {
	if strings.Contains(name+text, "internal/") {
		e.types[name] = text
	}
}

// visit adds what a program can do with a type of this module.
func (e *exposure) visit(t *types.Named) {
	if p := t.Obj().Pkg(); e.seen[t] || p == nil || !strings.HasPrefix(p.Path(), module+"/") {
		return
	}
	e.seen[t] = true
	name := e.name(t)
	if s, ok := t.Underlying().(*types.Struct); ok {
		for f := range s.Fields() {
			if f.Exported() || f.Embedded() {
				e.add(name+"."+f.Name(), e.text(f.Type()))
			}
		}
		e.addPromoted(name, t)
	} else {
		e.add(name, e.text(t.Underlying()))
	}
	for _, receiver := range []types.Type{t, types.NewPointer(t)} {
		for m := range types.NewMethodSet(receiver).Methods() {
			if m.Obj().Exported() {
				e.add(name+"."+m.Obj().Name(), e.text(m.Type()))
			}
		}
	}
}

// addPromoted adds the fields that a struct has from those that it embeds.
func (e *exposure) addPromoted(name string, t *types.Named) {
	for _, member := range membersOf(t) {
		o, path, _ := types.LookupFieldOrMethod(t, true, nil, member)
		if field, ok := o.(*types.Var); ok && len(path) > 1 {
			e.add(name+"."+member, e.text(field.Type()))
		}
	}
}

// text writes a type without the names of parameters, and visits the named types in it.
func (e *exposure) text(t types.Type) string {
	var parts []string
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		e.visit(t.Origin())
		parts = append(parts, e.name(t))
		for arg := range t.TypeArgs().Types() {
			parts = append(parts, "["+e.text(arg)+"]")
		}
		return strings.Join(parts, "")
	case *types.Pointer:
		return "*" + e.text(t.Elem())
	case *types.Slice:
		return "[]" + e.text(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), e.text(t.Elem()))
	case *types.Map:
		return "map[" + e.text(t.Key()) + "]" + e.text(t.Elem())
	case *types.Chan:
		return [...]string{"chan ", "chan<- ", "<-chan "}[t.Dir()] + e.text(t.Elem())
	case *types.Signature:
		params := e.text(t.Params())
		if t.Variadic() {
			params += "..."
		}
		return "func(" + params + ") (" + e.text(t.Results()) + ")"
	case *types.Tuple:
		for v := range t.Variables() {
			parts = append(parts, e.text(v.Type()))
		}
		return strings.Join(parts, ", ")
	case *types.Struct:
		for f := range t.Fields() {
			parts = append(parts, f.Name()+" "+e.text(f.Type()))
		}
		return "struct{" + strings.Join(parts, "; ") + "}"
	case *types.Interface:
		for m := range t.Methods() {
			parts = append(parts, m.Name()+" "+e.text(m.Type()))
		}
		return "interface{" + strings.Join(parts, "; ") + "}"
	default:
		return t.String()
	}
}

// covers reports whether an entry of apidiff is a change of a type that brokenIn compares.
func (e *exposure) covers(entry string) bool {
	name, _, changed := strings.Cut(entry, ": changed from ")
	return changed && e.types[strings.NewReplacer("(*", "", ")", "").Replace(name)] != ""
}

// brokenIn returns an entry for each name that a later tree lacks, or has with another type.
func (e *exposure) brokenIn(later *exposure) (entries []string) {
	for _, name := range slices.Sorted(maps.Keys(e.types)) {
		if e.types[name] != later.types[name] {
			entries = append(entries, name+": is no longer "+e.types[name])
		}
	}
	return entries
}

// sources imports packages of this module from their texts, which it holds by the names of the packages.
type sources map[string]string

func (s sources) Import(p string) (*types.Package, error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, p, "package "+path.Base(p)+"; "+s[path.Base(p)], 0)
	if err != nil {
		return nil, err
	}
	return (&types.Config{Importer: s}).Check(p, files, []*ast.File{file}, nil)
}

func TestExposedInternalTypes(t *testing.T) {
	const store = `import "` + module + `/internal/seal"; type Config struct{ Keys *seal.Keys }`
	const seal = `type ID string; type Other int; type Keys struct{ First ID; n int }; func (*Keys) Open(b []byte) {}`
	edited := func(old, edit string) *exposure {
		r := strings.NewReplacer(old, edit)
		p, err := sources{"store": r.Replace(store), "seal": r.Replace(seal)}.Import(module + "/store")
		must(t, err)
		return exposedBy(nil, p)
	}
	for _, tt := range []struct{ old, edit, broken string }{
		{"internal/seal", "internal/security/seal", ""},
		{"n int", "More bool", ""},
		{"b []byte", "data []byte", ""},
		{"Other int", "Other string", ""},
		{"*seal.Keys", "seal.Keys", "store.Config.Keys"},
		{"*seal.Keys", "*seal.Other", "store.Config.Keys"},
		{"First ID", "Second ID", "internal/seal.Keys.First"},
		{"Open", "open", "internal/seal.Keys.Open"},
		{"b []byte", "b ...byte", "internal/seal.Keys.Open"},
		{"ID string", "ID int", "internal/seal.ID"},
	} {
		got := strings.Join(edited("", "").brokenIn(edited(tt.old, tt.edit)), "\n")
		if (got == "") != (tt.broken == "") || !strings.Contains(got, tt.broken) {
			t.Errorf("%q in place of %q breaks %q, want %q", tt.edit, tt.old, got, tt.broken)
		}
	}
}

func TestTypesBehindAliases(t *testing.T) {
	const rule = `type Rule struct{ Count int }; func (r *Rule) With(n int) *Rule { return r }`
	released, err := sources{"bucket": rule + "; func Read() *Rule { return nil }"}.Import(module + "/bucket")
	must(t, err)
	for _, tt := range []struct{ old, edit, broken string }{
		{"n int", "count int", ""},
		{"Count int", "Count int; Burst int", ""},
		{"Count int", "count int", "internal/rules.Rule.Count"},
		{"Count int", "Count int64", "internal/rules.Rule.Count"},
		{"n int", "n ...int", "internal/rules.Rule.With"},
		{"Read() *Rule", "Read() []Rule", "bucket.Read"},
	} {
		r := strings.NewReplacer(tt.old, tt.edit)
		later, err := sources{
			"bucket": r.Replace(`import "` + module + `/internal/rules"; type Rule = rules.Rule; func Read() *Rule { return nil }`),
			"rules":  r.Replace(rule),
		}.Import(module + "/bucket")
		must(t, err)
		got := strings.Join(exposedBy(aliasesOf(later), released).brokenIn(exposedBy(nil, later)), "\n")
		if (got == "") != (tt.broken == "") || !strings.Contains(got, tt.broken) {
			t.Errorf("%q in place of %q breaks %q, want %q", tt.edit, tt.old, got, tt.broken)
		}
	}
}
