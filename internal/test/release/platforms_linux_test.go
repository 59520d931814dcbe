//go:build slow

package release

import (
	"bytes"
	"cmp"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

type importerFunc func(path string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }

// go vet would compile all dependencies for each platform, which takes minutes. Their declarations are enough here.
func TestOtherPlatformsTypeCheck(t *testing.T) {
	t.Parallel()
	for _, platform := range []string{"darwin/arm64", "windows/amd64", "linux/arm64"} {
		system, arch, _ := strings.Cut(platform, "/")
		list := host(t)("go", "list", "-deps", "-json=Dir,ImportPath,GoFiles,ImportMap", "./cmd/weir", "./client", "./node/nodetest")
		list.Dir, list.Env = "../../..", append(os.Environ(), "GOOS="+system, "GOARCH="+arch, "CGO_ENABLED=0")
		list.Stderr = t.Output()
		out, err := list.Output()
		if err != nil {
			t.Fatalf("%s: go list: %v", platform, err)
		}
		positions, checked := token.NewFileSet(), map[string]*types.Package{"unsafe": types.Unsafe}
		for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
			var p struct {
				Dir, ImportPath string
				GoFiles         []string
				ImportMap       map[string]string
			}
			if err := packages.Decode(&p); err != nil {
				t.Fatal(err)
			}
			if p.ImportPath == "unsafe" {
				continue
			}
			var files []*ast.File
			for _, name := range p.GoFiles {
				file, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
				if err != nil {
					t.Fatal(err)
				}
				files = append(files, file)
			}
			own := strings.HasPrefix(p.ImportPath, "github.com/weir-io/weir")
			cfg := types.Config{
				IgnoreFuncBodies: !own, Sizes: types.SizesFor("gc", arch),
				Importer: importerFunc(func(path string) (*types.Package, error) { return checked[cmp.Or(p.ImportMap[path], path)], nil }),
				Error: func(err error) {
					if own {
						t.Errorf("%s: %v", platform, err)
					}
				},
			}
			checked[p.ImportPath], _ = cfg.Check(p.ImportPath, positions, files, nil) // Error has reported it
		}
	}
}
