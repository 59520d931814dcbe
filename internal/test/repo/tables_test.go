package repo

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These tests compare the reference tables of the documentation with the code.

// section returns what a page has under a heading of the second level.
func section(t *testing.T, page, heading string) string {
	t.Helper()
	_, text, ok := strings.Cut(read(t, page), "\n## "+heading+"\n")
	if !ok {
		t.Fatalf("%s has no heading %q", page, heading)
	}
	text, _, _ = strings.Cut(text, "\n## ")
	return text
}

// captures returns the first group of every match of a pattern.
func captures(pattern, text string) (all []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

// quoted returns what the tables of a text have in backquotes in one column, counted from 0.
func quoted(text string, column int) (all []string) {
	for line := range strings.Lines(text) {
		if cells := strings.Split(line, "|"); cells[0] == "" && len(cells) > column+1 {
			all = append(all, captures("`([^`]+)`", cells[column+1])...)
		}
	}
	return all
}

// compare reports every name that only one of a table and the code has.
func compare(t *testing.T, table string, listed, actual []string) {
	t.Helper()
	if len(actual) == 0 {
		t.Fatalf("found nothing in the code to compare %s with", table)
	}
	for _, name := range actual {
		if !slices.Contains(listed, name) {
			t.Errorf("%s lacks %s", table, name)
		}
	}
	for _, name := range listed {
		if !slices.Contains(actual, name) {
			t.Errorf("%s has %s, which does not exist", table, name)
		}
	}
}

// The metrics are read from the source, because a node shows some only after their first event.
func TestMetricsTable(t *testing.T) {
	t.Parallel()
	var listed, defined []string
	for _, metric := range quoted(read(t, "docs/metrics.md"), 0) {
		name, _, _ := strings.Cut(metric, "{")
		listed = append(listed, name)
	}
	for _, p := range packages(t) {
		if !slices.Contains(p.Imports, "github.com/prometheus/client_golang/prometheus") {
			continue
		}
		for _, file := range p.files() {
			defined = append(defined, captures(`"(weir_[a-z0-9_]+)"`, read(t, file))...)
		}
	}
	compare(t, "docs/metrics.md", listed, defined)
}

// The routes are read from the OpenAPI description, which package openapi compares with a node.
func TestRoutesTable(t *testing.T) {
	t.Parallel()
	var listed, described []string
	for _, route := range quoted(section(t, "docs/api.md", "HTTP"), 0) {
		methods, path, _ := strings.Cut(route, " ")
		for method := range strings.SplitSeq(methods, ",") {
			listed = append(listed, method+" "+path)
		}
	}
	var path string
	for _, key := range captures(`(?m)^(  "?/\S+|    (?:get|put|post|patch|delete)):$`, read(t, "api/openapi/openapi.yaml")) {
		if key = strings.Trim(key, ` "`); strings.HasPrefix(key, "/") {
			path = key
		} else {
			described = append(described, strings.ToUpper(key)+" "+path)
		}
	}
	compare(t, "the table of routes in docs/api.md", listed, described)
}

func TestCallsTable(t *testing.T) {
	t.Parallel()
	for _, service := range []string{"Limiter", "Admin", "Auth", "Audit", "Watch", "Security"} {
		rows := captures(`(?m)^(\| `+service+` \|.*)$`, section(t, "docs/api.md", "gRPC"))
		calls := captures(`(?m)^ +rpc (\w+)\(`, read(t, "proto/weir/v1/"+strings.ToLower(service)+".proto"))
		compare(t, "the table of "+service+"'s calls in docs/api.md", quoted(strings.Join(rows, "\n"), 1), calls)
	}
}
