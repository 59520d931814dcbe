//go:build slow

package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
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

// The last two releases' own tests of the SDKs pass with this tree's packages, but for the listed differences.
// -short runs only the last release's tests of middleware that need no cluster.
// The test is not parallel: it needs the processors.
func TestReleasedTestsOfTheSDKs(t *testing.T) {
	here, err := filepath.Abs(root)
	must(t, err)
	releases := releasesWith(t, "clients")
	for _, r := range releases[len(releases)-2:] {
		t.Run(string(r)+"/packages", func(t *testing.T) {
			tree := r.treeForSDKTests(t)
			if !exists(sdkTools) && os.Getenv("CI") != "true" {
				t.Skip("run sdk/install.sh")
			}
			cmd := exec.CommandContext(t.Context(), "bash", filepath.Join(here, "sdk/test/run.sh"), "-rfEp", "--color=no")
			if testing.Short() {
				cmd.Args = append(cmd.Args, "test_django.py", "test_layouts.py", "test_client.py::test_node_client[middleware.test.cjs]")
			}
			cmd.Env = append(os.Environ(), "RELEASE_TREE="+tree)
			r.judgeTests(t, cmd)
		})
		t.Run(string(r)+"/java", func(t *testing.T) {
			released := filepath.Join(r.treeForSDKTests(t), "sdk")
			_, err := exec.LookPath("mvn")
			if err != nil || testing.Short() || !exists(filepath.Join(released, "java")) {
				t.Skip("this needs Maven, a release with the Java client, and `make compat` without -short")
			}
			sdk := t.TempDir()
			source := filepath.Join(sdk, "java/src/main")
			must(t, os.CopyFS(sdk, os.DirFS(released)))
			must(t, os.RemoveAll(source))
			must(t, os.CopyFS(source, os.DirFS(filepath.Join(here, "sdk/java/src/main"))))
			cmd := exec.CommandContext(t.Context(), "bash", filepath.Join(here, "sdk/java/maven.sh"), "test")
			cmd.Dir = filepath.Join(sdk, "java")
			cmd.Env = append(os.Environ(), "CI=true", "PATH="+filepath.Join(here, "bin")+":"+os.Getenv("PATH"))
			r.judgeTests(t, cmd)
		})
	}
}

// treeForSDKTests returns the release's tree. A shared case of v0.7.0 compares a whole problem document, so it is edited
// to accept the member error, which that document has gained since.
func (r release) treeForSDKTests(t *testing.T) string {
	tree := r.tree(t)
	if r == "v0.7.0" {
		path := filepath.Join(tree, "sdk/test/cases.json")
		text, err := os.ReadFile(path)
		must(t, err)
		const last = `\"violated-policies\":[\"two\"]`
		edited := strings.Replace(string(text), last+"}", last+`,\"error\":{<any>}}`, 1)
		must(t, os.WriteFile(path, []byte(edited), 0o600))
	}
	return tree
}

// judgeTests runs tests of the release, and compares their failures with the listed differences.
func (r release) judgeTests(t *testing.T, cmd *exec.Cmd) {
	const list = "testdata/differences/sdk-tests.txt"
	text, err := os.ReadFile(list)
	must(t, err)
	var expected []string
	for line := range strings.Lines(string(text)) {
		fields := strings.Split(strings.TrimSpace(line), " | ")
		if len(fields) == 3 && fields[0] == string(r) {
			expected = append(expected, fields[1])
		}
	}
	output, err := cmd.CombinedOutput()
	failures := 0
	for _, pattern := range failedTest {
		for _, match := range pattern.FindAllStringSubmatch(string(output), -1) {
			failures++
			if !slices.Contains(expected, match[1]) {
				t.Errorf("%s of %s fails: mend the package, or give the reason in %s", match[1], r, list)
			}
		}
	}
	for _, match := range passedTest.FindAllStringSubmatch(string(output), -1) {
		if slices.Contains(expected, match[1]) {
			t.Errorf("%s of %s passes: remove it from %s", match[1], r, list)
		}
	}
	if err != nil && failures == 0 {
		t.Errorf("the tests have not run: %v", err)
	}
	if t.Failed() {
		t.Logf("%s", output)
	}
}
