//go:build slow

package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// These match the name of a test in the output of pytest, of Node.js and of Maven.
var (
	passedTest = regexp.MustCompile(`(?m)^PASSED (.+)$`)
	failedTest = []*regexp.Regexp{
		regexp.MustCompile(`(?m)^(?:FAILED|ERROR) (test_\w+\.py.*?)(?: - .*)?$`),
		regexp.MustCompile(`(?m)^ *(?:✖|not ok \d+ -) (.*?[^:\n])(?: \([\d.]+ms\))?$`),
		regexp.MustCompile(`(?m)^\[ERROR\] (io\.weir\..+) -- Time elapsed.* <<< (?:FAILURE|ERROR)!$`),
	}
)

// The last release's own tests of the SDKs pass with this tree's packages, but for those in breaksFile.
// -short runs only the tests of middleware that need no cluster.
// The test is not parallel: it needs the processors.
func TestReleasedTestsOfTheSDKs(t *testing.T) {
	here, err := filepath.Abs(root)
	must(t, err)
	tree := lastRelease(t).tree(t)
	t.Run("packages", func(t *testing.T) {
		if !exists(sdkTools) && os.Getenv("CI") != "true" {
			t.Skip("run sdk/install.sh")
		}
		cmd := exec.CommandContext(t.Context(), "bash", filepath.Join(here, "sdk/test/run.sh"), "-rfEp", "--color=no")
		if testing.Short() {
			cmd.Args = append(cmd.Args, "test_django.py", "test_layouts.py", "test_client.py::test_node_client[middleware.test.cjs]")
		}
		cmd.Env = append(os.Environ(), "RELEASE_TREE="+tree)
		runReleasedTests(t, cmd)
	})
	t.Run("java", func(t *testing.T) {
		if _, err := exec.LookPath("mvn"); err != nil || testing.Short() {
			t.Skip("this needs Maven, and `make compat` without -short")
		}
		sdk := t.TempDir()
		source := filepath.Join(sdk, "java/src/main")
		must(t, os.CopyFS(sdk, os.DirFS(filepath.Join(tree, "sdk"))))
		// This is the step of docs/upgrading.md for checks that send no cost to a metered limit, as in run.sh.
		run(t, sdk, "sed", "-i", "/anchor: first_hit/s/{attribute: tokens}/{attribute: tokens, required: false}/", "test/policies.yaml")
		must(t, os.RemoveAll(source))
		must(t, os.CopyFS(source, os.DirFS(filepath.Join(here, "sdk/java/src/main"))))
		// The release's POM may name an older Java than this tree's sources need.
		cmd := exec.CommandContext(t.Context(), "bash", filepath.Join(here, "sdk/java/maven.sh"),
			"-Dmaven.compiler.release=25", "test")
		cmd.Dir = filepath.Join(sdk, "java")
		cmd.Env = append(os.Environ(), "CI=true", "PATH="+filepath.Join(here, "bin")+":"+os.Getenv("PATH"))
		runReleasedTests(t, cmd)
	})
}

// runReleasedTests runs tests of the last release, and compares their failures with breaksFile.
func runReleasedTests(t *testing.T, cmd *exec.Cmd) {
	output, err := cmd.CombinedOutput()
	var failed []string
	for _, pattern := range failedTest {
		for _, match := range pattern.FindAllStringSubmatch(string(output), -1) {
			failed = append(failed, match[1])
		}
	}
	var passed []string
	for _, match := range passedTest.FindAllStringSubmatch(string(output), -1) {
		passed = append(passed, match[1])
	}
	compareTriedBreaks(t, "sdk-test", failed, func(test string) bool { return slices.Contains(passed, test) })
	if err != nil && len(failed) == 0 {
		t.Errorf("the tests have not run: %v", err)
	}
	if t.Failed() {
		t.Logf("%s", output)
	}
}
