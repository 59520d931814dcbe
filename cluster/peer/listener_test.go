package peer

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const longest = 30 * time.Second // bounds every wait; a test that runs into it has failed

// within returns a context that ends when the test has failed.
func within(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), longest)
	t.Cleanup(cancel)
	return ctx
}

// await waits until done returns true.
func await(t testing.TB, what string, done func() bool) {
	t.Helper()
	poll.Eventually(t, what, poll.True(done))
}

func identity(id, cluster string) *Identity {
	return &Identity{Process: event.Process{ID: id, Boot: 1}, ClusterID: func() string { return cluster }}
}

func listen(t testing.TB) *Listener {
	t.Helper()
	tr, err := Listen("127.0.0.1:0", identity("n1", "c1"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := tr.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return tr
}

// connect connects to a transport and says what it is given.
func connect(t testing.TB, tr *Listener, says string) net.Conn {
	t.Helper()
	c, err := netstack.Dial(t.Context(), "tcp", tr.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if err := c.SetDeadline(time.Now().Add(longest)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(c, says); err != nil {
		t.Fatal(err)
	}
	return c
}

// mustBeClosed fails unless the other side closes c. A reset is as good as an end:
// bytes may have been left unread.
func mustBeClosed(t testing.TB, c net.Conn, what string) {
	t.Helper()
	if n, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("%q: read %d bytes, %v; want a closed connection", what, n, err)
	}
}

func TestOnePortForGRPCAndRaft(t *testing.T) { bubble.Run(t, testOnePortForGRPCAndRaft) }

func testOnePortForGRPCAndRaft(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	tr, err := Listen("127.0.0.1:0", identity("n1", "c1"))
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	healthpb.RegisterHealthServer(server, health.NewServer())
	var served sync.WaitGroup
	served.Go(func() {
		if err := server.Serve(tr.GRPC()); err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	layer := tr.Raft("127.0.0.1:99")
	if got := layer.Addr().String(); got != "127.0.0.1:99" {
		t.Errorf("raft advertises %s, want what it was told", got)
	}

	other := identity("n2", "c1")
	conn, err := other.Dial(tr.self.Process, tr.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := healthpb.NewHealthClient(conn).Check(within(t), &healthpb.HealthCheckRequest{}, grpc.WaitForReady(true)); err != nil {
		t.Errorf("gRPC through the shared port: %v", err)
	}

	out, err := raftLayer{self: other}.Dial(raft.ServerAddress("n1@"+tr.Addr().String()), longest)
	if err != nil {
		t.Fatal(err)
	}
	in, err := layer.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(out, "vote"); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, 4)
	if _, err := io.ReadFull(in, got); err != nil || string(got) != "vote" {
		t.Errorf("raft reads %q, %v; want what was written after the preface", got, err)
	}
	if err := errors.Join(out.Close(), in.Close(), conn.Close(), layer.Close()); err != nil {
		t.Error(err)
	}
	server.Stop()
	served.Wait()
	if err := errors.Join(tr.Close(), tr.Close()); err != nil {
		t.Errorf("close twice: %v", err)
	}
}

func TestCloseUnblocksAccept(t *testing.T) { bubble.Run(t, testCloseUnblocksAccept) }

func testCloseUnblocksAccept(t *testing.T) {
	tr := listen(t)
	for name, l := range map[string]net.Listener{"raft": tr.Raft("x:1"), "peers": tr.GRPC()} {
		failed := make(chan error, 1)
		go func() {
			_, err := l.Accept()
			failed <- err
		}()
		if err := l.Close(); err != nil {
			t.Error(err)
		}
		if err := <-failed; !errors.Is(err, net.ErrClosed) {
			t.Errorf("%s: Accept: %v, want %v", name, err, net.ErrClosed)
		}
	}
}

func TestTransportCloseEndsAll(t *testing.T) { bubble.Run(t, testTransportCloseEndsAll) }

func testTransportCloseEndsAll(t *testing.T) {
	tr := listen(t)
	peers := tr.GRPC()
	accepted := make(chan error, 1)
	go func() {
		_, err := peers.Accept()
		accepted <- err
	}()
	silent := connect(t, tr, "")
	unwanted, err := identity("n2", "c1").dial(within(t), tr.Addr().String(), event.Process{}, forRaft) // never accepted
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unwanted.Close() }()
	await(t, "the silent connection to be taken in", func() bool {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		return len(tr.opening) == 2
	})
	if err := tr.Close(); err != nil {
		t.Error(err)
	}
	if err := <-accepted; !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept: %v, want %v", err, net.ErrClosed)
	}
	for _, c := range []net.Conn{silent, unwanted} {
		mustBeClosed(t, c, "after Close")
	}
}

func TestForeignProtocolIsClosed(t *testing.T) { bubble.Run(t, testForeignProtocolIsClosed) }

func testForeignProtocolIsClosed(t *testing.T) {
	tr := listen(t)
	for _, says := range []string{"GET / HTTP/1.1\r\nHost: x\r\n\r\n", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "weir-raft/1\n", "\x16\x03\x01\x00\xa5\x01\x00\x00\xa1\x03\x03\x00"} {
		mustBeClosed(t, connect(t, tr, says), says)
	}
}

// However many connections say nothing, a node that greets is let in, and memory is bounded.
func TestSilentConnections(t *testing.T) { bubble.Run(t, testSilentConnections) }

func testSilentConnections(t *testing.T) {
	tr := listen(t)
	began := time.Now()
	var silent []net.Conn
	for range 3 * maxUnknown {
		silent = append(silent, connect(t, tr, ""))
	}
	for _, c := range silent[:maxUnknown] {
		mustBeClosed(t, c, "one of the oldest")
	}
	if time.Since(began) >= greetingTime {
		t.Error("the oldest connections stayed until their greeting timed out")
	}
	c, err := identity("n2", "c1").dial(within(t), tr.Addr().String(), event.Process{}, forCalls)
	if err != nil {
		t.Fatalf("a node that greets: %v", err)
	}
	_ = c.Close()
}

// Connections from addresses of members have a share of their own, which other addresses
// cannot use up.
func TestMembersComeBeforeUnknownHosts(t *testing.T) {
	bubble.Run(t, testMembersComeBeforeUnknownHosts)
}

func testMembersComeBeforeUnknownHosts(t *testing.T) {
	var member atomic.Bool
	self := identity("n1", "c1")
	self.Member = func(a netip.Addr) bool { return a.IsLoopback() && member.Load() }
	tr, err := Listen("127.0.0.1:0", self)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = tr.Close() }()
	tr.mu.Lock()
	for range maxUnknown { // they have greeted, and wait to be accepted
		c, _ := net.Pipe()
		tr.opening = append(tr.opening, &opening{Conn: c, greeted: true})
	}
	tr.mu.Unlock()
	for _, is := range []bool{false, true} {
		member.Store(is)
		c, err := identity("n2", "c1").dial(within(t), tr.Addr().String(), event.Process{}, forCalls)
		if c != nil {
			_ = c.Close()
		}
		if !errtest.ContainsIf(!is, err, "EOF") {
			t.Errorf("from the address of a member: %t; the greeting gives %v", is, err)
		}
	}
}

// Nodes that do not belong together disconnect after the greeting, and report why.
func TestGreeting(t *testing.T) { bubble.Run(t, testGreeting) }

func testGreeting(t *testing.T) {
	tr := listen(t) // n1 of c1
	tr.self.Refuse = func(c Caller) error {
		if c.Raft && c.Process.ID == "n7" {
			return errors.New("n7 is taken")
		}
		return nil
	}
	for _, tt := range []struct {
		name, id, cluster string
		to                event.Process
		want              string // "" = it is let in
	}{
		{"a member", "n2", "c1", event.Process{ID: "n1", Boot: 1}, ""},
		{"a node without a cluster", "n2", "", event.Process{ID: "n1"}, ""},
		{"another cluster", "n2", "c2", event.Process{ID: "n1"}, "n2 belongs to cluster c2, n1 to cluster c1"},
		{"another node is meant", "n2", "c1", event.Process{ID: "n3"}, "n2 looks for n3#0, but n1#1 responds"},
		{"another process is meant", "n2", "c1", event.Process{ID: "n1", Boot: 2}, "n2 looks for n1#2, but n1#1 responds"},
		{"a name that is taken", "n7", "c1", event.Process{}, "n7 is taken"},
	} {
		c, err := identity(tt.id, tt.cluster).dial(within(t), tr.Addr().String(), tt.to, forRaft)
		if c != nil {
			_ = c.Close()
		}
		if tt.want == "" && err != nil || tt.want != "" && (!errors.Is(err, errRefused) || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
}

func TestTakenPort(t *testing.T) { bubble.Run(t, testTakenPort) }

func testTakenPort(t *testing.T) {
	tr := listen(t)
	if _, err := Listen(tr.Addr().String(), identity("n1", "c1")); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("listen on a taken port: %v, want %v inside", err, syscall.EADDRINUSE)
	}
}

// raft's dial reaches a server that starts a little later, and ends when the node stops.
func TestRaftWaitsForServers(t *testing.T) { bubble.Run(t, testRaftWaitsForServers) }

func testRaftWaitsForServers(t *testing.T) {
	tr := listen(t)
	later := listen(t)
	addr := later.Addr().String()
	if err := later.Close(); err != nil {
		t.Fatal(err)
	}
	layer := tr.Raft("x:1")
	dial := func() chan error {
		done := make(chan error, 1)
		go func() {
			c, err := layer.Dial(raft.ServerAddress("n2@"+addr), longest)
			if c != nil {
				_ = c.Close()
			}
			done <- err
		}()
		return done
	}
	done := dial()
	back, err := Listen(addr, identity("n2", "c1"))
	if err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Errorf("a server that starts later: %v", err)
	}
	if err := back.Close(); err != nil {
		t.Fatal(err)
	}
	done = dial()
	tr.CloseStreams()
	if err := <-done; !errtest.Contains(err, "connection refused") {
		t.Errorf("reached a server that has stopped, or the error is wrong: %v", err)
	}
}

func TestDialFails(t *testing.T) { bubble.Run(t, testDialFails) }

func testDialFails(t *testing.T) {
	tr := listen(t)
	addr := tr.Addr().String()
	if err := tr.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := tr.Raft(addr).Dial(raft.ServerAddress(addr), time.Second); !errtest.Contains(err, "connection refused") {
		t.Errorf("a dial of a closed port: %v, want it refused", err)
	}
}

// A connection that was greeted while a node had no cluster ends when the node gets another cluster than the
// other end has, whichever of the two dialled.
func TestClustersAreComparedAgain(t *testing.T) { bubble.Run(t, testClustersAreComparedAgain) }

func testClustersAreComparedAgain(t *testing.T) {
	for _, tt := range []struct {
		freshDials bool
		joins      string
	}{{true, "c1"}, {true, "c2"}, {false, "c1"}, {false, "c2"}} {
		var cluster atomic.Value
		cluster.Store("")
		dialler, listener := identity("n1", "c1"), identity("n2", "c1")
		fresh := listener
		if tt.freshDials {
			fresh = dialler
		}
		fresh.ClusterID = func() string { return cluster.Load().(string) }
		l, err := Listen("127.0.0.1:0", listener)
		if err != nil {
			t.Fatal(err)
		}
		member, err := dialler.dial(within(t), l.Addr().String(), event.Process{}, forRaft)
		if err != nil {
			t.Fatal(err)
		}
		joiner, err := l.raft.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if tt.freshDials {
			member, joiner = joiner, member
		}
		cluster.Store(tt.joins)
		if _, err := io.WriteString(member, "append"); err != nil {
			t.Fatal(err)
		}
		read, readErr := joiner.Read(make([]byte, 1))
		_, writeErr := io.WriteString(joiner, "vote")
		wantRead, wantErr := 0, net.ErrClosed
		if tt.joins == "c1" {
			wantRead, wantErr = 1, nil
		}
		if read != wantRead || !errors.Is(readErr, wantErr) || !errors.Is(writeErr, wantErr) {
			t.Errorf("%+v: read %d bytes, %v; write: %v", tt, read, readErr, writeErr)
		}
		_, _, _ = member.Close(), joiner.Close(), l.Close()
	}
}
