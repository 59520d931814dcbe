package integration

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/base/netstack/grpcdial"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// document returns policies of a domain. The second can never win, which gives a warning.
func document(domain string) string {
	return "domain: " + domain + `
policies:
  - name: pace
    key: [client]
    limits: [{algorithm: fixed_window, rate: 1000/30d}]
    adapt: {signal: orders, latency: 1s}
  - {name: jobs, key: [job], limits: [{algorithm: concurrency, permits: 1000}]}
  - {name: first, group: g, priority: 2, key: [user], limits: [{algorithm: fixed_window, rate: 9/s}]}
  - {name: hidden-in-` + domain + `, group: g, priority: 1, key: [user], limits: [{algorithm: fixed_window, rate: 9/s}]}
`
}

// A secured is a node with TLS and auth on, and policies in the domains shop and blog.
type secured struct {
	*node.Node
	t     *testing.T
	cfg   node.Config
	ca    *certs.Authority
	trust *tls.Config
	admin *caller
}

func startSecured(t *testing.T, changes ...func(*node.Config)) *secured {
	t.Helper()
	dir, valid := t.TempDir(), certs.ValidFor(time.Now(), time.Hour)
	s := &secured{t: t, cfg: nodetest.Config(t, "a"), ca: must(certs.NewAuthority(dir, valid))}
	files := must(s.ca.IssueNode("a", nil, valid))
	s.cfg.Auth, s.cfg.RESPDomain = "on", "shop"
	s.cfg.TLSCA, s.cfg.TLSCert, s.cfg.TLSKey = dir+"/ca.crt", files.Cert, files.Key
	for _, change := range changes {
		change(&s.cfg)
	}
	s.trust = &tls.Config{RootCAs: certs.Pool(must(certs.Read(s.cfg.TLSCA))...), MinVersion: tls.VersionTLS12}
	s.Node = must(node.Start(t.Context(), s.cfg))
	t.Cleanup(s.Kill)
	nodetest.Eventually(t, "the node is ready", s.Ready)

	first := must(weirv1.NewAuthClient(s.as("").conn).Bootstrap(t.Context(), &weirv1.BootstrapRequest{}))
	s.admin = s.as(first.GetKey())
	must(s.admin.ApplyPolicies(s.admin.ctx, &weirv1.ApplyPoliciesRequest{
		Documents: []*weirv1.Document{{Text: document("shop")}, {Text: document("blog")}},
	}))
	return s
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// key makes a principal. roles and domains have commas between their items.
func (s *secured) key(name, roles, domains string, life time.Duration) *weirv1.NewKeyResponse {
	in := &weirv1.CreateKeyRequest{Name: name, Roles: strings.Split(roles, ","), Domains: strings.Split(domains, ",")}
	if life > 0 {
		in.ExpiresIn = durationpb.New(life)
	}
	return must(s.admin.CreateKey(s.admin.ctx, in))
}

// with returns the caller of a new principal.
func (s *secured) with(roles, domains string) *caller {
	name := strings.NewReplacer(",", ".", "*", "all").Replace(roles + "-of-" + domains)
	return s.as(s.key(name, roles, domains, 0).GetKey())
}

// A caller asks a node with one credential.
type caller struct {
	weirv1.LimiterClient
	weirv1.AdminClient
	weirv1.AuthClient
	node *secured
	key  string
	ctx  context.Context // has the key
	tls  *tls.Config
	conn *grpc.ClientConn
	web  *http.Client
}

func (s *secured) as(key string, own ...tls.Certificate) *caller {
	c := &caller{node: s, key: key, ctx: s.t.Context(), tls: s.trust.Clone()}
	if c.tls.Certificates = own; key != "" {
		c.ctx = metadata.AppendToOutgoingContext(c.ctx, "authorization", "Bearer "+key)
	}
	c.conn = must(grpcdial.NewClient(s.Addresses().GRPC, grpc.WithTransportCredentials(credentials.NewTLS(c.tls))))
	c.LimiterClient, c.AdminClient = weirv1.NewLimiterClient(c.conn), weirv1.NewAdminClient(c.conn)
	c.AuthClient = weirv1.NewAuthClient(c.conn)
	c.web = &http.Client{Transport: &http.Transport{DialContext: netstack.Dialer(), TLSClientConfig: c.tls}}
	s.t.Cleanup(func() { _ = c.conn.Close(); c.web.CloseIdleConnections() })
	return c
}

// http sends "METHOD /path" with a body and pairs of fields.
func (c *caller) http(call, body string, fields ...string) (status int, answer string) {
	method, path, _ := strings.Cut(call, " ")
	r := must(http.NewRequestWithContext(c.ctx, method, "https://"+c.node.Addresses().HTTP+path, strings.NewReader(body)))
	if c.key != "" {
		r.Header.Set("Authorization", "Bearer "+c.key)
	}
	for field := range slices.Chunk(fields, 2) {
		r.Header.Set(field[0], field[1])
	}
	got := must(c.web.Do(r))
	defer func() { _ = got.Body.Close() }()
	if got.Header.Get("Content-Type") == "text/event-stream" { // which has no end
		return got.StatusCode, ""
	}
	return got.StatusCode, string(must(io.ReadAll(got.Body)))
}

// A redis is a connection of the Redis protocol.
type redis struct {
	conn *tls.Conn
	in   *bufio.Reader
}

func (c *caller) redis() *redis {
	conn := must(bubble.DialTLS(c.ctx, c.node.Addresses().RESP, c.tls))
	c.node.t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	return &redis{conn, bufio.NewReader(conn)}
}

// do sends commands as one pipeline, with a blank between arguments, and returns the first line of each reply.
func (r *redis) do(commands ...string) (replies []string) {
	var out []byte
	for _, command := range commands {
		args := strings.Split(command, " ")
		out = fmt.Appendf(out, "*%d\r\n", len(args))
		for _, a := range args {
			out = fmt.Appendf(out, "$%d\r\n%s\r\n", len(a), a)
		}
	}
	must(r.conn.Write(out))
	for range commands {
		replies = append(replies, r.reply())
	}
	return replies
}

func (r *redis) reply() string {
	line, n := strings.TrimSpace(must(r.in.ReadString('\n'))), 0
	_, _ = fmt.Sscan(line[1:], &n)
	switch line[0] {
	case '$':
		must(r.in.Discard(n + 2))
	case '%':
		n *= 2
		fallthrough
	case '*':
		for range n {
			r.reply()
		}
	}
	return line
}
