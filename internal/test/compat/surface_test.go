//go:build slow

package compat

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	reflection "google.golang.org/grpc/reflection/grpc_reflection_v1"

	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/certstest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
)

// Every command, flag, variable, setting, route, service, metric and label of the last release is still there.
func TestSurface(t *testing.T) {
	t.Parallel()
	released := lastRelease(t).lines(t, "surface.txt")
	present := surfaceOf(t, thisTree, released)
	compareBreaks(t, "surface", slices.DeleteFunc(released, func(line string) bool { return slices.Contains(present, line) }))
}

// lines returns the lines of a recorded file.
func (r release) lines(t *testing.T, name string) []string {
	text, err := os.ReadFile(r.testdata(name))
	must(t, err)
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// surfaceOf returns what programs can name of a release, as sorted lines. known are such lines of another
// release, whose routes are looked for too.
func surfaceOf(t *testing.T, r release, known []string) []string {
	binary := r.binary(t)
	lines := slices.Concat(commandsOf(t, binary, nil), servedBy(t, binary, known), describe(t, r), proxyMetrics(t, binary))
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
	description, err := os.ReadFile(filepath.Join(root, "internal/api/openapi/openapi.yaml"))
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

var (
	proxySeries = regexp.MustCompile(`(?m)^(weir_proxy_\w+)(.*)`)
	labelName   = regexp.MustCompile(`(\w+)="`)
)

// proxyMetrics returns the metrics and labels of `weir proxy` after a request that neither a node nor the service
// has answered.
func proxyMetrics(t *testing.T, binary string) (lines []string) {
	broken := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer broken.Close()
	ca, front, metrics := certstest.New(t), process.Addr(t), process.Addr(t)
	own := ca.Node("proxy")
	p := process.Launch(t, exec.Command(binary, "proxy", "--domain", "shop", "--listen", front, "--status-listen", metrics,
		"--upstream", broken.URL, "--addr", broken.Listener.Addr().String(), "--access-log", "-", "--no-answer", "open",
		"--public-cert", own.Cert, "--public-key", own.Key))
	defer p.Kill()
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: ca.Dialler(certs.Files{})}, Timeout: poll.Patience}
	var page []byte
	for _, url := range []string{"https://" + front, "http://" + metrics + "/metrics"} {
		p.Await(t, url, func() error {
			r, err := web.Get(url)
			if err != nil {
				return err
			}
			page, err = io.ReadAll(r.Body)
			return errors.Join(err, r.Body.Close())
		})
	}
	for _, series := range proxySeries.FindAllStringSubmatch(string(page), -1) {
		lines = append(lines, "metric "+series[1])
		for _, label := range labelName.FindAllStringSubmatch(series[2], -1) {
			lines = append(lines, "label "+series[1]+" "+label[1])
		}
	}
	return lines
}

// describe returns the settings, metrics and labels of a release. /metrics would lack those that nothing has
// counted yet.
func describe(t *testing.T, r release) []string {
	settings := allFeatures(t)
	if r == thisTree {
		lines, err := describeNode(t.Context(), settings)
		must(t, err)
		return lines
	}
	source, err := os.ReadFile("describe_test.go")
	must(t, err)
	_, source, _ = bytes.Cut(source, []byte("package compat"))
	source = append([]byte(`package main; import "fmt"`), source...)
	program := filepath.Join(t.TempDir(), "main.go")
	must(t, os.WriteFile(program, fmt.Appendf(source, describeMain, settings), 0o600))
	return strings.Split(run(t, r.tree(t), "go", "run", program), "\n")
}

const describeMain = `
func main() {
	lines, err := describeNode(context.Background(), %#v)
	if err != nil {
		panic(err)
	}
	fmt.Print(strings.Join(lines, "\n"))
}`

// allFeatures returns settings that turn on every part of a node that has metrics of its own.
func allFeatures(t *testing.T) map[string]any {
	dir, ca, receiver := volume.InMemory(t), certstest.New(t), httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(receiver.Close)
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		must(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	own := ca.Node("n1")
	file("drop.txt", "198.51.100.0/24\n")
	return map[string]any{
		"node_id":         "n1",
		"data_dir":        filepath.Join(dir, "n1"),
		"snapshot":        "file:" + filepath.Join(dir, coldFolder),
		"tls_ca":          ca.Files.Cert,
		"tls_cert":        own.Cert,
		"tls_key":         own.Key,
		"auth":            "on",
		"policies":        file("shop.yaml", slowQuota),
		"policies_follow": true,
		"decision_log":    filepath.Join(dir, "decisions.jsonl"),
		"prices":          []string{"cpu_hour=1", "gib_hour=1"},
		"otlp_endpoint":   receiver.URL,
		"notify":          file("notify.yaml", fmt.Sprintf("receivers: [{name: a, type: slack, url: %q}]", receiver.URL)),
		"feeds":           file("feeds.yaml", "feeds: [{domain: shop, list: drop, file: drop.txt}]"),
	}
}
