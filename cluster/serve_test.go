package cluster

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/cluster/peer"
	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// A frameSender is a test client that sends frames to a member over streams of its own.
type frameSender struct {
	t      testing.TB
	m      *member
	self   peer.Identity
	stream *peer.Stream
	enc    wire.Encoder
	began  time.Time // of its process: a minute ago
}

func connectSender(t testing.TB, m *member) *frameSender {
	t.Helper()
	s := newFrameSender(t, m, 1)
	s.reopen()
	return s
}

func newFrameSender(t testing.TB, m *member, boot ring.Boot) *frameSender {
	self := peer.Identity{Process: event.Process{ID: "outsider", Boot: boot}, ClusterID: func() string { return "c1" }}
	return &frameSender{t: t, m: m, self: self, began: time.Now().Add(-time.Minute)}
}

// reopen opens a stream and tells the time.
func (s *frameSender) reopen() {
	s.t.Helper()
	s.open()
	s.send(wire.Header{Sent: time.Since(s.began)})
}

func (s *frameSender) open() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	stream, err := s.self.OpenStream(ctx, s.m.cfg.Identity.Process, s.m.cfg.Self.PeerAddr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(stream.Close)
	s.stream = stream
}

// send sends a frame of takes, each of one charge.
func (s *frameSender) send(h wire.Header, charges ...bucket.Charge) {
	s.t.Helper()
	s.enc.Begin()
	for i := range charges {
		s.enc.Add(wire.Ask{Kind: wire.Take}, 0, charges[i:i+1], nil)
	}
	if err := s.stream.Send(s.enc.Append(nil, &h)); err != nil {
		s.t.Fatal(err)
	}
}

// next returns the next part: outcomes by place, and how many are allowed.
func (s *frameSender) next() (number wire.Number, outcomes map[uint32]wire.Outcome, allowed int) {
	s.t.Helper()
	message, err := s.stream.Receive()
	if err != nil {
		s.t.Fatal(err)
	}
	part, err := wire.ReadPart(message)
	if err != nil {
		s.t.Fatal(err)
	}
	outcomes = map[uint32]wire.Outcome{}
	var a wire.Answer
	for {
		ok, err := part.Next(&a)
		if err != nil {
			s.t.Fatal(err)
		}
		if !ok {
			return part.Number, outcomes, allowed
		}
		outcomes[a.Place] = a.Outcome
		if a.Allowed {
			allowed++
		}
	}
}

func (s *frameSender) header(number wire.Number) wire.Header {
	return wire.Header{Number: number, Epoch: 1, Hop: time.Second, Sent: time.Since(s.began)}
}

// A frame that comes twice, on the same stream or another, is decided once and answered
// twice.
func TestFramesAreDecidedOnce(t *testing.T) { bubble.Run(t, testFramesAreDecidedOnce) }

func testFramesAreDecidedOnce(t *testing.T) {
	members := startMembers(t, 1)
	routeBy(t, members, tableOf(1, members, func(int) int { return 0 }))
	s := connectSender(t, members[0])
	one := hit(keyAt(1, 1), window(10, 1, bucket.FailLocal))
	h := s.header(1)
	for i := range 3 {
		if i == 2 {
			s.reopen()
		}
		s.send(h, one)
		if n, outcomes, allowed := s.next(); n != 1 || outcomes[0] != wire.Decided || allowed != 1 {
			t.Errorf("time %d: answer to frame %d: %v, %d allowed", i, n, outcomes, allowed)
		}
	}
	if got := remaining(members[0], one); got != 9 {
		t.Errorf("%d remain, want 9: it was decided more than once", got)
	}
	second := s.header(2)
	second.Done = 1
	s.send(second, one)
	s.next()
	s.send(h, one)
	if _, outcomes, _ := s.next(); outcomes[0] != wire.Stale {
		t.Errorf("a frame that its sender was done with: %v, want stale", outcomes)
	}
	if got := remaining(members[0], one); got != 8 {
		t.Errorf("%d remain, want 8", got)
	}
}

func remaining(m *member, c bucket.Charge) int64 {
	var statuses [1]bucket.Status
	m.stores.Own.Peek(m.clock.Now(), []bucket.Charge{c}, statuses[:])
	return statuses[0].Remaining
}

