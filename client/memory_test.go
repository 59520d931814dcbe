package client

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/slow"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A count goes on from one verdict as the node's own arithmetic does. That is exact for buckets and fixed windows.
func TestCountFollowsTheNode(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for round := range 400 {
		l := limit.Limit{Algorithm: limit.FixedWindow, Count: 1 + random.Int64N(20), Period: time.Minute}
		if round%2 == 0 {
			l.Algorithm, l.Burst = limit.TokenBucket, 1+random.Int64N(20)
		}
		var state limit.State
		var c count
		now := int64(time.Hour)
		for i := range 200 {
			now += random.Int64N(int64(l.Period) / l.Count)
			var want limit.Status
			l.Step(&want, &state, nil, now, 1, true)
			seconds := time.Duration(now).Seconds()
			if i < 20 {
				c.learn(&LimitStatus{
					Allowed: want.Allowed, Algorithm: l.Algorithm.String(), Limit: uint64(want.Limit), Remaining: uint64(want.Remaining),
					Reset: want.Reset, RetryAfter: want.RetryAfter, Window: l.Window(now),
				}, 1, seconds, seconds)
				continue
			}
			if got := c.retryAfter(1, seconds); (got - want.RetryAfter).Abs() > time.Millisecond {
				t.Fatalf("%+v, request %d: retry after %v, want %v", l, i, got, want.RetryAfter)
			}
			if want.Allowed {
				c.take(1, seconds)
			}
		}
	}
}

// A sliding window admits its limit in each period, and never denies a steady caller just within it.
func TestSlidingCount(t *testing.T) {
	for _, c := range []struct{ perMinute, want int }{{99, 297}, {6000, 300}} {
		sliding, passed := count{algorithm: "sliding_window", limit: 100, window: 60}, 0
		for i := range 3 * c.perMinute {
			if now := float64(i) * 60 / float64(c.perMinute); sliding.retryAfter(1, now) == 0 {
				sliding.take(1, now)
				passed++
			}
		}
		if passed != c.want {
			t.Errorf("%d requests a minute: %d passed in three minutes, want %d", c.perMinute, passed, c.want)
		}
	}
}

func TestAFloodOfNewCallersFreesNoKnownOne(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, testAFloodOfNewCallersFreesNoKnownOne)
}

func testAFloodOfNewCallersFreesNoKnownOne(t *testing.T) {
	c, err := New([]string{"127.0.0.1:1"}) // it is never asked
	if err != nil {
		t.Fatal(err)
	}
	described := &weirv1.Description{Policies: []*weirv1.AppliedPolicy{
		{Name: "p", Group: "d/p", Key: []string{"user"}, Limits: []*weirv1.AppliedLimit{{Limit: 5, Window: 3600}}},
	}}
	of := func(user string) *Request { return &Request{Domain: "d", Attributes: []Attribute{{"user", user}}} }
	v := Verdict{LimitStatus: LimitStatus{Policy: "p", Algorithm: "sliding_log", Limit: 5, Window: time.Hour, RetryAfter: time.Hour}}
	c.memory.learn(of("known"), &v, described, 0)
	c.life.end() // no goroutine sends the backlog
	v.Allowed, v.Remaining, v.RetryAfter = true, 4, 0
	for i := range maxLateReports + 10 {
		c.memory.learn(of("told "+strconv.Itoa(i)), &v, described, 0)
		c.decideLocally(of(strconv.Itoa(i)), ErrNoNode)
	}
	if got := c.decideLocally(of("known"), ErrNoNode); got.Allowed {
		t.Errorf("the known caller got %+v", got)
	}
	if m, b := c.memory, &c.backlog; len(m.told) != maxEntries || len(m.assumed) != maxEntries || b.count != maxLateReports || b.lost != 10 {
		t.Errorf("%d and %d counts, %d reports and %d lost: want the bounds, and 10 lost", len(m.told), len(m.assumed), b.count, b.lost)
	}
	billed := of("billed")
	billed.Domain, described.Policies[0].Limits[0].Metered = "shop", true
	c.memory.learn(billed, &v, described, 0)
	if got := c.decideLocally(billed, ErrNoNode); got.admission.report == nil {
		t.Error("the flood has displaced the report of a metered hit")
	}
	if err := c.nodes.Close(); err != nil {
		t.Error(err)
	}
}

// A refund that overtook its report would give back nothing.
func TestBacklogKeepsItsOrderWhileNoNodeAnswers(t *testing.T) {
	bubble.Run(t, testBacklogKeepsItsOrderWhileNoNodeAnswers)
}

func testBacklogKeepsItsOrderWhileNoNodeAnswers(t *testing.T) {
	c, err := New([]string{"127.0.0.1:1"}) // nothing listens there
	if err != nil {
		t.Fatal(err)
	}
	c.life.end() // no goroutine sends the backlog
	for i := range maxLateBatch + 1 {
		c.decideLocally(&Request{Domain: "d", Attributes: []Attribute{{"user", strconv.Itoa(i)}}}, ErrNoNode)
	}
	before := slices.Clone(c.backlog.reports)
	if err := c.nodes.Close(); err != nil {
		t.Error(err)
	}
	if c.sendLate(t.Context()) || !slices.Equal(c.backlog.reports, before) {
		t.Error("a failed attempt has changed the order of the reports")
	}
}

