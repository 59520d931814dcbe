package repo

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// module is the path of the module.
const module = "github.com/weir-io/weir"

// table is where every package has its layer.
const table = "internal/test/repo/packages.txt"

// A row is what the table says of one package.
type row struct {
	folder  string // below the module
	layer   int
	kind    string   // "-", "pure" or "machine"
	modules []string // of others, that a pure package may import
}

func (r row) pure() bool { return r.kind != "-" }

// apart are imports that the layers alone would allow: a package below From imports no
// package below To, but for those below Except.
var apart = []struct {
	from, to string
	except   []string
	why      string
}{
	{"cluster", "policystore", nil, "cluster and policystore know each other through interfaces, and node connects them"},
	{"policystore", "cluster", nil, "cluster and policystore know each other through interfaces, and node connects them"},
	{"cluster", "internal/policy", nil, "an owner needs no policy for a charge"},
	{"internal/limiter", "cluster", nil, "the limiter and the cluster share package charge, and node connects them"},
	{"internal/limiter", "proto", nil, "the limiter knows no protocol"},
	{"client", "", []string{
		"proto", "internal/base/bounds", "internal/attribute/httpattr", "internal/api/httpverdict", "internal/base/errreason",
		"internal/attribute/urlpath", "internal/base/loopback", "internal/base/netstack", "internal/security/usertoken",
		"internal/base/await", "internal/base/socket", "internal/base/inprocess",
		"internal/base/ratetext", "internal/file/filetext", "bucket/limit", "internal/attribute/credential",
		"internal/attribute/reserved", "internal/file/atomicfile", "internal/file/smallfile",
	}, "the client stands apart: it imports the protocol and leaf packages alone"},
	{"internal/watch/oracle", "", nil, "the oracle shares no code with what it judges"},
}

// A pkg is what `go list` says of a package.
type pkg struct {
	Dir, ImportPath, Name, Export string
	GoFiles, CgoFiles, Imports    []string
	IgnoredGoFiles, Deps          []string
}

// folder returns where the package lies below the module.
func (p pkg) folder() string {
	if p.ImportPath == module {
		return "."
	}
	return strings.TrimPrefix(p.ImportPath, module+"/")
}

// files returns the paths of the files that are built.
func (p pkg) files() []string {
	var paths []string
	for _, f := range slices.Concat(p.GoFiles, p.CgoFiles) {
		paths = append(paths, filepath.Join(p.Dir, f))
	}
	return paths
}

// filesOfAllBuilds returns the paths of the files that are built with any tags and for any system, without the tests.
func (p pkg) filesOfAllBuilds() []string {
	paths := p.files()
	for _, f := range p.IgnoredGoFiles {
		if !strings.HasSuffix(f, "_test.go") {
			paths = append(paths, filepath.Join(p.Dir, f))
		}
	}
	return paths
}

// listed keeps the result of packages, which many tests need.
var listed struct {
	sync.Mutex
	all []pkg
}

// packages returns all packages of the module, those that do not compile too.
func packages(t *testing.T) []pkg {
	t.Helper()
	listed.Lock()
	defer listed.Unlock()
	if listed.all == nil {
		listed.all = listPackages(t)
	}
	return slices.Clone(listed.all)
}

func listPackages(t *testing.T) []pkg {
	t.Helper()
	// go test keeps a result while no file and folder that the test itself read has
	// changed, and knows nothing of what go list reads.
	err := filepath.WalkDir(".", func(p string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && p != "." && slices.Contains([]string{".git", "bin", "dist", "testdata"}, d.Name()) {
			return fs.SkipDir
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	all := list(t, "-e", "./...")
	if len(all) < 10 {
		t.Fatalf("go list found %d packages", len(all))
	}
	return all
}

// list returns what `go list` says with these arguments.
func list(t *testing.T, args ...string) []pkg {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"list", "-json=Dir,ImportPath,Name,Export,GoFiles,CgoFiles,IgnoredGoFiles,Imports,Deps"}, args...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v", cmd, err)
	}
	var all []pkg
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p pkg
		err := dec.Decode(&p)
		if errors.Is(err, io.EOF) {
			return all
		}
		if err != nil {
			t.Fatalf("%v: %v", cmd, err)
		}
		all = append(all, p)
	}
}

// below reports whether a folder or import path is dir or lies below it. Everything lies
// below "".
func below(dir, of string) bool {
	return dir == "" || of == dir || strings.HasPrefix(of, dir+"/")
}

// rows reads the table.
func rows(t *testing.T) map[string]row {
	t.Helper()
	text, err := os.ReadFile(table)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]row{}
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		if len(fields) < 3 || !slices.Contains([]string{"-", "pure", "machine"}, fields[2]) {
			t.Fatalf("%s:%d: want a layer, a package and its kind: -, pure or machine", table, number)
		}
		layer, err := strconv.Atoi(fields[0])
		if err != nil {
			t.Fatalf("%s:%d: the layer: %v", table, number, err)
		}
		if _, ok := all[fields[1]]; ok {
			t.Errorf("%s:%d: %s is listed twice", table, number, fields[1])
		}
		all[fields[1]] = row{folder: fields[1], layer: layer, kind: fields[2], modules: fields[3:]}
	}
	return all
}

