package repo

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const testenvPath = module + "/internal/test/testenv"

// usesEnvironment matches source code that reads variables, passes them to a program, or draws cases by a seed in one.
var usesEnvironment = regexp.MustCompile(`\bos\.(Getenv|LookupEnv|Environ|User\w+Dir)\b|"os/exec"|/kong"|"pgregory.net/rapid"`)

// Without package testenv, a test would follow the user's WEIR_ADDR to a real node, or draw other cases in each run.
func TestTestsDoNotUseTheUsersEnvironment(t *testing.T) {
	t.Parallel()
	all := list(t, "-e", "-tags=slow", "-test", "./...")
	users := map[string]string{} // a file that uses the environment, by the import path of its package
	for _, p := range all {
		for _, file := range p.GoFiles {
			generated := strings.HasSuffix(p.ImportPath, ".test")
			if path := filepath.Join(p.Dir, file); !generated && usesEnvironment.MatchString(read(t, path)) {
				users[p.ImportPath] = path
			}
		}
	}
	isolated := 0
	for _, p := range all {
		folder, isTest := strings.CutSuffix(p.folder(), ".test")
		if !isTest {
			continue
		}
		if slices.ContainsFunc(p.Deps, func(dep string) bool { return strings.HasPrefix(dep, testenvPath) }) {
			isolated++
		} else if i := slices.IndexFunc(p.Deps, func(dep string) bool { return users[dep] != "" }); i >= 0 {
			t.Errorf("the tests of %s use the environment in %s: add the import _ %q to one of them", folder, users[p.Deps[i]], testenvPath)
		}
	}
	if isolated == 0 || len(users) == 0 {
		t.Errorf("go list shows %d isolated test binaries and %d packages that use the environment, want some of both", isolated, len(users))
	}
}

// A program that imports a package of weir, such as nodetest, must keep its environment.
func TestOnlyTestsImportTestenv(t *testing.T) {
	t.Parallel()
	for _, p := range packages(t) {
		if slices.Contains(p.Deps, testenvPath) && p.folder() != "internal/test/suite" {
			t.Errorf("%s depends on %s outside its tests", p.folder(), testenvPath)
		}
	}
}
