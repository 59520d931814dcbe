package detect

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/slow"
)

const browser = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"

var attacker = netip.MustParseAddr("203.0.113.9")

// A site feeds a Detector with ten visitors a round, who each load a page and its style sheet.
type site struct {
	*Detector
	now    time.Time
	random *rand.Rand
	seen   []Incident // the latest version of each
	// downFrom and downUntil are when the requests fail whose paths begin with downPath.
	downFrom, downUntil time.Time
	downPath            string
}

func newSite(memory int64) *site {
	s := &site{
		Detector: New(Config{Domain: "shop", Memory: memory}), random: rand.New(rand.NewPCG(1, 2)),
		now: time.Date(2026, 3, 2, 9, 0, 0, 0, time.UTC),
	}
	s.run(5*time.Minute, 0, nil)
	return s
}

func home(n int) netip.Addr {
	return netip.AddrFrom4([4]byte{20 + byte(n>>16), byte(n >> 8), byte(n), 7})
}

// run lets time pass, with further requests in each round. Their numbers go on counting, and
// a zero Event is left out.
func (s *site) run(length time.Duration, each int, extra func(n int) Event) {
	for n, end := 0, s.now.Add(length); s.now.Before(end); {
		var events []Event
		for range 10 {
			at, from := s.now.UnixNano()+s.random.Int64N(round), home(1<<20+s.random.IntN(1<<20))
			for _, path := range []string{fmt.Sprint("/product/", s.random.IntN(500)), "/site.css"} {
				events = append(events, Event{At: at, Addr: from, Agent: browser, Method: "GET", Path: path, Status: 200})
			}
		}
		for i := range each {
			e := extra(n)
			if n++; e != (Event{}) {
				e.At = s.now.UnixNano() + int64(i)*round/int64(each)
				events = append(events, e)
			}
		}
		slices.SortStableFunc(events, func(a, b Event) int { return int(a.At - b.At) })
		for i := range events {
			at := timeOf(events[i].At)
			if !at.Before(s.downFrom) && at.Before(s.downUntil) && strings.HasPrefix(events[i].Path, s.downPath) {
				events[i].Status = 502
			}
			s.Add(&events[i])
		}
		s.now = s.now.Add(Round)
		for _, in := range s.Step(s.now) {
			s.seen = append(slices.DeleteFunc(s.seen, func(old Incident) bool { return old.ID == in.ID }), in)
		}
	}
}

func flood(int) Event {
	return Event{Addr: attacker, Agent: "curl/8.5.0", Method: "GET", Path: "/search"}
}

