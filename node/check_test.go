package node_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

func TestCheckRefusesWhatStopsAStart(t *testing.T) { bubble.Run(t, testCheckRefusesWhatStopsAStart) }

func testCheckRefusesWhatStopsAStart(t *testing.T) {
	folder := testenv.SocketDir(t)
	write := func(path, text string) string {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	file, missing := write(filepath.Join(folder, "file"), "no-port\n"), filepath.Join(folder, "no", "file")
	for _, c := range []struct {
		want string
		// atStart is a part of the error of Start. It is "" if the node starts, and fails later or on a real network.
		atStart string
		change  func(*node.Config)
	}{
		{"not a directory", "not a directory", func(c *node.Config) { c.DataDir = filepath.Join(file, "data") }},
		{"holds a raft log but no node.json", "holds a raft log but no node.json", func(c *node.Config) { write(filepath.Join(c.DataDir, "raft", "raft.db"), "") }},
		{"--http-addr", "--http-addr", func(c *node.Config) { c.HTTPAddr = "127.0.0.1:99999" }},
		{"give shorter ones", "give shorter ones", func(c *node.Config) { c.Zone = strings.Repeat("z", 600) }},
		{"--decision-log", "--decision-log", func(c *node.Config) { c.DecisionLog = folder }},
		{"--expected-members", "--expected-members", func(c *node.Config) { c.ExpectedMembers = missing }},
		{"also the address of --grpc-addr", "--http-addr: :7070 is taken", func(c *node.Config) { c.GRPCAddr, c.HTTPAddr, c.Insecure = "127.0.0.1:7070", ":7070", true }},
		{"there is no folder", "", func(c *node.Config) { c.GRPCAddr = "unix:" + missing }},
		{"no socket", "", func(c *node.Config) { c.GRPCAddr = "unix:" + file }},
		{"not an address of this machine", "", func(c *node.Config) { c.HTTPAddr, c.Insecure = "203.0.113.9:0", true }},
		{"--snapshot", "", func(c *node.Config) { c.Snapshot = "file:" + file }},
		{"--join", "", func(c *node.Config) { c.Join = []string{"file:" + missing} }},
		{file + ":1: ", "", func(c *node.Config) { c.Join = []string{"file:" + file} }},
	} {
		cfg := nodetest.Config(t, "n1")
		c.change(&cfg)
		if err := node.Check(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Check = %v, want an error with %q", err, c.want)
		}
		if c.atStart == "" {
			continue
		}
		if n, err := node.Start(t.Context(), cfg); err == nil {
			n.Kill()
			t.Errorf("a node starts although Check reports %q", c.want)
		} else if !strings.Contains(err.Error(), c.atStart) {
			t.Errorf("Start = %v, want an error with %q", err, c.atStart)
		}
	}
}

func TestANodeInMemoryDoesNotSeeTheMachine(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cfg := nodetest.Config(t, "")
		cfg.HTTPAddr, cfg.Insecure = ":7072", true
		n, err := node.Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer n.Kill()
		if want := "http://" + memnet.Private.String() + ":7072/ui/"; n.ID() != "localhost" || n.Dashboard() != want {
			t.Errorf("the node is %s at %s, want localhost at %s", n.ID(), n.Dashboard(), want)
		}
	})
}

func TestListenersOnAllAddressesShareOneAdvertisedHost(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cfg := nodetest.Config(t, "n1")
		cfg.GossipAddr, cfg.PeerAddr, cfg.GRPCAddr, cfg.HTTPAddr, cfg.Insecure = ":7946", ":7071", "[::]:7070", "127.0.0.1:7072", true
		if err := node.Check(t.Context(), cfg); err != nil {
			t.Errorf("Check: %v", err)
		}
		n, err := node.Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer n.Kill()
		time.Sleep(5 * time.Second)
		members, err := n.Members(t.Context())
		if err != nil || len(members.GetMembers()) != 1 {
			t.Fatalf("got %v and %v, want one member", members, err)
		}
		m := members.GetMembers()[0]
		if got, want := m.GetPeerAddr()+" "+m.GetGrpcAddr()+" "+m.GetHttpAddr(), "10.0.0.1:7071 10.0.0.1:7070 127.0.0.1:7072"; got != want {
			t.Errorf("the node advertises %s, want %s", got, want)
		}
	})
}

func TestCheckCreatesNothing(t *testing.T) {
	folder, cfg := t.TempDir(), node.Default()
	cfg.NodeID, cfg.DataDir, cfg.Snapshot = "n1", filepath.Join(folder, "a", "data"), "file:"+filepath.Join(folder, "b", "snapshots")
	cfg.DecisionLog, cfg.OTLPEndpoint = filepath.Join(cfg.DataDir, "decisions.jsonl"), "http://127.0.0.1:1"
	if err := node.Check(t.Context(), cfg); err != nil {
		t.Error(err)
	}
	if made, err := os.ReadDir(folder); len(made) > 0 || err != nil {
		t.Errorf("Check has made %v (%v)", made, err)
	}
}
