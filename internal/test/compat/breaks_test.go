//go:build slow

package compat

import (
	"os"
	"slices"
	"strings"
	"testing"
)

const breaksFile = "testdata/breaks.txt"

// deliberateBreaks returns the entries of breaksFile, without their reasons.
func deliberateBreaks(t *testing.T) (entries []string) {
	t.Helper()
	text, err := os.ReadFile(breaksFile)
	must(t, err)
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		entry, _, hasReason := strings.Cut(line, " | ")
		if !hasReason {
			t.Fatalf("%s: %q has no reason", breaksFile, line)
		}
		entries = append(entries, entry)
	}
	return entries
}

// reportBreaks fails the test for each difference from the last release that breaksFile does not list.
func reportBreaks(t *testing.T, found []string) {
	t.Helper()
	deliberate := deliberateBreaks(t)
	for _, entry := range found {
		if !slices.Contains(deliberate, entry) {
			t.Errorf("a program of %s may fail; undo the change, or list it in %s:\n%s", lastRelease(t), breaksFile, entry)
		}
	}
}
