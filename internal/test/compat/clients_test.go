//go:build slow

package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/process"
)

// A clientPackage is the package for one language. Its script prints what programs can use of it, a fact a line:
//
//	name PATH            a module, class, type, function, member or option exists
//	requires PATH NAME   a call of PATH, or an object that is given as PATH, must have NAME
//
// Any other line is a further fact, such as the position or the default of a parameter.
type clientPackage struct {
	// name is the package's folder in sdk, and names its recording.
	name string
	// program runs script, and the arguments in probe fail if it lacks a library that the script needs.
	program, script string
	probe           []string
}

// sdkTools is the folder that sdk/install.sh fills.
const sdkTools = "../../../dist/sdk-tools"

var clientPackages = []clientPackage{
	{"python", sdkTools + "/oldest/bin/python", "names.py", []string{"-c", "import django, fastapi, flask, limits"}},
	{"node", sdkTools + "/newest/bin/node", "names.cjs", []string{"-e", "require.resolve('typescript')"}},
}

func (c clientPackage) command(t *testing.T, args ...string) (string, error) {
	cmd := exec.CommandContext(t.Context(), c.program, args...)
	cmd.Env = append(os.Environ(), "NODE_PATH="+sdkTools+"/node_modules", "PYTHONDONTWRITEBYTECODE=1")
	return process.Output(cmd)
}

// facts returns the sorted lines that the script prints for the package in a folder.
func (c clientPackage) facts(t *testing.T, dir string) []string {
	t.Helper()
	if _, err := c.command(t, c.probe...); err != nil {
		if os.Getenv("CI") == "true" {
			t.Fatalf("sdk/install.sh has not run: %v", err)
		}
		t.Skipf("run sdk/install.sh: %v", err)
	}
	out, err := c.command(t, filepath.Join("testdata", "clients", c.script), dir)
	must(t, err)
	return slices.Compact(slices.Sorted(strings.SplitSeq(strings.TrimSpace(out), "\n")))
}

func (c clientPackage) dir(t *testing.T, r release) string {
	return filepath.Join(r.tree(t), "sdk", c.name)
}

// breaks returns what may break a program that was written against the released facts.
func breaks(released, later []string) (found []string) {
	for _, fact := range released {
		if !strings.HasPrefix(fact, "requires ") && !slices.Contains(later, fact) {
			found = append(found, "lost: "+fact)
		}
	}
	for _, fact := range later {
		words := strings.Fields(fact)
		if words[0] == "requires" && slices.Contains(released, "name "+words[1]) && !slices.Contains(released, fact) {
			found = append(found, "new: "+fact)
		}
	}
	return found
}

// The packages for Python and Node.js keep the public names, parameters and options of the last release, and require no
// further ones. This test and the next are not parallel, because their scripts would take the processors from clusters.
func TestClientPackages(t *testing.T) {
	for _, c := range clientPackages {
		t.Run(c.name, func(t *testing.T) {
			compareBreaks(t, c.name, breaks(lastRelease(t).lines(t, c.name+".txt"), c.facts(t, c.dir(t, thisTree))))
		})
	}
}

// The scripts see changes that break programs, and accept additions.
func TestClientPackageChangesAreSeen(t *testing.T) {
	type edit struct{ old, edit, broken string }
	for i, tt := range []struct {
		files map[string]string
		edits []edit
	}{{
		map[string]string{"src/weir_client/__init__.py": `__all__ = ["Client"]
class Client:
    def check(self, subject, hits=1, *, peek=False): ...
`},
		[]edit{
			{"peek=False", "peek=False, wait=0", ""},
			{"subject,", "subject=None,", ""},
			{"peek=False", "peek=False, wait", "new: requires weir_client.Client.check wait"},
			{"peek=", "dry=", "lost: name weir_client.Client.check(peek)"},
			{"hits=1", "hits=2", "lost: default weir_client.Client.check(hits) 1"},
			{"hits=1", "cost=0, hits=1", "lost: position weir_client.Client.check(hits) 2"},
			{"def check", "async def check", "lost: blocking weir_client.Client.check"},
			{`["Client"]`, "[]", "lost: name weir_client.Client"},
		},
	}, {
		map[string]string{
			"package.json": `{"exports": {".": {"types": "./dist/index.d.ts"}}}`,
			"src/index.ts": `interface Options { hits?: number }
export interface Verdict { allowed: boolean }
export function check(subject: string, options?: Options): Verdict { return { allowed: true }; }`,
		},
		[]edit{
			{"hits?: number", "hits?: number | string; wait?: number", ""},
			{"allowed: boolean", "allowed: boolean; left: number", ""},
			{"allowed: boolean", "ok: boolean", "lost: name weir-client.Verdict.allowed"},
			{"hits?: number", "hits?: number; wait: number", "new: requires weir-client.check(2) wait"},
			{"options?", "options", "new: requires weir-client.check 2"},
			{"hits?", "cost?", "lost: name weir-client.check(2).hits"},
			{"hits?: number", "hits?: string", "lost: type weir-client.check(2).hits number"},
			{"export interface", "interface", "lost: name weir-client.Verdict"},
		},
	}} {
		c := clientPackages[i]
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			edited := func(e edit) []string {
				dir := t.TempDir()
				for name, text := range tt.files {
					path := filepath.Join(dir, name)
					must(t, os.MkdirAll(filepath.Dir(path), 0o700))
					must(t, os.WriteFile(path, []byte(strings.Replace(text, e.old, e.edit, 1)), 0o600))
				}
				return c.facts(t, dir)
			}
			released := edited(edit{})
			for _, e := range tt.edits {
				got := breaks(released, edited(e))
				if e.broken == "" && len(got) > 0 || e.broken != "" && !slices.Contains(got, e.broken) {
					t.Errorf("%q in place of %q breaks %q, want %q", e.edit, e.old, got, e.broken)
				}
			}
		})
	}
}
