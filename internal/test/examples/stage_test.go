//go:build slow

package examples_test

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/certstest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// morePolicies follow those of an example.
const morePolicies = `
  - name: closed
    match: {path: [/closed/**, /mount/closed, /café]}
    key: []
    limits: [{algorithm: token_bucket, rate: 0/s}]
  - name: own-answer
    match: {path: /own}
    key: []
    limits: [{algorithm: token_bucket, rate: 0/s}]
    response: {status: 401, body: sign in, headers: {x-plan: free, cache-control: private}}
  - name: by-address
    match: {client_ip: 203.0.113.9}
    key: []
    limits: [{algorithm: token_bucket, rate: 0/s}]
  - name: by-user
    match: {user: zoë}
    key: []
    limits: [{algorithm: token_bucket, rate: 0/s}]
`

// A language is one example.
type language struct {
	name, service, mounted string   // its folder in examples, and its programs
	run                    []string // the interpreter
	recent                 []string // arguments with which that fails if it is too old
}

var languages = []language{
	{"python", "service.py", "mounted.py", []string{"python3", "-B"}, []string{"-c", "import wsgiref.types"}},
	{"node", "service.cjs", "mounted.cjs", []string{"node"}, []string{"-e", "process.exit(+(parseInt(process.versions.node) < 18))"}},
}

// A stage is an example and a node with its policies, TLS and credentials.
type stage struct {
	language
	dir, url, ca, key string
}

func newStage(t *testing.T, l language) *stage {
	if err := exec.CommandContext(t.Context(), l.run[0], l.recent...).Run(); err != nil {
		t.Skipf("%s is missing or too old: %v", l.run[0], err)
	}
	s := &stage{language: l, dir: filepath.Join("../../../examples", l.name)}
	for _, dir := range []string{s.dir, "testdata"} {
		must(os.ReadDir(dir)) // so that go test notices a change of their files
	}
	ca := certstest.New(t)
	cfg, files := nodetest.Config(t, "n1"), ca.Node("n1")
	cfg.TLSCA, cfg.TLSCert, cfg.TLSKey, cfg.Auth = ca.Files.Cert, files.Cert, files.Key, "on"
	n := must(node.Start(t.Context(), cfg)) // nodetest.Start asks what needs a credential
	t.Cleanup(n.Kill)
	poll.Eventually(t, "the node is ready", n.Ready)
	s.url, s.ca = "https://"+n.Addresses().HTTP, ca.Files.Cert

	c := must(client.New([]string{n.Addresses().GRPC}, client.WithTLS(&tls.Config{RootCAs: certs.Pool(ca.Certificate)})))
	defer func() { _ = c.Close() }()
	auth := weirv1.NewAuthClient(c.Conn())
	first := must(auth.Bootstrap(t.Context(), &weirv1.BootstrapRequest{}))
	admin := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+first.GetKey())
	policies := &weirv1.Document{Text: string(must(os.ReadFile(s.dir+"/policies.yaml"))) + morePolicies}
	must(weirv1.NewAdminClient(c.Conn()).ApplyPolicies(admin, &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{policies}}))
	key := &weirv1.CreateKeyRequest{Name: "service", Roles: []string{"limiter"}, Domains: []string{"site", "typo"}}
	s.key = must(auth.CreateKey(admin, key)).GetKey()
	return s
}

// A service is a running program of an example.
type service struct {
	*process.Process
	t    *testing.T
	addr string
}

// start runs a program. env replaces the settings that lead to the stage's node.
func (s *stage) start(t *testing.T, program string, env ...string) *service {
	cmd := exec.CommandContext(t.Context(), s.run[0], slices.Concat(s.run[1:], []string{program})...)
	cmd.Env = slices.Concat(os.Environ(), []string{
		"PORT=0", "PYTHONPATH=" + s.dir, "WEIR_NODES=" + s.url, "WEIR_TLS_CA=" + s.ca, "WEIR_KEY=" + s.key,
		"WEIR_DOMAIN=site", "WEIR_NO_ANSWER=open", "WEIR_TIMEOUT_MS=60000",
	}, env)
	out := must(cmd.StdoutPipe())
	p := process.Launch(t, cmd)
	url, _ := bufio.NewReader(out).ReadString('\n') // empty if it has refused its settings
	return &service{p, t, strings.TrimPrefix(strings.TrimSpace(url), "http://")}
}

// get sends a target and lines of fields as they are spelled.
func (s *service) get(target string, fields ...string) (resp *http.Response, body string) {
	s.t.Helper()
	conn, err := net.Dial("tcp", s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(poll.Patience))
	head := slices.Concat([]string{"GET " + target + " HTTP/1.1", "Host: shop.example"}, fields, []string{"", ""})
	_, _ = io.WriteString(conn, strings.Join(head, "\r\n")) // an error shows in the answer
	if resp, err = http.ReadResponse(bufio.NewReader(conn), nil); err != nil {
		s.t.Fatalf("%.80s: %v", target, err)
	}
	return resp, string(must(io.ReadAll(resp.Body)))
}

// want checks the status of the answer to a target.
func (s *service) want(status int, target string, fields ...string) {
	s.t.Helper()
	if resp, body := s.get(target, fields...); resp.StatusCode != status {
		s.t.Errorf("%.80q %.80q: got %d %.200q, want %d", target, fields, resp.StatusCode, body, status)
	}
}

// wantLogged checks that the log has a text once.
func (s *service) wantLogged(text string) {
	s.t.Helper()
	if log := s.Logged(); strings.Count(log, text) != 1 {
		s.t.Errorf("want %q once in the log:\n%s", text, log)
	}
}