// withIO are packages of the standard library that do I/O, keep a clock or differ from
// process to process, with all below them.
var withIO = []string{
	"crypto/rand", "database/sql", "embed", "expvar", "hash/maphash", "io/ioutil", "log", "net", "os", "plugin", "runtime/pprof", "runtime/trace", "syscall", "testing",
}

// withoutIO lie below withIO and do none.
var withoutIO = []string{"net/netip", "net/url", "net/textproto"}

// refused returns why a package must not import another one, or "".
func refused(all map[string]row, from row, imported string) string {
	if !below(module, imported) {
		return from.foreign(imported)
	}
	folder := pkg{ImportPath: imported}.folder()
	to, ok := all[folder]
	if !ok {
		return folder + " is not in " + table
	}
	for _, a := range apart {
		if below(a.from, from.folder) && below(a.to, folder) && !below(a.from, folder) &&
			!slices.ContainsFunc(a.except, func(dir string) bool { return below(dir, folder) }) {
			return a.why
		}
	}
	if to.layer >= from.layer {
		return "imports point to lower layers: " + from.folder + " is in layer " + strconv.Itoa(from.layer) + ", " + folder + " in " + strconv.Itoa(to.layer)
	}
	if from.pure() && !to.pure() && !slices.Contains(from.modules, imported) { // named: the messages of the protocol
		return "a pure package imports pure packages only"
	}
	return ""
}

// foreign returns why a package must not import one from outside the module, or "".
func (r row) foreign(imported string) string {
	if !r.pure() || imported == "C" {
		return ""
	}
	if strings.Contains(strings.Split(imported, "/")[0], ".") {
		if slices.ContainsFunc(r.modules, func(m string) bool { return below(m, imported) }) {
			return ""
		}
		return "a pure package imports the standard library and the modules that " + table + " names for it"
	}
	if !slices.Contains(withoutIO, imported) && slices.ContainsFunc(withIO, func(p string) bool { return below(p, imported) }) {
		return "a pure package does no I/O and reads no clock: time, randomness and data are arguments"
	}
	return ""
}

func TestImportsPointDown(t *testing.T) {
	t.Parallel()
	all := rows(t)
	found := map[string]bool{}
	for _, p := range packages(t) {
		found[p.folder()] = true
		from, ok := all[p.folder()]
		if !ok {
			t.Errorf("%s is not in %s: give it a layer and a kind", p.folder(), table)
			continue
		}
		for _, imported := range p.Imports {
			if why := refused(all, from, imported); why != "" {
				t.Errorf("%s imports %s: %s", from.folder, strings.TrimPrefix(imported, module+"/"), why)
			}
		}
	}
	for folder := range all {
		if !found[folder] {
			t.Errorf("%s lists %s, which does not exist", table, folder)
		}
	}
}

// A rule for a folder that has moved would forbid nothing.
func TestImportRulesNameFoldersThatExist(t *testing.T) {
	t.Parallel()
	for _, rule := range apart {
		for _, folder := range slices.Concat([]string{rule.from, rule.to}, rule.except) {
			if !slices.ContainsFunc(packages(t), func(p pkg) bool { return below(folder, p.folder()) }) {
				t.Errorf("the rule %q names %s, which has no package", rule.why, folder)
			}
		}
	}
}

// TestImportRules lists imports that the table and the rules above must allow or refuse,
// so that no package has to break a rule to test it.
func TestImportRules(t *testing.T) {
	t.Parallel()
	all := rows(t)
	for _, c := range []struct {
		from, imports string
		ok            bool
	}{
		{"cmd/weir", module + "/node", true},
		{"node", module + "/internal/api/grpcapi", true},
		{"internal/api/grpcapi", module + "/policystore", true},
		{"cluster", "net", true},
		{"cluster", module + "/proto/weir/v1", true},
		{"internal/policy/strictyaml", "go.yaml.in/yaml/v4/plugin/loaderlimits", true},
		{"internal/policy", "net/netip", true},
		{"client", module + "/proto/weir/v1", true},

		{"internal/api/grpcapi", module + "/node", false},
		{"internal/limiter", module + "/internal/api/grpcapi", false},
		{"cluster", module + "/internal/limiter", false},
		{"cluster", module + "/policystore", false},
		{"cluster", module + "/internal/policy", false},
		{"policystore", module + "/cluster", false},
		{"internal/limiter", module + "/proto/weir/v1", false},
		{"internal/policy", module + "/policystore", false},
		{"bucket", module + "/internal/base/clock", false},
		{"client", module + "/internal/policy", false},
		{"proto/weir/v1", module + "/bucket", false},
		{"node", module + "/cmd/weir", false},
		{"internal/watch/oracle", module + "/bucket", false},
		{"bucket", module + "/unknown", false},
		{"bucket", "os", false},
		{"bucket", "os/signal", false},
		{"ring", "net/http", false},
		{"ring", "hash/maphash", false},
		{"internal/simulate/accesslog", "log/slog", false},
		{"internal/simulate/accesslog", "go.yaml.in/yaml/v4", false},
		{"internal/policy", "github.com/dchest/siphash2", false},
	} {
		from, ok := all[c.from]
		if !ok {
			t.Errorf("%s is not in %s", c.from, table)
			continue
		}
		if why := refused(all, from, c.imports); (why == "") != c.ok {
			t.Errorf("%s imports %s: got %q, want ok = %v", c.from, c.imports, why, c.ok)
		}
	}
}