// An item that was long on its way was decided elsewhere by now: it is dropped.
func TestLateItemsAreDropped(t *testing.T) { bubble.Run(t, testLateItemsAreDropped) }

func testLateItemsAreDropped(t *testing.T) {
	members := startMembers(t, 1)
	routeBy(t, members, tableOf(1, members, func(int) int { return 0 }))
	s := connectSender(t, members[0])
	one := hit(keyAt(1, 1), window(10, 1, bucket.FailLocal))
	h := s.header(1)
	h.Sent -= 2 * time.Second // it says so itself: sent two seconds ago
	s.send(h, one)
	if _, outcomes, _ := s.next(); outcomes[0] != wire.Late {
		t.Errorf("outcome %v, want late", outcomes)
	}
	if got := remaining(members[0], one); got != 10 {
		t.Errorf("%d remain, want 10", got)
	}
}

// An item that must wait does not hold back its neighbours.
func TestAnswersComeInParts(t *testing.T) { bubble.Run(t, testAnswersComeInParts) }

func testAnswersComeInParts(t *testing.T) {
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(p int) int { return p % 2 }))
	s := connectSender(t, members[0])
	rule := window(10, 1, bucket.FailLocal)
	epoch, number := ring.Epoch(1), wire.Number(0)
	apply := func(owner func(p int) int) {
		epoch++
		members[0].TableApplied(tableOf(epoch, members, owner))
	}
	send := func(by ring.Epoch, charges ...bucket.Charge) {
		number++
		h := s.header(number)
		h.Epoch = by
		s.send(h, charges...)
	}
	apply(func(p int) int { return p % 2 })
	send(epoch+1, hit(keyAt(0, 1), rule), hit(keyAt(1, 1), rule))
	if _, outcomes, _ := s.next(); len(outcomes) != 1 || outcomes[0] != wire.Decided {
		t.Fatalf("the first part: %v, want item 0 decided", outcomes)
	}
	apply(func(int) int { return 0 })
	if _, outcomes, _ := s.next(); len(outcomes) != 1 || outcomes[1] != wire.Decided {
		t.Fatalf("the second part: %v, want item 1 decided", outcomes)
	}
	send(epoch+1, hit(keyAt(0, 1), rule))
	if _, outcomes, _ := s.next(); outcomes[0] != wire.Decided {
		t.Errorf("an owner that is behind decides: %v", outcomes)
	}
	apply(func(int) int { return 1 })
	send(epoch, hit(keyAt(0, 1), rule))
	if _, outcomes, _ := s.next(); outcomes[0] != wire.NotOwner {
		t.Errorf("at a node that owns nothing: %v, want not owner", outcomes)
	}
}

// A frame of which every item waits makes way for the next one at once; an item whose own
// time is over when the table comes is not decided any more.
func TestFrameOfItemsThatWait(t *testing.T) { bubble.Run(t, testFrameOfItemsThatWait) }

func testFrameOfItemsThatWait(t *testing.T) {
	members := startMembers(t, 1)
	routeBy(t, members, tableOf(1, members, func(int) int { return int(ring.None) }))
	s := connectSender(t, members[0])
	one := hit(keyAt(1, 1), window(10, 1, bucket.FailLocal))
	h := s.header(1)
	h.Epoch = 2
	const own = 250 * time.Millisecond // so the item waits for the whole of route.CatchUpTime
	s.enc.Begin()
	s.enc.Add(wire.Ask{Kind: wire.Take}, own, []bucket.Charge{one}, nil)
	if err := s.stream.Send(s.enc.Append(nil, &h)); err != nil {
		t.Fatal(err)
	}
	if n, outcomes, _ := s.next(); n != 1 || len(outcomes) != 0 {
		t.Fatalf("the first part is of frame %d: %v, want none of frame 1", n, outcomes)
	}
	over := time.NewTimer(2 * own)
	defer over.Stop()
	<-over.C
	members[0].TableApplied(tableOf(2, members, func(int) int { return 0 }))
	if _, outcomes, _ := s.next(); outcomes[0] != wire.Late && outcomes[0] != wire.Behind {
		t.Errorf("the item that no caller waits for: %v, want late", outcomes)
	}
	if got := remaining(members[0], one); got != 10 {
		t.Errorf("%d remain, want 10", got)
	}
}

// Frames that cannot be read, and streams of a process that has a successor, end the stream and
// change nothing.
func TestBrokenStreams(t *testing.T) { bubble.Run(t, testBrokenStreams) }