// Each field of a description counts, also one that is added later. Only the place of a limit does not.
func TestAChangedDescriptionIsNoticed(t *testing.T) {
	describe := func() *weirv1.AppliedPolicy { return &weirv1.AppliedPolicy{Limits: []*weirv1.AppliedLimit{{}}} }
	status := LimitStatus{LimitName: "hour", Algorithm: "token_bucket"}
	v, m := &Verdict{PolicyVersion: 1, LimitStatus: status, Others: []LimitStatus{status}}, newKnowledge().domain("site")
	renews := func(d *weirv1.AppliedPolicy, later *Verdict) bool {
		known := m.learnPolicy(describe(), v, 0)
		return m.learnPolicy(d, later, 0) != known
	}
	onlyInRules := []protoreflect.FullName{
		"weir.v1.AppliedPolicy.response", "weir.v1.AppliedPolicy.assume", "weir.v1.AppliedPolicy.assume_if", "weir.v1.AppliedPolicy.preference",
		"weir.v1.AppliedPolicy.from", "weir.v1.AppliedPolicy.until", "weir.v1.AppliedPolicy.shadow", "weir.v1.AppliedPolicy.templates",
		"weir.v1.AppliedLimit.name", "weir.v1.AppliedLimit.algorithm", "weir.v1.AppliedLimit.ttl",
	}
	for _, part := range []func(*weirv1.AppliedPolicy) protoreflect.Message{
		(*weirv1.AppliedPolicy).ProtoReflect,
		func(d *weirv1.AppliedPolicy) protoreflect.Message { return d.GetLimits()[0].ProtoReflect() },
	} {
		fields := part(describe()).Descriptor().Fields()
		for i := range fields.Len() {
			d, field := describe(), fields.Get(i)
			if slices.Contains(onlyInRules, field.FullName()) {
				continue
			}
			changeField(part(d), field)
			if got, want := renews(d, v), field.Name() != "place"; got != want {
				t.Errorf("with another %s, the policy is renewed: %v, want %v", field.FullName(), got, want)
			}
		}
	}
	for _, s := range []LimitStatus{{LimitName: "day", Algorithm: "token_bucket"}, {LimitName: "hour", Algorithm: "sliding_log"}} {
		if !renews(describe(), &Verdict{PolicyVersion: 1, LimitStatus: s}) {
			t.Errorf("the policy is not renewed for the limit %s, a %s", s.LimitName, s.Algorithm)
		}
	}
	known, same := m.learnPolicy(describe(), v, 0), describe()
	if n := testing.AllocsPerRun(10, func() { known.isCurrent(same, v) }); n > 0 {
		t.Errorf("a comparison has %v allocations, want 0", n)
	}
}

// changeField gives a field another value than it has.
func changeField(m protoreflect.Message, field protoreflect.FieldDescriptor) {
	switch {
	case field.IsMap():
		entries := m.Mutable(field).Map()
		entries.Set(protoreflect.ValueOfString("a").MapKey(), entries.NewValue())
	case field.IsList():
		items := m.Mutable(field).List()
		items.Append(items.NewElement())
	case field.HasPresence():
		m.Set(field, field.Default())
	default:
		m.Set(field, protoreflect.ValueOf(map[protoreflect.Kind]any{
			protoreflect.StringKind: "a", protoreflect.BoolKind: true, protoreflect.DoubleKind: 1.0,
			protoreflect.Uint32Kind: uint32(1), protoreflect.Uint64Kind: uint64(1),
		}[field.Kind()]))
	}
}

// Without a node, a window with an anchor begins with the first hit after the last one has ended.
func TestLaterWindowsOfAnAnchor(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		m := newMemory(newKnowledge())
		r := &Request{Limit: &Limit{Algorithm: "fixed_window", Count: 2, Period: time.Minute, Anchor: "first_hit"}}
		s := LimitStatus{Allowed: true, Algorithm: "fixed_window", Limit: 2, Remaining: 1, Reset: time.Minute, Window: time.Minute}
		c := m.learn(r, &Verdict{LimitStatus: s}, nil, 0)[0].count
		c.take(2, 100)
		if got := c.retryAfter(1, 100); got != time.Minute {
			t.Errorf("retry after %v, want 1m", got)
		}
	})
}

// Nodes refuse an algorithm beside an anchor.
func TestAnAnchorIsSentWithoutAlgorithm(t *testing.T) {
	sent := (&Request{Limit: &Limit{Algorithm: "fixed_window", Anchor: "first_hit"}}).proto().GetLimit()
	if sent.GetAlgorithm() != weirv1.Algorithm_ALGORITHM_UNSPECIFIED || sent.GetAnchor() != "first_hit" {
		t.Errorf("got %v, want only the anchor", sent)
	}
}
