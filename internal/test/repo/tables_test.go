package repo

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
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
	for _, key := range captures(`(?m)^(  "?/\S+|    (?:get|put|post|patch|delete)):$`, read(t, "internal/api/openapi/openapi.yaml")) {
		if key = strings.Trim(key, ` "`); strings.HasPrefix(key, "/") {
			path = key
		} else {
			described = append(described, strings.ToUpper(key)+" "+path)
		}
	}
	compare(t, "the table of routes in docs/api.md", listed, described)
}

// betweenNodes are the services that only other nodes and regions call.
var betweenNodes = []protoreflect.Name{"Peer", "Control", "RegionLink", "RegionInvitations"}

// The table of calls has every call of every service for clients, as the descriptors list them.
func TestCallsTable(t *testing.T) {
	t.Parallel()
	var listed, described []string
	for line := range strings.Lines(section(t, "docs/api.md", "gRPC")) {
		for _, call := range quoted(line, 1) {
			listed = append(listed, strings.TrimSpace(strings.Split(line, "|")[1])+"."+call)
		}
	}
	protoregistry.GlobalFiles.RangeFilesByPackage("weir.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			if slices.Contains(betweenNodes, service.Name()) {
				continue
			}
			for _, call := range namesOf(service.Methods()) {
				described = append(described, string(service.Name())+"."+call)
			}
		}
		return true
	})
	compare(t, "the table of calls in docs/api.md", listed, described)
}

// The tables of a request and a verdict have the fields and the reasons that the descriptors list.
func TestFieldsTables(t *testing.T) {
	t.Parallel()
	fields := func(m protoreflect.ProtoMessage) []string { return namesOf(m.ProtoReflect().Descriptor().Fields()) }
	words := func(e protoreflect.Enum, prefix string) (all []string) {
		for _, name := range namesOf(e.Descriptor().Values())[1:] { // the first one is "unspecified"
			all = append(all, strings.ToLower(strings.TrimPrefix(name, prefix)))
		}
		return all
	}
	for _, tt := range []struct {
		heading, firstColumn string
		described            []string
	}{
		{"A request", "field", fields(new(weirv1.CheckRequest))},
		{"A verdict", "field", fields(new(weirv1.CheckResponse))},
		{"A verdict", "reason", words(weirv1.Reason(0), "REASON_")},
		// Only the Go client gives the reason no_answer.
		{"A verdict", "degraded_reason", append(words(weirv1.DegradedReason(0), "DEGRADED_REASON_"), "no_answer")},
	} {
		_, table, _ := strings.Cut(section(t, "docs/api.md", tt.heading), "\n| "+tt.firstColumn+" |")
		table, _, _ = strings.Cut(table, "\n\n")
		compare(t, "the table of each "+tt.firstColumn+" under \""+tt.heading+"\" in docs/api.md", quoted(table, 0), tt.described)
	}
}

// namesOf returns the names in a list of descriptors.
func namesOf[D protoreflect.Descriptor](list interface {
	Len() int
	Get(int) D
}) (names []string) {
	for i := range list.Len() {
		names = append(names, string(list.Get(i).Name()))
	}
	return names
}