func testBrokenStreams(t *testing.T) {
	members := startMembers(t, 1)
	routeBy(t, members, tableOf(1, members, func(int) int { return 0 }))
	one := hit(keyAt(1, 1), window(10, 1, bucket.FailLocal))
	wantEnd := func(s *frameSender) {
		t.Helper()
		if m, err := s.stream.Receive(); !errors.Is(err, io.EOF) {
			t.Errorf("an answer of %d bytes, want the end of the stream: %v", len(m), err)
		}
	}
	bubble.Step(t, "not a frame", func(t *testing.T) {
		s := connectSender(t, members[0])
		if err := s.stream.Send([]byte{0xff, 0xff}); err != nil {
			t.Fatal(err)
		}
		wantEnd(s)
	})
	bubble.Step(t, "too large", func(t *testing.T) {
		s := connectSender(t, members[0])
		_ = s.stream.Send(make([]byte, wire.MaxBytes+1)) // it may end before all is written
		wantEnd(s)
	})
	bubble.Step(t, "an older process", func(t *testing.T) {
		newer := newFrameSender(t, members[0], 2)
		newer.reopen()
		newer.send(newer.header(1), hit(keyAt(1, 2), one.Rule))
		newer.next() // it is known now
		older := newFrameSender(t, members[0], 1)
		older.open()
		wantEnd(older)
	})
	if got := members[0].metric(t, "weir_replication_refused_total", "stream"); got < 2 {
		t.Errorf("%v streams are counted, want the unreadable one and that of the older process", got)
	}
	if got := remaining(members[0], one); got != 10 {
		t.Errorf("%d remain, want 10", got)
	}
}

// A node refuses another one of its own id, and one whose id a live process has.
func TestNodesAreRefused(t *testing.T) { bubble.Run(t, testNodesAreRefused) }

func testNodesAreRefused(t *testing.T) {
	members := startMembers(t, 2)
	routeBy(t, members, tableOf(1, members, func(int) int { return 0 }))
	n := members[0]
	for name, c := range map[string]struct {
		caller peer.Caller
		want   string
	}{
		"another node of this id":      {peer.Caller{Process: event.Process{ID: "n1", Boot: 9}}, "give one of them another --node-id"},
		"a copy of a live member":      {peer.Caller{Process: event.Process{ID: "n2", Boot: 9}, Raft: true}, "responds at " + members[1].cfg.Self.PeerAddr},
		"that member":                  {peer.Caller{Process: event.Process{ID: "n2", Boot: 1}, Raft: true}, ""},
		"a node that is not known yet": {peer.Caller{Process: event.Process{ID: "n3", Boot: 1}, Raft: true}, ""},
	} {
		switch err := n.Refuse(c.caller); {
		case c.want == "" && err != nil, c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	members[1].kill()
	eventually(t, "the member's successor may connect", func() error {
		return n.Refuse(peer.Caller{Process: event.Process{ID: "n2", Boot: 9}})
	})
	fresh := startMember(t, "n9", "", clock.NewSystem())
	if err := fresh.Refuse(peer.Caller{Process: event.Process{ID: "n1", Boot: 1}, ClusterID: "c1", Raft: true}); !errtest.Contains(err, "has no cluster yet") {
		t.Errorf("a node without a cluster takes entries from a leader that it does not know, or the error is wrong: %v", err)
	}
}

// A message that reads as no protobuf is the sender's mistake, not the receiver's.
func TestMalformedCall(t *testing.T) { bubble.Run(t, testMalformedCall) }

func testMalformedCall(t *testing.T) {
	m := startMembers(t, 1)[0]
	s := newFrameSender(t, m, 1)
	conn, err := s.self.Dial(m.cfg.Identity.Process, m.cfg.Self.PeerAddr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	err = conn.Invoke(ctx, weirv1.Peer_Join_FullMethodName, malformed{}, &weirv1.JoinResponse{}, grpc.ForceCodecV2(grpccodec.New()), grpc.WaitForReady(true))
	if status.Code(err) != codes.InvalidArgument {
		t.Errorf("%v, want INVALID_ARGUMENT", err)
	}
}

// A malformed message ends within a field.
type malformed struct{}

func (malformed) WriteMessage() (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer("\x0a\x05x")}, nil
}