func TestSubjectsAndTargets(t *testing.T) {
	const googlebot = "Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)"
	crawl := func(impostor bool) func(int) Event {
		return func(n int) Event {
			return Event{Addr: attacker, Agent: googlebot, Method: "GET", Path: fmt.Sprint("/product/", n), Impostor: impostor}
		}
	}
	for _, c := range []struct {
		name  string
		each  int // requests a round
		event func(n int) Event
		want  string // kind, number of subjects, the first, target
	}{
		{"one address", 400, flood, "flood 1 203.0.113.9 /search"},
		{"one that brings the servers down", 400, func(n int) Event {
			if n < 380 { // it begins at the end of a round
				return Event{}
			}
			e := flood(n)
			e.Status = 503
			return e
		}, "flood 1 203.0.113.9 /search"},
		{"a sample of it", 20, func(n int) Event { e := flood(n); e.Weight = 100; return e }, "flood 1 203.0.113.9 /search"},
		{"a client without an address", 400, func(int) Event {
			return Event{User: "acme", UserAttribute: "client"}
		}, "flood 1 acme "},
		{"many addresses", 400, func(n int) Event {
			return Event{Addr: home(n % 300), Agent: browser, Method: "GET", Path: "/search"}
		}, "distributed_flood 300 20.0.0.7 /search"},
		{"many that call themselves a bot", 400, func(n int) Event {
			return Event{Addr: home(n % 300), Agent: googlebot, Method: "GET", Path: "/"}
		}, "distributed_flood 300 20.0.0.7 /"},
		{"too many to name", 400, func(n int) Event {
			return Event{Addr: home(n), Agent: "curl/8.5.0", Method: "GET", Path: "/search"}
		}, "distributed_flood 1 curl/8.5.0 /search"},
		{"guessed passwords", 5, func(n int) Event {
			return Event{Addr: attacker, User: fmt.Sprint("u", n), Agent: browser, Method: "POST", Path: "/login"}
		}, "credential_stuffing 1 203.0.113.9 /login"},
		{"new keys", 10, func(n int) Event {
			return Event{Addr: attacker, User: fmt.Sprint("k", n/3), Method: "GET", Path: "/api/quote"}
		}, "key_rotation 1 203.0.113.9 /api/quote"},
		{"guessed ids", 10, func(n int) Event {
			return Event{Addr: attacker, Method: "GET", Path: fmt.Sprint("/orders/", n), Status: 404}
		}, "enumeration 1 203.0.113.9 /orders/*"},
		{"a crawler outside its ranges", 10, crawl(true), "scraping 1 203.0.113.9 /product/*"},
		{"a crawler", 10, crawl(false), "scraping 1 203.0.113.9 /product/*"},
		{"an office with one browser", 80, func(n int) Event {
			path := fmt.Sprintf([]string{"/product/%d", "/media/%d.jpg"}[n%2], n%24)
			return Event{Addr: attacker, User: fmt.Sprint("u", n/8%5), Agent: browser, Method: "GET", Path: path}
		}, ""},
		{"a crowd", 800, func(n int) Event {
			return Event{Addr: home(n / 2), Agent: browser, Method: "GET", Path: []string{"/sale", "/site.css"}[n%2]}
		}, ""},
	} {
		s := newSite(0)
		s.run(3*time.Minute, c.each, c.event)
		var got []string
		for _, in := range s.seen {
			got = append(got, fmt.Sprint(in.Kind, " ", len(in.Subjects), " ", in.Subjects[0].Value, " ", in.Target))
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestIncidentCountsItsAttackAndEnds(t *testing.T) {
	s := newSite(0)
	began, usual := s.now, s.usual.Domain[0]
	s.run(2*time.Minute, 400, flood)
	learned := s.usual.Domain[0].Lately.Value - usual.Lately.Value
	s.run(time.Minute, 0, nil)
	in := s.seen[0]
	if len(s.seen) != 1 || in.Open || in.Checks != 4800 || !in.Since.Equal(began) || !in.Until.Equal(began.Add(2*time.Minute)) {
		t.Errorf("got %+v, want one ended incident of 4800 checks in the 2 minutes from %v", s.seen, began)
	}
	if got := in.Detected.Sub(began); got != 2*Round || learned != 0 {
		t.Errorf("detected after %v and the usual rate rose by %v, want 20s and 0", got, learned)
	}
}

// On an API every client is a stranger, and some of the ordinary ones ask at the target too.
func TestOrdinaryStrangersStayOutOfAFlood(t *testing.T) {
	slow.Only(t)
	paths := []string{"/search", "/cart", "/orders", "/account", "/offers", "/help"}
	for _, targets := range []int{1, len(paths)} {
		s := &site{Detector: New(Config{}), random: rand.New(rand.NewPCG(3, 4)), now: time.Unix(1_800_000_000, 0)}
		ordinary := func(int) Event {
			return Event{Addr: home(1000 + s.random.IntN(1500)), Agent: browser, Path: paths[s.random.IntN(len(paths))]}
		}
		s.run(3*time.Minute, 200, ordinary)
		began := s.now
		s.run(3*time.Minute, 2200, func(n int) Event {
			if n%11 == 0 {
				return ordinary(n)
			}
			return Event{Addr: home(s.random.IntN(150)), Agent: browser, Path: paths[s.random.IntN(targets)]}
		})
		s.run(90*time.Second, 200, ordinary)
		if len(s.seen) != 1 {
			t.Fatalf("%d targets: got %d incidents, want 1", targets, len(s.seen))
		}
		if in := s.seen[0]; in.Open || len(in.Subjects) != 150 || in.Since.Before(began) || (in.Target == "/search") != (targets == 1) {
			t.Errorf("%d targets: open %v, %d subjects, target %q, since %v; want it ended, with 150 subjects, since %v",
				targets, in.Open, len(in.Subjects), in.Target, in.Since, began)
		}
	}
}

func TestQuietSubjectRaisesNothingUntilItsTimeEnds(t *testing.T) {
	s := newSite(0)
	s.run(time.Minute, 400, flood)
	s.Quiet(s.seen[0].Subjects, s.now.Add(2*time.Minute))
	if s.run(110*time.Second, 400, flood); len(s.seen) != 1 || s.seen[0].Open {
		t.Fatalf("while quiet: got %+v, want one ended incident", s.seen)
	}
	if s.run(time.Minute, 400, flood); len(s.seen) != 2 || !s.seen[1].Open {
		t.Errorf("afterwards: got %+v, want a second, open incident", s.seen)
	}
}

func TestPaceOfQuietSubjectIsLearned(t *testing.T) {
	s := newSite(0)
	s.run(time.Minute, 100, flood)
	s.Quiet(s.seen[0].Subjects, s.now.Add(15*time.Minute))
	if s.run(20*time.Minute, 100, flood); len(s.seen) != 1 {
		t.Errorf("got %+v, want no second incident", s.seen)
	}
}

func TestRestoredDetectorGoesOn(t *testing.T) {
	s := newSite(0)
	s.run(time.Minute, 400, flood)
	next := New(s.cfg)
	if err := next.Restore(s.Save()); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(next.usual, s.usual) {
		t.Error("the restored baselines differ")
	}
	s.Detector = next
	if s.run(time.Minute, 400, flood); len(s.seen) != 1 || s.seen[0].Checks != 4800 {
		t.Errorf("got %+v, want the same incident with 4800 checks", s.seen)
	}
	for _, bad := range []string{"", "[]", `{"open":[null]}`, `{"usual":{"bare":null}}`} {
		if err := New(s.cfg).Restore([]byte(bad)); !errtest.Contains(err, "end of JSON", "cannot unmarshal", "a part is null") {
			t.Errorf("Restore(%q) = %v, want it refused as invalid", bad, err)
		}
	}
}

// A leader of release v0.3.0 hands on no folders, traits or paces.
func TestSaveOfAnEarlierReleaseIsRestored(t *testing.T) {
	s := newSite(0)
	s.Detector = New(s.cfg)
	const saved = `{"now":1,"usual":{"began":1,"domain":[{"lately":{"v":2,"n":30}},{"lately":{"v":0.1,"n":30}}],
		"bare":{},"dressed":2,"seconds":150,"habits":[{"subject":{"attribute":"user","value":"job"},"at":1}]}}`
	if err := s.Restore([]byte(saved)); err != nil {
		t.Fatal(err)
	}
	if s.run(time.Minute, 400, flood); len(s.seen) != 1 || s.seen[0].Severity != Critical {
		t.Errorf("got %+v, want a critical incident", s.seen)
	}
}

func TestForgetLeavesNoTrace(t *testing.T) {
	s := newSite(0)
	s.run(time.Minute, 400, flood)
	if !strings.Contains(string(s.Save()), attacker.String()) {
		t.Fatal("the attacker is not known")
	}
	s.Forget(Subject{ClientIP, attacker.String()})
	kept := slices.ContainsFunc(s.history, func(h *hit) bool { return h.from.key == addressKey(attacker) })
	if kept || strings.Contains(string(s.Save()), attacker.String()) || len(s.Step(s.now)) > 0 {
		t.Error("the attacker is still known")
	}
}

// A source keeps only its latest hits, so the history may have hits of a source that has none left.
func TestForgetMayTakeAllHitsOfASource(t *testing.T) {
	s := newSite(0)
	s.run(Round, 440, func(n int) Event {
		if n < 40 {
			return Event{Addr: home(n), Agent: browser, Method: "GET", Path: "/offers"}
		}
		return Event{Addr: home(0), Agent: browser, Method: "GET", Path: "/people/ann"}
	})
	s.Forget(Subject{Path, "/people/ann"})
	if s.run(time.Minute, 0, nil); len(s.seen) > 0 {
		t.Errorf("got %+v, want no incident", s.seen)
	}
}

// A proposal matches one attribute, so a client without an address must not take the place of those with one.
func TestSubjectsHaveOneAttribute(t *testing.T) {
	for _, l := range []load{
		{rate: 60, request: "GET /search", status: 503, addresses: 20, users: 20},
		{rate: 4, request: "POST /login", status: 401, addresses: 40, users: 499, minutes: 3},
	} {
		s := newSite(0)
		l.change = func(n int, e *Event) {
			if n%l.addresses == 0 {
				e.Addr, e.User = netip.Addr{}, "job"
			}
		}
		s.send(l)
		addresses := 0
		for _, in := range s.seen {
			for _, subject := range in.Subjects {
				if subject.Attribute != in.Subjects[0].Attribute {
					t.Fatalf("%s: %s names both %v and %v", l.request, in.Rule, in.Subjects[0], subject)
				}
			}
			if in.Subjects[0].Attribute == ClientIP && in.Severity != Info {
				addresses += len(in.Subjects)
			}
		}
		if addresses != l.addresses-1 {
			t.Errorf("%s: alarms name %d addresses, want %d", l.request, addresses, l.addresses-1)
		}
	}
}

func TestMemoryHasABound(t *testing.T) {
	const memory = 4 << 20
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	s := newSite(memory)
	s.run(2*time.Minute, 4000, func(n int) Event {
		long := fmt.Sprintf("%0150d", n)
		return Event{Addr: home(n), User: long, Agent: "a" + long, Path: "/" + long}
	})
	if held := heap() - before; s.Bytes() > memory*21/20 || held > memory*3/2 {
		t.Errorf("it counts %d bytes and holds %d, want about %d at most", s.Bytes(), held, memory)
	}
	if s.run(time.Minute, 400, flood); len(s.seen) == 0 || s.seen[len(s.seen)-1].Kind != Flood {
		t.Errorf("afterwards: got %+v, want a flood", s.seen)
	}
}
