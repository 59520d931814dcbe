//go:build slow

package compat

import (
	"fmt"
	"go/types"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

const additionsFile = "testdata/additions.txt"

// offered are the packages that ARCHITECTURE.md offers to users. They may grow without an entry.
var offered = []string{"client", "node", "node/embedded", "node/nodetest", "proto/weir/v1"}

// Every exported name is promised for good, so each new one in a package that is not meant for users needs a reason.
func TestNewExportedNames(t *testing.T) {
	releases := releasesWith(t, "")
	newest := releases[len(releases)-1]
	added := addedNames(newest.importable(t), thisTree.importable(t))
	t.Logf("%d exported names are new since %s outside %v", len(added), newest, offered)
	for _, name := range added {
		t.Log(name)
	}
	entries, err := os.ReadFile(additionsFile)
	must(t, err)
	for _, problem := range unexplained(added, string(entries)) {
		t.Error(problem)
	}
}

// addedNames returns the exported names that only the later packages have, without those of the offered packages.
func addedNames(released, later []*types.Package) []string {
	before := exportedNames(released)
	return slices.DeleteFunc(exportedNames(later), func(name string) bool {
		_, found := slices.BinarySearch(before, name)
		return found
	})
}

// exportedNames returns the sorted names of the packages that are not offered, with the fields and methods of their
// types. Those of an embedded or aliased type count too, also if that type is internal.
func exportedNames(packages []*types.Package) []string {
	names := map[string]bool{}
	for _, p := range packages {
		if slices.Contains(offered, strings.TrimPrefix(p.Path(), module+"/")) {
			continue
		}
		for _, name := range p.Scope().Names() {
			o := p.Scope().Lookup(name)
			if !o.Exported() {
				continue
			}
			names[qualified(o)] = true
			if _, isType := o.(*types.TypeName); isType {
				for _, member := range membersOf(o.Type()) {
					names[qualified(o)+"."+member] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// membersOf returns the exported fields and methods of a type.
func membersOf(t types.Type) []string {
	names := fieldsOf(t, map[*types.Struct]bool{})
	for _, receiver := range []types.Type{t, types.NewPointer(t)} {
		for m := range types.NewMethodSet(receiver).Methods() {
			if m.Obj().Exported() {
				names = append(names, m.Obj().Name())
			}
		}
	}
	return names
}

// fieldsOf returns the exported fields of a struct or of a pointer to one, with those of its embedded structs.
func fieldsOf(t types.Type, seen map[*types.Struct]bool) (names []string) {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		t = pointer.Elem()
	}
	s, ok := t.Underlying().(*types.Struct)
	if !ok || seen[s] {
		return nil
	}
	seen[s] = true
	for f := range s.Fields() {
		if f.Exported() {
			names = append(names, f.Name())
		}
		if f.Embedded() {
			names = append(names, fieldsOf(f.Type(), seen)...)
		}
	}
	return names
}

// unexplained compares the added names with the text of additionsFile.
func unexplained(added []string, entries string) (problems []string) {
	reasons := map[string]string{}
	for line := range strings.Lines(entries) {
		if words := strings.Fields(line); len(words) > 0 && !strings.HasPrefix(words[0], "#") {
			reasons[words[0]] = strings.Join(words[1:], " ")
		}
	}
	for _, name := range added {
		if reasons[name] == "" {
			problems = append(problems, fmt.Sprintf("%s is new, and every later release would have to keep it: "+
				"unexport it, move it below internal, or enter it with its reason in %s", name, additionsFile))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		if !slices.Contains(added, name) {
			problems = append(problems, fmt.Sprintf("%s lists %s, which is not new: remove its line", additionsFile, name))
		}
	}
	return problems
}

func TestNewExportedNamesAreSeen(t *testing.T) {
	const imports = `import "` + module + `/internal/slots"; var _ slots.Table; `
	compile := func(name, code string) []*types.Package {
		p, err := sources{name: imports + code, "slots": `type Table struct{ Size int }; func (*Table) Add() {}`}.
			Import(module + "/" + name)
		must(t, err)
		return []*types.Package{p}
	}
	for _, tt := range []struct{ pkg, later, want string }{
		{"bucket", "type Store struct{ n int }; func (*Store) grow() {}", ""},
		{"bucket", "type Store struct{}; func New() {}; const Max = 1", "bucket.Max bucket.New"},
		{"bucket", "type Store struct{ Size int }; func (*Store) Grow() {}", "bucket.Store.Grow bucket.Store.Size"},
		{"bucket", "type Store struct{ *slots.Table }", "bucket.Store.Add bucket.Store.Size bucket.Store.Table"},
		{"bucket", "type Store = slots.Table", "bucket.Store.Add bucket.Store.Size"},
		{"bucket", "type Store interface{ Grow() }", "bucket.Store.Grow"},
		{"client", "type Store struct{}; func New() {}", ""},
	} {
		got := addedNames(compile(tt.pkg, "type Store struct{}"), compile(tt.pkg, tt.later))
		if strings.Join(got, " ") != tt.want {
			t.Errorf("package %s with %s adds %v, want %q", tt.pkg, tt.later, got, tt.want)
		}
	}
	for entries, want := range map[string]int{
		"bucket.New  cluster makes stores with it": 0,
		"":                                1,
		"bucket.New":                      1,
		"# bucket.New  is only a comment": 1,
		"bucket.New  is needed\nbucket.Old  was released": 1,
	} {
		if got := unexplained([]string{"bucket.New"}, entries); len(got) != want {
			t.Errorf("bucket.New with the entries %q: got %q, want %d problems", entries, got, want)
		}
	}
}
