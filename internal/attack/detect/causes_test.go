package detect

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"
)

func TestA64IsOneClient(t *testing.T) {
	s := newSite(0)
	s.send(load{rate: 40, request: "POST /orders", status: 200, minutes: 4, change: func(n int, e *Event) {
		e.Addr = netip.MustParseAddr(fmt.Sprintf("2001:db8:1:2::%x", n+1))
	}})
	if len(s.seen) != 1 {
		t.Fatalf("got the incidents %+v, want one", s.seen)
	}
	in := s.seen[0]
	if got := fmt.Sprint(in.Severity, in.Subjects, in.Evidence[0].Value); got != "warning[{client_ip 2001:db8:1:2::/64}] 1" {
		t.Errorf("got %s by %s, want a warning that accuses one /64", got, in.Rule)
	}
}

func TestErrorsBeforeASurgeAreNotItsWork(t *testing.T) {
	for _, c := range []struct {
		name       string
		downAfter  time.Duration // from the start of the surge
		downPath   string
		overloaded bool
	}{
		{"a restart", 0, "", false},
		{"a restart of one service", 0, "/socket", false},
		{"a backend that fails after 5 s", 5 * time.Second, "", true},
		{"one service that fails after 5 s", 5 * time.Second, "/socket", true},
	} {
		s := newSite(0)
		s.downFrom, s.downUntil = s.now.Add(c.downAfter), s.now.Add(c.downAfter+20*time.Second)
		s.downPath = c.downPath
		s.run(40*time.Second, 900, func(n int) Event {
			e := Event{Addr: home(n % 900), Method: "GET", Path: "/socket", Status: 200}
			ownBrowser(n, &e)
			return e
		})
		if got := slices.ContainsFunc(s.seen, func(in Incident) bool { return in.Severity != Info }); got != c.overloaded {
			t.Errorf("%s raises an alarm: %t, want %t", c.name, got, c.overloaded)
		}
	}
}

func TestTheTargetIsThePathThatFollowsALookAround(t *testing.T) {
	s := newSite(0)
	s.send(load{rate: 0.7, request: "POST /xmlrpc.php", status: 200, minutes: 3, change: func(n int, e *Event) {
		if n < 8 {
			e.Method, e.Path = "GET", fmt.Sprint("/look", n)
		}
	}})
	if len(s.seen) != 1 || s.seen[0].Target != "/xmlrpc.php" {
		t.Errorf("got the incidents %+v, want one at /xmlrpc.php", s.seen)
	}
}
