//go:build slow

package examples

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

const policies = `domain: site
policies:
  - name: orders
    match: {path: /v1/orders/**}
    key: [client_ip]
    limits: [{algorithm: sliding_log, rate: 3/1h}]
  - name: billed
    match: {path: /billed}
    key: []
    meter: true
    limits: [{algorithm: sliding_log, rate: 100/24h}]
  - name: shut
    match: {path: /shut}
    key: []
    limits: [{algorithm: token_bucket, rate: 0/s}]
    response: {status: 503}
`

// unpacked is where fetch.sh puts the proxies.
const unpacked = "../../dist/proxies"

// program finds a proxy that is installed or unpacked, or skips the test.
func program(t testing.TB, name string) string {
	t.Helper()
	if name == "traefik" {
		return process.Pinned(t, "../../dist/gateways/traefik", "deploy/examples/fetch-gateways.sh")
	}
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	for _, dir := range []string{"usr/sbin", "usr/bin"} {
		if path, err := filepath.Abs(filepath.Join(unpacked, dir, name)); err == nil {
			if _, err := os.Stat(path); err == nil {
				return path
			}
		}
	}
	t.Skipf("%s is not here: install it, or run deploy/examples/fetch.sh on Debian", name)
	return ""
}

// A site is a cluster, a service that answers everything, and a proxy before it.
type site struct {
	cluster *nodetest.Cluster
	service *httptest.Server
	client  *http.Client
	// The folder that stands for /etc/weir if the nodes have TLS and credentials.
	etc string
	// ca issues the certificates of the nodes. It is nil without TLS.
	ca *certs.Authority
	// nodes has the HTTP addresses that the proxies ask in place of the cluster's, if it is not empty.
	nodes []string
	// edit changes every file of an example, if it is not nil.
	edit *strings.Replacer
	// listenOptions follow the address in nginx's directive listen.
	listenOptions string
}

// nodeAddr returns the HTTP address that stands for the i-th node of an example.
func (s *site) nodeAddr(i int) string {
	if len(s.nodes) > 0 {
		return s.nodes[i%len(s.nodes)]
	}
	return s.cluster.Nodes[i%len(s.cluster.Nodes)].Addresses().HTTP
}

func newSite(t testing.TB, nodes int, policies string) *site {
	t.Helper()
	return newSiteOf(t, nodes, policies, func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Errorf("the service reads its request: %v", err)
		}
		_, _ = fmt.Fprintf(w, "served %s %s", r.Method, body)
	})
}

// newSiteOf is newSite with another service.
func newSiteOf(t testing.TB, nodes int, policies string, service http.HandlerFunc, changes ...func(*node.Config)) *site {
	t.Helper()
	s := &site{cluster: nodetest.Start(t, nodes, changes...), client: &http.Client{Timeout: 10 * time.Second}}
	s.cluster.Apply(s.cluster.Nodes[0], policies)
	s.service = httptest.NewServer(service)
	t.Cleanup(s.service.Close)
	t.Cleanup(s.client.CloseIdleConnections)
	return s
}

// configure writes an example's file into a folder, with the addresses of s and what else
// is to be replaced, and returns its path.
func (s *site) configure(t testing.TB, file, dir string, replace map[string]string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if s.etc != "" {
		text = bytes.ReplaceAll(secured(text), []byte("/etc/weir"), []byte(s.etc))
	}
	if s.edit != nil {
		text = []byte(s.edit.Replace(string(text)))
	}
	all := map[string]string{"127.0.0.1:8080": strings.TrimPrefix(s.service.URL, "http://")}
	for i, addr := range []string{"127.0.0.1:7072", "127.0.0.1:7172", "127.0.0.1:7272"} {
		all[addr] = s.nodeAddr(i)
	}
	maps.Copy(all, replace)
	for old, new := range all {
		if !bytes.Contains(text, []byte(old)) {
			if _, own := replace[old]; own {
				t.Fatalf("%s has no %q to replace", file, old)
			}
			continue
		}
		text = bytes.ReplaceAll(text, []byte(old), []byte(new))
	}
	path := filepath.Join(dir, filepath.Base(file))
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// secured returns an example with its lines for TLS and a key in use.
func secured(text []byte) []byte {
	return regexp.MustCompile(`(?m)^(\s*)(#|--)secure `).ReplaceAll(text, []byte("$1"))
}

// run runs a proxy until the test ends, and returns when it listens at addr.
func run(t testing.TB, addr, dir, name string, args ...string) {
	t.Helper()
	cmd := exec.Command(name, args...)
	libraries, err := filepath.Glob(filepath.Join(unpacked, "usr/lib/*-linux-gnu"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range libraries {
		if libraries[i], err = filepath.Abs(libraries[i]); err != nil {
			t.Fatal(err)
		}
	}
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "LD_LIBRARY_PATH="+strings.Join(libraries, ":"), "HOME="+dir, "XDG_CONFIG_HOME="+dir, "XDG_DATA_HOME="+dir)
	process.Launch(t, cmd).AwaitListener(t, addr)
}

// An answer is what a client got from the proxy.
type answer struct {
	status int
	header http.Header
	body   string
}

// get sends a request to the proxy; headers are names and values in turn.
func (s *site) get(t testing.TB, addr, target string, headers ...string) answer {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+addr, strings.NewReader("hello"))
	if err != nil {
		t.Fatal(err)
	}
	r.URL.Opaque = target // as it is, dots and escapes too
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	resp, err := s.client.Do(r)
	if err != nil {
		t.Fatalf("%.60s: %v", target, err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer{resp.StatusCode, resp.Header, string(body)}
}
