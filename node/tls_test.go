package node_test

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/certstest"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// certifiedBy gives a node a certificate of an authority.
func certifiedBy(ca *certstest.Authority) func(*node.Config) {
	return func(cfg *node.Config) {
		files := ca.Node(cfg.NodeID)
		cfg.TLSCA, cfg.TLSCert, cfg.TLSKey = ca.Files.Cert, files.Cert, files.Key
	}
}

func loggingTo(log *lines) func(*node.Config) {
	return func(cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(log, nil)).With("at", cfg.NodeID) }
}

func awaitLogged(t *testing.T, log *lines, text string, times int) {
	t.Helper()
	nodetest.Eventually(t, "the log to say "+text, func() error {
		if strings.Count(log.String(), text) < times {
			return fmt.Errorf("it has:\n%s", log)
		}
		return nil
	})
}

// startChanged starts one node, which need not get ready.
func startChanged(t *testing.T, id string, changes ...func(*node.Config)) *node.Node {
	t.Helper()
	cfg := nodetest.Config(t, id)
	for _, change := range changes {
		change(&cfg)
	}
	n, err := node.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Kill)
	return n
}

func TestSettingsOfTLS(t *testing.T) { bubble.Run(t, testSettingsOfTLS) }

func testSettingsOfTLS(t *testing.T) {
	ca := certstest.New(t)
	for want, change := range map[string]func(*node.Config){
		"--tls-key: it is missing":                              func(c *node.Config) { c.TLSKey = "" },
		"--tls-ca: it is missing":                               func(c *node.Config) { c.TLSCA = "" },
		"--tls-cert: it is missing":                             func(c *node.Config) { c.TLSCert = "" },
		"--public-key: it is missing":                           func(c *node.Config) { c.PublicCert = c.TLSCert },
		"--tls-client-ca: open":                                 func(c *node.Config) { c.TLSClientCA = c.TLSCA + ".lost" },
		"signed by --tls-ca":                                    func(c *node.Config) { c.TLSCA = certstest.New(t).Files.Cert },
		"node a, but by --node-id or --data-dir this is node b": func(c *node.Config) { c.NodeID = "b" },
	} {
		cfg := nodetest.Config(t, "a")
		certifiedBy(ca)(&cfg)
		change(&cfg)
		refused(t, cfg, want)
	}

	// A node without an id takes its certificate's, and its data directory keeps that.
	cfg := nodetest.Config(t, "eu:a.1")
	certifiedBy(ca)(&cfg)
	cfg.NodeID = ""
	startChanged(t, "", func(c *node.Config) { *c = cfg }).Kill()
	other := ca.Node("b")
	cfg.TLSCert, cfg.TLSKey = other.Cert, other.Key
	refused(t, cfg, "node b, but by --node-id or --data-dir this is node eu:a.1")
}

// greetAs greets a peer port as a node, over TLS unless cfg is nil, and returns an error unless it is accepted.
func greetAs(addr, id string, cfg *tls.Config) (err error) {
	var c net.Conn
	if cfg == nil {
		c, err = netstack.Dial(context.Background(), "tcp", addr)
	} else {
		c, err = bubble.DialTLS(context.Background(), addr, cfg)
	}
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	hello, _ := proto.Marshal(&weirv1.HelloRequest{
		Sender: &weirv1.NodeBoot{NodeId: id, Boot: 1}, Protocol: format.NewestProtocol, RingHash: ring.SettingsHash(),
	})
	if _, err := c.Write(append(binary.BigEndian.AppendUint16([]byte("weir-chck/2\n"), uint16(len(hello))), hello...)); err != nil {
		return err
	}
	var size uint16
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return err
	}
	answer, out := make([]byte, size), &weirv1.HelloResponse{}
	if _, err := io.ReadFull(c, answer); err != nil {
		return err
	}
	if err := proto.Unmarshal(answer, out); err != nil || out.GetRefused() == "" {
		return err
	}
	return fmt.Errorf("refused: %s", out.GetRefused())
}

func TestThePeerPortKnowsItsCallers(t *testing.T) { bubble.Run(t, testThePeerPortKnowsItsCallers) }

