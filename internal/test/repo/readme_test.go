package repo

import (
	"maps"
	"regexp"
	"strings"
	"testing"
)

// readmeProgram is the folder of the program that the README quotes.
const readmeProgram = "examples/site"

// readmeMain returns the function main of readmeProgram.
func readmeMain(t *testing.T) string {
	t.Helper()
	return regexp.MustCompile(`(?ms)^func main\(\) \{$.*?^\}\n`).FindString(read(t, readmeProgram+"/main.go"))
}

// readmeBlock returns the README's first block of some kind.
func readmeBlock(t *testing.T, kind string) string {
	t.Helper()
	for _, b := range blocks(t, kind) {
		if b.page == "README.md" {
			return b.text
		}
	}
	t.Fatalf("the README has no block of %s", kind)
	return ""
}

func TestReadmeQuotesItsProgram(t *testing.T) {
	t.Parallel()
	program := readmeMain(t)
	if got := readmeBlock(t, "go"); got != program {
		t.Errorf("the README has\n%s\nbut %s has\n%s", got, readmeProgram, program)
	}
	domain, _, _ := strings.Cut(strings.TrimPrefix(readmeBlock(t, "yaml"), "domain: "), "\n")
	if !strings.Contains(program, `client.HTTPRequest("`+domain+`"`) {
		t.Errorf("%s does not check the domain %q of the README's policy", readmeProgram, domain)
	}
}

// Without a handler, SIGTERM ends a program before it has handed its counts over.
func TestExamplesWithJoinHandleSIGTERM(t *testing.T) {
	t.Parallel()
	examples := programs(t)
	maps.Copy(examples, exampleBodies(t, "node/embedded/example_test.go"))
	for text, name := range examples {
		if strings.Contains(text, "Join:") && !strings.Contains(text, "syscall.SIGTERM") {
			t.Errorf("%s joins a cluster, but does not handle SIGTERM", name)
		}
	}
}
