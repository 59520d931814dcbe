//go:build slow

package compat

import (
	"os"
	"slices"
	"strings"
	"testing"
)

const breaksFile = "testdata/breaks.txt"

// deliberateBreaks returns what breaksFile lists for one check.
func deliberateBreaks(t *testing.T, check string) (entries []string) {
	t.Helper()
	text, err := os.ReadFile(breaksFile)
	must(t, err)
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		fields := strings.Split(line, " | ")
		if len(fields) != 3 {
			t.Fatalf("%s: write %q as CHECK | DIFFERENCE | REASON", breaksFile, line)
		}
		if fields[0] == check {
			entries = append(entries, fields[1])
		}
	}
	return entries
}

// compareBreaks fails the test unless the differences from the last release are those that breaksFile lists for a check.
func compareBreaks(t *testing.T, check string, found []string) {
	t.Helper()
	compareTriedBreaks(t, check, found, func(string) bool { return true })
}

// compareTriedBreaks is compareBreaks for a check that has tried only some of the listed entries.
func compareTriedBreaks(t *testing.T, check string, found []string, tried func(entry string) bool) {
	t.Helper()
	listed := deliberateBreaks(t, check)
	for _, entry := range found {
		if !slices.Contains(listed, entry) {
			t.Errorf("a program of %s may fail; undo the change, or add this to %s:\n%s | %s | REASON", lastRelease(t), breaksFile, check, entry)
		}
	}
	for _, entry := range listed {
		if tried(entry) && !slices.Contains(found, entry) {
			t.Errorf("%s lists a difference that is gone; remove its line: %s", breaksFile, entry)
		}
	}
}