func testThePeerPortKnowsItsCallers(t *testing.T) {
	ca, other, log := certstest.New(t), certstest.New(t), new(lines)
	n := nodetest.Start(t, 1, certifiedBy(ca), loggingTo(log)).Nodes[0]
	addr, id := n.Addresses().Peer, n.Config.NodeID
	raftIndex := func() string { return gathered(t, n, "weir_raft_index") }
	awaitLogged(t, log, "all nodes run this release", 1) // the last entry of a start
	before := raftIndex()

	x := ca.Node("x")
	older := ca.Dialler(x)
	older.MaxVersion = tls.VersionTLS12
	for _, test := range []struct {
		name, as string
		cfg      *tls.Config
		want     string // in the error; "" = accepted
	}{
		{"a node", "x", ca.Dialler(x), ""},
		{"plaintext", "x", nil, "the peer speaks TLS"},
		{"TLS 1.2", "x", older, "protocol version"},
		{"another authority", "x", ca.Dialler(other.Node("x")), " "},
		{"no certificate", "x", ca.Dialler(certs.Files{}), " "},
		{"a client's certificate", "shop", ca.Dialler(ca.Client("shop")), " "},
		{"another node's id", "y", ca.Dialler(x), `calls itself "y", but has the certificate of node x`},
	} {
		if err := greetAs(addr, test.as, test.cfg); (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", test.name, err, test.want)
		}
	}
	for _, reason := range []string{"unknown authority", "is a client's", "didn't provide a certificate", "the peer does not"} {
		awaitLogged(t, log, reason, 1)
	}

	// Node x has greeted as itself, and speaks for others.
	self := &peer.Identity{Process: event.Process{ID: "x", Boot: 1}, ClusterID: func() string { return "" }, TLS: ca.Store("x")}
	conn, err := self.Dial(event.Process{ID: id}, addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	calls, ctx, y := weirv1.NewPeerClient(conn), t.Context(), &weirv1.NodeBoot{NodeId: "y", Boot: 1}
	pong, err := calls.Ping(ctx, &weirv1.PingRequest{Sender: &weirv1.NodeBoot{NodeId: "x"}})
	if err != nil {
		t.Fatalf("a ping in its own name: %v", err)
	}
	_, cluster, _ := strings.Cut(log.String(), " cluster=")
	notes := func(ctx context.Context) (*weirv1.NotesResponse, error) {
		stream, err := weirv1.NewControlClient(conn).Notes(ctx)
		if err != nil {
			return nil, err
		}
		_ = stream.Send(&weirv1.Note{Kind: &weirv1.Note_Start{Start: &weirv1.NoteStart{
			Sender: y, ClusterId: strings.Fields(cluster)[0],
			Receiver: &weirv1.NodeBoot{NodeId: id, Boot: pong.GetReceiver().GetBoot()},
		}}})
		return stream.CloseAndRecv()
	}
	errOf := func(_ any, err error) error { return err }
	join, relayed := &weirv1.JoinRequest{Node: y, PeerAddr: addr}, metadata.AppendToOutgoingContext(ctx, "weir-relayed", "1")
	for name, err := range map[string]error{
		"ping":         errOf(calls.Ping(ctx, &weirv1.PingRequest{Sender: y})),
		"join":         errOf(calls.Join(ctx, join)),
		"relayed join": errOf(calls.Join(relayed, join)),
		"leave":        errOf(calls.Leave(relayed, &weirv1.LeaveRequest{Node: pong.GetReceiver()})),
		"resign":       errOf(calls.Leave(ctx, &weirv1.LeaveRequest{Node: &weirv1.NodeBoot{NodeId: id}, Resign: true})),
		"drain":        errOf(calls.Leave(ctx, &weirv1.LeaveRequest{Node: &weirv1.NodeBoot{NodeId: id}})),
		"notes":        errOf(notes(ctx)),
	} {
		if status.Code(err) != codes.PermissionDenied {
			t.Errorf("%s for another node: %v, want PermissionDenied", name, err)
		}
	}

	// Two nodes gossip with the cluster, but have no certificate of it.
	joining := func(c *node.Config) { c.Join = []string{n.Addresses().Gossip} }
	plainLog, foreignLog := new(lines), new(lines)
	plain := startChanged(t, "plain", joining, loggingTo(plainLog))
	foreign := startChanged(t, "foreign", joining, loggingTo(foreignLog), certifiedBy(other))
	awaitLogged(t, plainLog, "the peer speaks TLS, and this node does not", 2) // as it dials, and as it is dialled
	awaitLogged(t, foreignLog, "unknown authority", 1)
	awaitLogged(t, log, "peer=plain addr="+plain.Addresses().Peer+` reason="the peer closed the connection in the TLS handshake`, 1)
	awaitLogged(t, log, "peer=foreign addr="+foreign.Addresses().Peer+` reason="certificate refused`, 1)
	if after := raftIndex(); after != before {
		t.Errorf("raft's log went from %s to %s", before, after)
	}
	if !errtest.Contains(plain.Ready(), "asked n1 to join") || !errtest.Contains(foreign.Ready(), "asked n1 to join") {
		t.Errorf("the two say %v and %v, want both to have failed to join", plain.Ready(), foreign.Ready())
	}
}

// gathered returns the series of a metric as text.
func gathered(t *testing.T, n *nodetest.Node, name string) string {
	t.Helper()
	families, err := n.Config.Registry.Gather()
	for _, f := range families {
		if f.GetName() == name {
			var text string
			for _, m := range f.GetMetric() {
				text += fmt.Sprintf("%s=%.0f ", m.GetLabel()[0].GetValue(), m.GetGauge().GetValue())
			}
			return text
		}
	}
	t.Fatalf("there is no %s: %v", name, err)
	return ""
}

func TestGossipAloneFoundsNoCluster(t *testing.T) { bubble.Run(t, testGossipAloneFoundsNoCluster) }

func testGossipAloneFoundsNoCluster(t *testing.T) {
	ca := certstest.New(t)
	seeds := filepath.Join(t.TempDir(), "seeds")
	joining := func(seed string) func(*node.Config) {
		return func(c *node.Config) { c.BootstrapExpect, c.Join = 2, []string{seed} }
	}
	overwrite(t, seeds)
	a := startChanged(t, "a", joining("file:"+seeds), certifiedBy(certstest.New(t)))
	b := startChanged(t, "b", joining(a.Addresses().Gossip), certifiedBy(ca))
	nodetest.Eventually(t, "b to say whom it does not count", func() error {
		if err := b.Ready(); err == nil || !strings.Contains(err.Error(), "not reached with a valid certificate: a") {
			return fmt.Errorf("it says %w", err)
		}
		return nil
	})
	c := startChanged(t, "c", joining(b.Addresses().Gossip), certifiedBy(ca))
	nodetest.Eventually(t, "b to found a cluster with c", b.Ready)
	nodetest.Eventually(t, "c to be ready", c.Ready)
	if err := a.Ready(); !errtest.Contains(err, "no address of --join") {
		t.Errorf("a says %v, want it to wait for a cluster", err)
	}
}

// overwrite replaces a file by the contents of others.
func overwrite(t *testing.T, path string, from ...string) {
	t.Helper()
	var all []byte
	for _, f := range from {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, text...)
	}
	if err := os.WriteFile(path, all, 0o600); err != nil {
		t.Fatal(err)
	}
}

