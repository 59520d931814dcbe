//go:build slow

package envoy

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/internal/test/volume"
)

const examples = "../../../deploy/examples/envoy/"

var binaries process.Binaries

func TestMain(m *testing.M) {
	defer binaries.Remove()
	m.Run()
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func read(path string) string { return string(must(os.ReadFile(path))) }

// blocks returns the YAML blocks of docs/envoy.md from a heading on.
func blocks(heading string) (all []string) {
	_, page, _ := strings.Cut(read("../../../docs/envoy.md"), "# "+heading+"\n")
	for _, m := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(page, -1) {
		all = append(all, m[1])
	}
	return all
}

// replaced returns a text with the one match of a pattern replaced.
func replaced(t *testing.T, text, pattern, with string) string {
	t.Helper()
	expr := regexp.MustCompile(pattern)
	if n := len(expr.FindAllString(text, -1)); n != 1 {
		t.Fatalf("%d matches of %s, want one in:\n%s", n, pattern, text)
	}
	return expr.ReplaceAllLiteralString(text, with)
}

func indented(block string, spaces int) string {
	return regexp.MustCompile(`(?m)^(.)`).ReplaceAllString(block, strings.Repeat(" ", spaces)+"$1")
}

// A site is nodes in processes of their own, a service, and an Envoy before it.
type site struct {
	t           *testing.T
	weir, envoy string // the programs
	nodes       []*process.Node
	flags       []string // that commands need to talk to the nodes
	service     *httptest.Server
	addr        string // of Envoy

	mu sync.Mutex
	// served has the header of each request that reached the service. It is guarded by mu.
	served []http.Header
}

// newSite starts the nodes and the service. The service answers with the cost that the query names.
func newSite(t *testing.T, nodes int, args ...string) *site {
	s := &site{t: t, envoy: process.Pinned(t, "../../../dist/gateways/envoy", "deploy/examples/fetch-gateways.sh")}
	s.weir, s.nodes = binaries.Of(t, "../../.."), process.Cluster(t, volume.InMemory(t), nodes, args...)
	for _, n := range s.nodes {
		if nodes > 1 {
			n.Args = append(n.Args, "--bootstrap-expect", strconv.Itoa(nodes))
		}
		n.Launch(s.weir)
	}
	s.service = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.served = append(s.served, r.Header)
		w.Header()["X-Cost"] = r.URL.Query()["cost"]
	}))
	t.Cleanup(s.service.Close)
	return s
}

// takeServed returns the headers that the service has got since the last call.
func (s *site) takeServed() (served []http.Header) {
	s.mu.Lock()
	defer s.mu.Unlock()
	served, s.served = s.served, nil
	return served
}

// command runs a command of weir at a node, and returns its output.
func (s *site) command(at *process.Node, args ...string) string {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), s.weir, append(append(args, "--addr", at.GRPC, "--timeout", "2m"), s.flags...)...)
	out, err := process.Output(cmd)
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

// settle waits until all nodes are members, and every partition has its replica.
func (s *site) settle() {
	s.t.Helper()
	for _, n := range s.nodes {
		s.command(n, "cluster", "wait", "--members", strconv.Itoa(len(s.nodes)))
	}
}

func (s *site) file(name, text string) string {
	path := filepath.Join(s.t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

func (s *site) apply(policies string) {
	s.t.Helper()
	s.settle()
	s.command(s.nodes[0], "policy", "apply", "--yes", s.file("policies.yaml", policies))
}

func socketAddress(addr string) string {
	host, port, _ := net.SplitHostPort(addr)
	return "{address: " + host + ", port_value: " + port + "}"
}

// withAddresses returns a text like envoy.yaml with the addresses of the site.
func (s *site) withAddresses(config string) string {
	s.addr = process.Addr(s.t)
	var endpoints []string
	for _, n := range s.nodes {
		endpoints = append(endpoints, socketAddress(n.GRPC))
	}
	config = replaced(s.t, config, `\{address: 0.0.0.0, port_value: 8080}`, socketAddress(s.addr))
	config = replaced(s.t, config, `\{address: 127.0.0.1, port_value: 8000}`, socketAddress(s.service.Listener.Addr().String()))
	return replaced(s.t, config, `\{address: 127.0.0.1, port_value: 7070}`,
		strings.Join(endpoints, "}}\n              - endpoint: {address: {socket_address: "))
}

// start runs Envoy until the test ends.
func (s *site) start(config string) {
	s.t.Helper()
	cmd := exec.Command(s.envoy, "--disable-hot-restart", "--concurrency", "1", "--log-level", "warn", "-c", s.file("envoy.yaml", config))
	process.Launch(s.t, cmd).AwaitListener(s.t, s.addr)
	// Envoy answers once it has checked the nodes' health.
	s.get("/", "X-Api-Key", "first", "X-Cost", "1")
	s.takeServed()
}

var client = &http.Client{Timeout: poll.Patience}

// get sends a request to Envoy, and returns the response without its body. fields are names and values in turn.
func (s *site) get(target string, fields ...string) *http.Response {
	r := must(http.NewRequest(http.MethodGet, "http://"+s.addr+target, nil))
	for i := 0; i < len(fields); i += 2 {
		r.Header.Add(fields[i], fields[i+1])
	}
	resp, err := client.Do(r)
	if err != nil {
		s.t.Error(err)
		return &http.Response{}
	}
	_, _ = io.Copy(io.Discard, resp.Body) // only the head matters
	_ = resp.Body.Close()
	return resp
}

// wantServed sends a request eight times, and compares how many of them reach the service.
func (s *site) wantServed(want int, fields ...string) {
	s.t.Helper()
	for range 8 {
		s.get("/", fields...)
	}
	if got := len(s.takeServed()); got != want {
		s.t.Errorf("with %q, the service got %d of 8 requests, want %d", fields, got, want)
	}
}
