package repo

import (
	"maps"
	"strings"
	"testing"
)

// readmeProgram is the folder of the program that enforces the README's policy in an embedded node.
const readmeProgram = "examples/site"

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

func TestEmbeddedExampleChecksTheDomainOfTheReadme(t *testing.T) {
	t.Parallel()
	program := read(t, readmeProgram+"/main.go")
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