// The connections between the nodes still carry the old certificates when the old authority is taken out.
func TestTheAuthorityRotatesUnderLoad(t *testing.T) { bubble.Run(t, testTheAuthorityRotatesUnderLoad) }

func testTheAuthorityRotatesUnderLoad(t *testing.T) {
	old, next, log := certstest.New(t), certstest.New(t), new(lines)
	bundle := filepath.Join(t.TempDir(), "ca.crt")
	overwrite(t, bundle, old.Files.Cert)
	issuer := old
	certified := func(cfg *node.Config) { certifiedBy(issuer)(cfg) }
	c := nodetest.Start(t, 3, certified, loggingTo(log), func(cfg *node.Config) { cfg.TLSCA = bundle })
	c.Apply(c.Nodes[0], "domain: shop\npolicies: [{name: p, key: [client], limits: [{algorithm: token_bucket, rate: 1000/s}]}]")
	l := startLoad(t, 16, loadClient{
		limiters: func() []weirv1.LimiterClient {
			return []weirv1.LimiterClient{c.Nodes[0].Limiter, c.Nodes[1].Limiter, c.Nodes[2].Limiter}
		},
		pace: pace,
		request: func(r *rand.Rand) *weirv1.CheckRequest {
			return &weirv1.CheckRequest{Domain: "shop", Attributes: attributes("client", strconv.Itoa(r.IntN(1000)))}
		},
	})
	l.WaitChecks(t, 100)

	done := bubble.Within(t, 2*time.Second)
	overwrite(t, bundle, old.Files.Cert, next.Files.Cert)
	awaitLogged(t, log, "use=ca", 3)
	done("a new authority to be read")
	for _, n := range c.Nodes {
		renewed := next.Node(n.Config.NodeID)
		overwrite(t, n.Config.TLSCert, renewed.Cert)
		overwrite(t, n.Config.TLSKey, renewed.Key)
	}
	awaitLogged(t, log, "use=node", 3)
	const ended = "their CA was removed"
	if strings.Contains(log.String(), ended) {
		t.Errorf("connections were closed while both authorities count:\n%s", log)
	}
	overwrite(t, bundle, next.Files.Cert)
	awaitLogged(t, log, "use=ca", 6)
	awaitLogged(t, log, ended, 1)
	l.WaitChecks(t, 800)
	l.Stop()
	if failed, first := l.Failures(); failed > 0 {
		t.Errorf("%d checks failed, the first with %v", failed, first)
	}
	l.WantUndegraded(t)

	n := c.Nodes[0]
	c.Apply(n, threeADay)
	if err := greetAs(n.Addresses().Peer, "x", next.Dialler(old.Node("x"))); !errtest.Contains(err, "bad certificate") {
		t.Errorf("a node of the old authority was accepted, or the error is wrong: %v", err)
	}
	own, err := certs.Read(n.Config.TLSCert)
	if err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf("ca=%d node=%d ", next.Certificate.NotAfter.Unix(), own[0].NotAfter.Unix())
	if got := gathered(t, n, "weir_certificate_not_after_seconds"); got != want {
		t.Errorf("certificates expire at %s, want %s", got, want)
	}
	c.Leave(n) // a node's own request to leave passes
	issuer = next
	c.Join("late")
}
