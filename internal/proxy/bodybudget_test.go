package proxy

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
)

func TestFinishedBodiesHoldTheBudgetUntilTheyAreSent(t *testing.T) {
	var budget bodyBudget
	reserve := func() *heldBody {
		return budget.reserve(netip.Prefix{}, bodyBudgetSize/2, func() { t.Error("a finished body was evicted") })
	}
	sent, dropped := reserve(), reserve()
	if !sent.finish([]byte("a=b")) || !dropped.finish([]byte("c=d")) {
		t.Fatal("two bodies that fit were not kept")
	}
	if reserve() != nil {
		t.Error("a full budget has room")
	}
	if body, err := io.ReadAll(sent); string(body) != "a=b" || err != nil || budget.used.Load() != bodyBudgetSize/2 {
		t.Errorf("read %q, %v, and %d bytes are used; want the body, and half of the budget", body, err, budget.used.Load())
	}
	if err := errors.Join(sent.Close(), dropped.Close()); err != nil || budget.used.Load() != 0 {
		t.Errorf("Close: %v, and %d bytes are used; want none", err, budget.used.Load())
	}
	if _, err := io.ReadAll(dropped); !errors.Is(err, http.ErrBodyReadAfterClose) {
		t.Errorf("reading a body that was dropped: %v, want ErrBodyReadAfterClose", err)
	}
}

func TestTheHeadCountsInTheBudget(t *testing.T) {
	r := httptest.NewRequest(http.MethodPost, "/login", strings.NewReader("a=b"))
	small := costOf(r)
	r.Header.Set("Cookie", strings.Repeat("x", 60_000))
	if got := costOf(r) - small; got < 60_000 {
		t.Errorf("a field of 60,000 bytes costs %d", got)
	}
}

func TestRefusalForLackOfRoomClosesTheConnection(t *testing.T) {
	p := &Proxy{log: slog.New(slog.DiscardHandler)}
	p.bodies.reserve(netip.Prefix{}, bodyBudgetSize, nil).finish(nil)
	for _, version := range []int{1, 2} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/login", strings.NewReader("user=ann"))
		r.ProtoMajor = version
		if _, _, refused := p.parseBody(&exchange{ResponseWriter: w}, r); refused == nil || w.Header().Get("Connection") != "close" {
			t.Errorf("HTTP/%d: got %v with the fields %v, want a refusal that closes the connection", version, refused, w.Header())
		}
	}
}

func TestSendersThatReconnectEvictOnlyTheirOwnBodies(t *testing.T) {
	p := &Proxy{}
	reserve := func(peer string) *heldBody {
		r := httptest.NewRequest(http.MethodPost, "/login", strings.NewReader("user=ann"))
		r.RemoteAddr = peer
		return p.bodies.reserve(p.senderOf(r), costOf(r), func() {})
	}
	honest := []*heldBody{reserve("192.0.2.1:1"), reserve("192.0.2.1:2"), reserve("[2001:db8:1::1]:1")}
	var others []*heldBody
	for i := range 1000 {
		others = append(others, reserve(fmt.Sprintf("198.51.100.%d:1", i%100)), reserve(fmt.Sprintf("[2001:db8::%x]:1", i)))
	}
	for i, h := range honest {
		if !h.finish(nil) {
			t.Errorf("honest body %d was evicted", i)
		}
	}
	for _, h := range others {
		_ = h.Close() // it cannot fail
	}
	if len(p.bodies.senders) > 0 {
		t.Errorf("%d senders are remembered without a body", len(p.bodies.senders))
	}
}

func TestLargeBodiesEvictOnlyThoseThatTakeMore(t *testing.T) {
	for _, row := range []struct {
		sender   string
		size     int64
		finished bool // the others are
		want     bool
	}{
		{"192.0.2.1/32", 50, false, false}, {"192.0.2.1/32", 20, false, true},
		{"192.0.2.2/32", 50, false, true}, {"192.0.2.2/32", 20, true, false},
	} {
		var budget bodyBudget
		var all []*heldBody
		add := func(sender string, size int64) bool {
			all = append(all, budget.reserve(netip.MustParsePrefix(sender), 1, func() {}))
			return all[len(all)-1].grow(size, 100)
		}
		for i := range 2 {
			add("192.0.2.1/32", 50)
			if row.finished {
				all[i].finish(nil)
			}
		}
		if got := add(row.sender, row.size); got != row.want || budget.large > 100 {
			t.Errorf("%+v: got %v, and %d bytes are used", row, got, budget.large)
		}
		for _, h := range all {
			_ = h.Close() // it cannot fail
		}
		if budget.large != 0 {
			t.Errorf("%+v: %d bytes stay used", row, budget.large)
		}
	}
}
