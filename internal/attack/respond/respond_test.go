package respond_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/attack/respond"
)

var since = time.Unix(1_800_000_000, 0)

func event(addr string, second, weight int) detect.Event {
	at := since.Add(time.Duration(second) * time.Second).UnixNano()
	return detect.Event{At: at, Addr: netip.MustParseAddr(addr), Weight: weight, Path: "/a/b", Agent: "10.0.0.1"}
}

// scene returns a flood on /a/* and 200 clients in 198.51.100.0/24 that came before it.
func scene(attribute, value, from string) (*detect.Incident, []detect.Event) {
	events := []detect.Event{event(from, 5, 5000)}
	events[0].Agent = value
	for i := range 200 {
		events = append(events, event(fmt.Sprint("198.51.100.", i), -30, 3))
	}
	subjects := []detect.Subject{{Attribute: attribute, Value: value}}
	return &detect.Incident{ID: "0123456789ab", Severity: detect.Critical, Since: since, Target: "/a/*", Subjects: subjects}, events
}

func TestPropose(t *testing.T) {
	const far = "203.0.113.7"
	for _, tt := range []struct{ attribute, value, from, want string }{
		{"client_ip", far, far, "limit proposed 4990/5000 0/200"},
		{"client_ip", "198.51.100.0/24", "198.51.100.250", "limit proposed 4990/5000 0/200"},
		{"path", "/a/b", far, "limit proposed 4990/5000 0/200"},
		{"client_ip", "10.0.0.1", "10.0.0.1", "deny refused 0/0 0/0"},
		{"user_agent", "*", far, "limit proposed 4990/5000 0/200"},
		{"user_agent", `1\**" ], #: {a:b}\`, far, "limit proposed 4990/5000 0/200"},
		{"user_agent", "a\n\x1b\x00\u202e😀\\", far, "limit proposed 4990/5000 0/200"},
		{"user_agent", "10.0.0.0/8", far, "deny refused 0/0 0/0"},
		{"user_agent", "\xff", far, "deny refused 0/0 0/0"},
		{"user_agent", "#0123456789ab", far, "deny refused 0/0 0/0"},
	} {
		in, events := scene(tt.attribute, tt.value, tt.from)
		p := respond.Propose("d", in, events)
		got := fmt.Sprintf("%s %s %d/%d %d/%d", p.Action, p.State, p.AttackDenied, p.AttackChecks, p.OthersHit, p.OtherClients)
		if got != tt.want {
			t.Errorf("%s %q: %s (%s), want %s", tt.attribute, tt.value, got, p.Reason, tt.want)
		}
	}
}

func TestUsersBehindAnAddressAreOthers(t *testing.T) {
	in, events := scene("client_ip", "203.0.113.7", "203.0.113.7")
	events[0].Weight = 10 // no limit helps
	for i := range 12 {
		events = append(events, event("203.0.113.7", -10, 1))
		events[len(events)-1].User = fmt.Sprint("u", i)
	}
	if p := respond.Propose("d", in, events); p.State != respond.Refused || p.OthersHit != 12 || len(p.Hit) != 10 {
		t.Errorf("got %v, want a refusal for 12 users", p)
	}
}

func TestVictimsAndWhoMayApply(t *testing.T) {
	const far = "203.0.113.7"
	user := func(name string) detect.Event { e := event(far, 6, 1); e.User = name; return e }
	probe := event(far, 6, 1)
	probe.Path = "/a/healthz"
	for _, tt := range []struct {
		name         string
		beside       []detect.Event
		want, reason string
	}{
		{"a flood alone", nil, "limit proposed 0", ""},
		{"a new user at its address", []detect.Event{user("a")}, "limit proposed 1", "hit other clients"},
		{"three of them", []detect.Event{user("a"), user("b"), user("c")}, "deny refused 3", "more than 1 %"},
		{"an address that was known", []detect.Event{event(far, -30, 5)}, "limit proposed 1", "hit other clients"},
		{"a probe", []detect.Event{probe}, "limit proposed 0", "probe"},
		{"a proxy", []detect.Event{event(far, -30, 700)}, "limit proposed 1", "most of the served traffic"},
	} {
		in, events := scene("client_ip", far, far)
		in.Automatic = true
		p := respond.Propose("d", in, append(events, tt.beside...))
		got := fmt.Sprint(p.Action, " ", p.State, " ", p.OthersHit)
		if got != tt.want || !strings.Contains(p.Reason, tt.reason) || tt.reason == "" && p.Reason != "" || p.OthersUnknown == nil {
			t.Errorf("%s: got %v, want %s (%s) and an unknown count", tt.name, p, tt.want, tt.reason)
		}
	}
}

func TestManySubjectsFitAnEmergency(t *testing.T) {
	in, events := scene("client_ip", "203.0.113.7", "203.0.113.7")
	for i := range detect.MaxSubjects - 1 {
		value := fmt.Sprintf("2001:db8:aaaa:bbbb:cccc:dddd:eeee:%x", 0x1000+i)
		in.Subjects = append(in.Subjects, detect.Subject{Attribute: "client_ip", Value: value})
	}
	p := respond.Propose("d", in, events)
	if p.State != respond.Proposed || len(p.Document) > 64<<10 || !strings.Contains(p.Summary, "left out") {
		t.Errorf("%s (%s), %d bytes: %s", p.State, p.Reason, len(p.Document), p.Summary)
	}
}

func TestFloodIsSimulatedThoughClientsAreSampled(t *testing.T) {
	for host := range 8 { // whatever its hash is
		from := fmt.Sprint("203.0.113.", host)
		in, _ := scene("client_ip", from, from)
		in.Open = true
		r := respond.Recent{Room: 1 << 20}
		r.Follow([]detect.Incident{*in})
		for i := range 2000 {
			other, flood := event(fmt.Sprintf("2001:db8::%x", i), 0, 0), event(from, 0, 0)
			r.Add(&other)
			r.Add(&flood)
		}
		p := respond.Propose("d", in, r.Events(since))
		if p.State != respond.Proposed || p.AttackDenied != 1990 || p.OtherClients < 50 || r.Bytes() > 40<<10 {
			t.Errorf("%s: got %v from %d bytes, want 1990 checks denied", from, p, r.Bytes())
		}
	}
}

func TestBystandersAreSpared(t *testing.T) {
	for _, tt := range []struct {
		kind         detect.Kind
		attack       int // requests of the attacker, which also makes 10 ordinary ones
		denied, left string
	}{
		{detect.DistributedFlood, 100, `["203.0.113.1"]`, "spares 2 "},
		{detect.SlowDrip, 100, `["203.0.113.1","203.0.113.3"]`, "spares 1 "},
		{detect.SlowDrip, 10, `["203.0.113.1","203.0.113.2","203.0.113.3"]`, "at most."}, // all of it looks ordinary
	} {
		in := &detect.Incident{ID: "0123456789ab", Kind: tt.kind, Severity: detect.Critical, Since: since, Target: "/a/b"}
		var r respond.Recent
		for i, named := range []int{tt.attack, 1, 0} {
			addr := fmt.Sprint("203.0.113.", i+1)
			in.Subjects = append(in.Subjects, detect.Subject{Attribute: "client_ip", Value: addr})
			if at, beside := event(addr, 1, named), event(addr, 2, 10); named > 0 {
				beside.Path = "/"
				r.Add(&at)
				r.Add(&beside)
			}
		}
		if p := r.Propose("d", in, since); !strings.Contains(p.Document, tt.denied) || !strings.Contains(p.Summary, tt.left) {
			t.Errorf("%s of %d: got %v, want a denial of %s", tt.kind, tt.attack, p, tt.denied)
		}
	}
}

// The incidents name 50 attackers, and some of the 200 ordinary clients too. They seem to have begun long ago.
func TestDistributedFloodThatNamesOrdinaryClients(t *testing.T) {
	for _, tt := range []struct {
		each, mistaken, ordinaryAt int
		want                       string
	}{
		{100, 200, -120, "limit proposed 4500 0"},
		{100, 200, 5, "limit proposed 4500 0"},
		{3, 0, -120, "deny proposed 150 0"},
		{3, 100, -120, "deny refused 150 100"},
		{3, 200, 5, "limit refused 0 0"},
	} {
		in := &detect.Incident{
			ID: "0123456789ab", Kind: detect.DistributedFlood, Severity: detect.Critical, Since: since.Add(-time.Hour), Detected: since,
		}
		var events []detect.Event
		for i := range 250 {
			e := event(fmt.Sprint("198.51.100.", i), tt.ordinaryAt, 3)
			if i < 50 {
				e = event(fmt.Sprint("203.0.113.", i), 5, tt.each)
			}
			if events = append(events, e); i < 50+tt.mistaken {
				in.Subjects = append(in.Subjects, detect.Subject{Attribute: "client_ip", Value: e.Addr.String()})
			}
		}
		p := respond.Propose("d", in, events)
		if got := fmt.Sprint(p.Action, " ", p.State, " ", p.AttackDenied, p.OthersHit); got != tt.want {
			t.Errorf("%+v: got %s (%s)", tt, got, p.Reason)
		}
	}
}

func TestRecentKeepsOthersBesideAFlood(t *testing.T) {
	var r respond.Recent
	for i := range 20_000 {
		e := event("203.0.113.7", 0, 0)
		if e.Path = fmt.Sprint("/", i); i%100 == 0 {
			e = event(fmt.Sprint("198.51.100.", i/100), 0, 0)
		}
		r.Add(&e)
	}
	r.Forget(detect.Subject{Attribute: "client_ip", Value: "203.0.113.7"})
	if got, later := len(r.Events(since)), len(r.Events(since.Add(6*time.Minute))); got != 200 || later != 0 {
		t.Errorf("%d events, and %d after six minutes; want 200 and 0", got, later)
	}
	for i := range 20_000 {
		e := event(fmt.Sprintf("2001:db8::%x", i), 0, 0)
		r.Add(&e)
	}
	if got := r.Bytes(); got > 256<<10 || got < 64<<10 {
		t.Errorf("a round of many clients holds %d bytes", got)
	}
}

func TestClientsThatCameWithTheAttackAreNoVictims(t *testing.T) {
	const far = "203.0.113.7"
	flood, floodEvents := scene("client_ip", far, far)
	flood.Kind, flood.Detected, floodEvents = detect.DistributedFlood, since.Add(150*time.Second), floodEvents[1:]
	for i := range 300 {
		addr := fmt.Sprintf("20.0.%d.%d", i/100, i%100)
		flood.Subjects = append(flood.Subjects, detect.Subject{Attribute: "client_ip", Value: addr})
		for second := 0; second < 150; second += 10 {
			floodEvents = append(floodEvents, event(addr, second, 4))
		}
	}
	keys, keyEvents := scene("client_ip", far, far)
	keys.Kind, keyEvents = detect.KeyRotation, keyEvents[1:]
	for i := range 20 {
		e := event(far, i, 30)
		e.User = fmt.Sprint("key", i)
		keyEvents = append(keyEvents, e)
	}
	for in, events := range map[*detect.Incident][]detect.Event{flood: floodEvents, keys: keyEvents} {
		if p := respond.Propose("d", in, events); p.State != respond.Proposed || p.OthersHit != 0 || p.OtherClients != 200 {
			t.Errorf("%s: %s (%s), and hits %d of %d others; want a proposal that hits 0 of 200", in.Kind, p.State, p.Reason, p.OthersHit, p.OtherClients)
		}
	}
}

// A client chooses its paths, so none may become a pattern for other paths, or void the proposal for the other subjects.
func TestPathsThatLookLikePatterns(t *testing.T) {
	const far = "203.0.113.7"
	for _, target := range []string{"/{a}/b", "/:a/*"} {
		in, events := scene("client_ip", far, far)
		in.Target = target
		if p := respond.Propose("d", in, events); !strings.Contains(p.Reason, "can match exactly") {
			t.Errorf("target %s: got the reason %q, want a refusal of the target", target, p.Reason)
		}
	}
	in, events := scene("path", "/a/b", far)
	for _, path := range []string{"/{a}/b", "/a/[id]"} {
		in.Subjects = append(in.Subjects, detect.Subject{Attribute: "path", Value: path})
	}
	if p := respond.Propose("d", in, events); p.State != "proposed" || p.AttackDenied == 0 {
		t.Errorf("got %s (%s) with %d denials, want a proposal for /a/b", p.State, p.Reason, p.AttackDenied)
	}
}
