package connections

import (
	"log/slog"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/shed"
)

// pipes is a listener whose connections are in memory, so that the clock can be faked.
type pipes struct {
	net.Listener
	next []net.Conn
}

func (p *pipes) Close() error { return nil }

func (p *pipes) Accept() (net.Conn, error) {
	if len(p.next) == 0 {
		return nil, net.ErrClosed
	}
	c := p.next[0]
	p.next = p.next[1:]
	return c, nil
}

// A rig is a pool with one listener, whose connections take one byte each.
type rig struct {
	*Listener
	shed  shed.Counts
	conns []*Conn
	peers []net.Conn
}

func newRig(descriptors int, memory int64) *rig {
	r := &rig{}
	cfg := Config{Descriptors: descriptors, Memory: memory, MaxAge: MaxAge, Shed: &r.shed, Logger: slog.New(slog.DiscardHandler)}
	r.Listener = New(cfg).Listen(&pipes{}, 1)
	return r
}

// dial reports whether a new connection is accepted.
func (r *rig) dial() bool {
	server, client := net.Pipe()
	r.Listener.Listener.(*pipes).next = []net.Conn{server}
	c, err := r.Accept()
	if err == nil {
		r.conns, r.peers = append(r.conns, Of(c)), append(r.peers, client)
	}
	return err == nil
}

// request has a connection read a byte, and reports whether it did.
func (r *rig) request(i int) bool {
	go func() { _, _ = r.peers[i].Write([]byte{0}) }()
	n, _ := r.conns[i].Read(make([]byte, 1))
	return n == 1
}

// closed returns the places of the connections that the pool has closed.
func (r *rig) closed() (places []int) {
	for i, c := range r.conns {
		if activity(c.last.Load()) == ended {
			places = append(places, i)
		}
	}
	return places
}

func TestTheLongestIdleIsClosedAndOneThatAwaitsItsAnswerIsNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(0, 3)
		r.dial()
		r.request(0)
		for range 3 {
			time.Sleep(time.Second)
			r.dial()
		}
		if got := r.closed(); !slices.Equal(got, []int{1}) || r.request(1) {
			t.Errorf("the closed connections are %v, want only 1, which must read nothing more", got)
		}
		time.Sleep(2 * time.Second)
		r.pool.SetMemory(1)
		if got := r.closed(); !slices.Equal(got, []int{0, 1, 2}) {
			t.Errorf("with less memory, the closed connections are %v, want all but the newest", got)
		}
	})
}

func TestBusyConnectionsLeaveRoomForSpareOnesAndForFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const descriptors, bound = 1024, 1024 - keptDescriptors
		r := newRig(descriptors, 1<<30)
		for r.dial() {
		}
		if len(r.conns) != bound+spare || r.shed.At(shed.Connections) != 1 {
			t.Fatalf("%d were accepted and %d refused, want %d and 1", len(r.conns), r.shed.At(shed.Connections), bound+spare)
		}
		if r.conns[bound-1].Expired() || !r.conns[bound].Expired() {
			t.Error("only the spare connections should be expired")
		}
		if _ = r.conns[bound].Close(); !r.dial() {
			t.Error("the place of a spare connection is not free after its close")
		}
	})
}

func TestAConnectionExpiresWithItsAgeOrAStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(0, 10)
		r.dial()
		time.Sleep(MaxAge * 8 / 10)
		r.dial()
		if r.request(0); r.conns[0].Expired() {
			t.Error("a young connection is expired")
		}
		time.Sleep(MaxAge * 4 / 10)
		r.request(0)
		r.request(1)
		if !r.conns[0].Expired() || r.conns[1].Expired() {
			t.Error("only the older connection should be expired")
		}
		began := time.Now()
		r.Drain(t.Context())
		if !r.conns[1].Expired() || time.Since(began) < drainQuiet-drainPoll {
			t.Errorf("a drain took %v, and must expire a busy connection and wait for it", time.Since(began))
		}
	})
}

func TestAFullPoolIsATroubleUntilItHasRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(0, 3)
		var troubles *condition.List
		r.pool.cfg.Logger, troubles = condition.Attach(r.pool.cfg.Logger)
		for range 4 {
			time.Sleep(time.Second)
			r.dial()
		}
		time.Sleep(3 * time.Minute)
		if got := troubles.All(); len(got) != 1 {
			t.Errorf("a full pool has the troubles %v, want one", got)
		}
		for _, c := range r.conns {
			_ = c.Close()
		}
		if got := troubles.All(); len(got) != 0 {
			t.Errorf("an empty pool has the troubles %v", got)
		}
	})
}
