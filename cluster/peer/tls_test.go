package peer

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/certstest"
	"github.com/weir-io/weir/internal/test/errtest"
)

// listenSecurely returns the listener of a node with the certificate of certified.
func listenSecurely(t *testing.T, ca *certstest.Authority, id, certified string) *Listener {
	t.Helper()
	self := identity(id, "c1")
	self.TLS = ca.Store(certified)
	l, err := Listen("127.0.0.1:0", self)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestTheNodeDialledShowsItsCertificate(t *testing.T) {
	bubble.Run(t, testTheNodeDialledShowsItsCertificate)
}

func testTheNodeDialledShowsItsCertificate(t *testing.T) {
	ca := certstest.New(t)
	from := listenSecurely(t, ca, "n1", "n1").self
	for _, test := range []struct {
		to   string
		at   *Listener
		want string
	}{
		{"n2", listenSecurely(t, ca, "n2", "n3"), "that of node n3, not of n2"},
		{"", listenSecurely(t, ca, "n2", "n3"), "refused"}, // raft's address of an old log names no node
		{"n2", listenSecurely(t, certstest.New(t), "n2", "n2"), "unknown authority"},
		{"n1", listen(t), "as one without TLS does"},
	} {
		_, err := from.dial(within(t), test.at.Addr().String(), event.Process{ID: test.to}, forChecks)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("dial %q: %v, want %q", test.to, err, test.want)
		}
	}
}

// Each kind of request passes with its sender's own id and with no other. The kinds are numbered by package raft.
func TestRequestsOfRaftNameTheirSender(t *testing.T) {
	bubble.Run(t, testRequestsOfRaftNameTheirSender)
}

func testRequestsOfRaftNameTheirSender(t *testing.T) {
	ca := certstest.New(t)
	transport := func(id string) *raft.NetworkTransport {
		l := listenSecurely(t, ca, id, id)
		n := raft.NewNetworkTransportWithLogger(l.Raft(l.Addr().String()), 1, longest, hclog.NewNullLogger())
		t.Cleanup(func() { _ = n.Close() })
		return n
	}
	from, to := transport("n1"), transport("n2")
	addr, large := "n2@"+to.LocalAddr(), bytes.Repeat([]byte("weir"), 100_000)
	for name, send := range map[string]func(raft.RPCHeader) error{
		"append": func(h raft.RPCHeader) error {
			in := &raft.AppendEntriesRequest{RPCHeader: h, Entries: []*raft.Log{{Data: large}}}
			return from.AppendEntries("n2", addr, in, new(raft.AppendEntriesResponse))
		},
		"vote": func(h raft.RPCHeader) error {
			return from.RequestVote("n2", addr, &raft.RequestVoteRequest{RPCHeader: h}, new(raft.RequestVoteResponse))
		},
		"pre-vote": func(h raft.RPCHeader) error {
			return from.RequestPreVote("n2", addr, &raft.RequestPreVoteRequest{RPCHeader: h}, new(raft.RequestPreVoteResponse))
		},
		"timeout": func(h raft.RPCHeader) error {
			return from.TimeoutNow("n2", addr, &raft.TimeoutNowRequest{RPCHeader: h}, new(raft.TimeoutNowResponse))
		},
		"snapshot": func(h raft.RPCHeader) error {
			in := &raft.InstallSnapshotRequest{RPCHeader: h, Size: int64(len(large))}
			return from.InstallSnapshot("n2", addr, in, new(raft.InstallSnapshotResponse), bytes.NewReader(large))
		},
	} {
		for _, id := range []string{"n1", "n1", "n3", ""} {
			done := make(chan error, 1)
			go func() { done <- send(raft.RPCHeader{ID: []byte(id)}) }()
			select {
			case err := <-done:
				if id == "n1" || !errtest.Contains(err, "EOF", "connection reset", "broken pipe") {
					t.Errorf("%s as %q did not arrive: %v", name, id, err)
				}
			case rpc := <-to.Consumer():
				data := large
				if in, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
					data = in.Entries[0].Data
				} else if rpc.Reader != nil {
					data, _ = io.ReadAll(rpc.Reader)
				}
				rpc.Respond(struct{}{}, nil)
				if err := <-done; id != "n1" || err != nil || !bytes.Equal(data, large) {
					t.Errorf("%s as %q arrived with %d bytes: %v", name, id, len(data), err)
				}
			}
		}
	}
}
