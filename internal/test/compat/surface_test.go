package compat

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	reflection "google.golang.org/grpc/reflection/grpc_reflection_v1"

	"github.com/weir-io/weir/internal/test/volume"
)

// Every command, flag, variable, setting, route, service, metric and label of a release is still there.
func TestSurface(t *testing.T) {
	t.Parallel()
	forReleases(t, "", func(t *testing.T, r release) {
		text, err := os.ReadFile(r.testdata("surface.txt"))
		must(t, err)
		released := strings.Split(strings.TrimSpace(string(text)), "\n")
		present := surfaceOf(t, thisTree, released)
		for _, line := range released {
			if !slices.Contains(present, line) && !isHiddenFlag(t, line) {
				t.Errorf("release %s has %q, and this tree does not", r, line)
			}
		}
	})
}

// isHiddenFlag reports whether a line names a flag that the binary takes although its help does not show it.
func isHiddenFlag(t *testing.T, line string) bool {
	words, isFlag := strings.CutPrefix(line, "flag ")
	if !isFlag {
		return false
	}
	args := strings.Fields(words)
	for _, value := range []string{"", "=1"} {
		given := append(slices.Clone(args[:len(args)-1]), args[len(args)-1]+value, "--help")
		if _, err := command(t, "", thisTree.binary(t), given...); err == nil {
			return true
		}
	}
	return false
}

// surfaceOf returns what programs can name of a release, as sorted lines. known are such lines of another
// release, whose routes are looked for too.
func surfaceOf(t *testing.T, r release, known []string) []string {
	lines := slices.Concat(commandsOf(t, r.binary(t), nil), servedBy(t, r.binary(t), known), describe(t, r))
	slices.Sort(lines)
	return slices.Compact(lines)
}

var (
	helpCommand  = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*(?: [a-z][a-z-]*)*)(?: [<\[]\S*)*  +[A-Z]`)
	helpFlag     = regexp.MustCompile(`(?m)^  (?:(-\w), |    )?(--(?:\[no-\])?[a-z][a-z0-9-]*)`)
	helpVariable = regexp.MustCompile(`WEIR_[A-Z_]+`)
)

// commandsOf returns the commands below some words with their flags and variables, as the help shows them.
func commandsOf(t *testing.T, binary string, words []string) (lines []string) {
	help := run(t, "", binary, append(slices.Clone(words), "--help")...)
	_, help, _ = strings.Cut(help, "\nFlags:\n") // examples stand before them
	if below := helpCommand.FindAllStringSubmatch(help, -1); len(below) > 0 {
		for _, m := range below {
			lines = append(lines, commandsOf(t, binary, strings.Fields(m[1]))...)
		}
		return lines
	}
	name := strings.Join(words, " ")
	lines = append(lines, "command "+name)
	for _, m := range helpFlag.FindAllStringSubmatch(help, -1) {
		for _, flag := range []string{m[1], strings.Replace(m[2], "[no-]", "", 1), strings.Replace(m[2], "[no-]", "no-", 1)} {
			if flag != "" {
				lines = append(lines, "flag "+name+" "+flag)
			}
		}
	}
	for _, variable := range helpVariable.FindAllString(help, -1) {
		lines = append(lines, "variable "+name+" "+variable)
	}
	return lines
}

var (
	describedPath = regexp.MustCompile(`(?m)^  "?(/\S*?)"?:$`)
	pathParameter = regexp.MustCompile(`\{\w+\}`)
)

// servedBy returns the HTTP routes and gRPC services of a node. It tries the paths of this tree's OpenAPI
// description and those in known: a method that a path does not take is answered with those that it does.
func servedBy(t *testing.T, binary string, known []string) (lines []string) {
	description, err := os.ReadFile(filepath.Join(root, "api/openapi/openapi.yaml"))
	must(t, err)
	var paths []string
	for _, m := range describedPath.FindAllStringSubmatch(string(description), -1) {
		paths = append(paths, m[1])
	}
	for _, line := range known {
		if words := strings.Fields(line); words[0] == "route" {
			paths = append(paths, words[2])
		}
	}
	p := newCluster(t, volume.InMemory(t), 1)[0]
	start(binary, p)
	for _, path := range paths {
		r, _, err := p.request(http.MethodTrace, pathParameter.ReplaceAllString(path, "x"))
		must(t, err)
		for method := range strings.FieldsSeq(strings.ReplaceAll(r.Header.Get("Allow"), ",", " ")) {
			lines = append(lines, "route "+method+" "+path)
		}
	}
	stream, err := reflection.NewServerReflectionClient(p.conn).ServerReflectionInfo(t.Context())
	must(t, err)
	must(t, stream.Send(&reflection.ServerReflectionRequest{MessageRequest: &reflection.ServerReflectionRequest_ListServices{}}))
	listed, err := stream.Recv()
	must(t, err)
	for _, s := range listed.GetListServicesResponse().GetService() {
		lines = append(lines, "service "+s.GetName())
	}
	return lines
}

// describe returns the settings, metrics and labels of a release. /metrics would lack those that nothing has
// counted yet.
func describe(t *testing.T, r release) []string {
	program, err := filepath.Abs("testdata/describe/main.go")
	must(t, err)
	return strings.Split(strings.TrimSpace(run(t, r.tree(t), "go", "run", program, volume.InMemory(t))), "\n")
}
