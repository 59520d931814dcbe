package bucket_test

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
)

const floodMemory = 1 << 20

var (
	tenASecond    = bucket.Limit{Algorithm: bucket.TokenBucket, Count: 10, Period: time.Second, Burst: 10}
	sixtyAMinute  = bucket.Limit{Algorithm: bucket.FixedWindow, Count: 60, Period: time.Minute}
	logOfAMinute  = bucket.Limit{Algorithm: bucket.SlidingLog, Count: 60, Period: time.Minute}
	permitsAnHour = bucket.Limit{Algorithm: bucket.Concurrency, Count: 60, TTL: time.Hour}
)

// ruleIn returns a rule of a domain that denies keys without a slot, so that no reserve hides them.
func ruleIn(domain, id uint64, l bucket.Limit) *bucket.Rule {
	r := rule(domain<<8|id, l, 1, bucket.FailClosed)
	r.Domain = domain
	return r
}

// A crowd is clients that ask at a tenth of their limits, and how they were answered.
type crowd struct {
	domain        uint64
	rules         []*bucket.Rule
	asked, denied int
}

func newCrowd(domain uint64) *crowd {
	c := &crowd{domain: domain}
	for i, l := range []bucket.Limit{tenASecond, sixtyAMinute, logOfAMinute, permitsAnHour} {
		c.rules = append(c.rules, ruleIn(domain, uint64(i), l))
	}
	return c
}

// ask has the first clients do what they do in one second. Permits are released at once.
func (c *crowd) ask(s *bucket.Store, second, clients int) {
	now := at + int64(second)*int64(time.Second)
	for i := range clients {
		r, k := c.rules[i%len(c.rules)], key(c.domain<<40+uint64(i))
		if r.Limit.Period == time.Minute && second%10 != 0 {
			continue
		}
		got := take(s, now, k, r, 1)
		if c.asked++; !got.Allowed || got.Degraded != 0 {
			c.denied++
		}
		if r.Limit.Algorithm == bucket.Concurrency {
			s.Release(now, &bucket.Charge{Hash: k, Rule: r}, got.Receipt)
		}
	}
}

// A flood of ten times the memory denies no known client of its domain, and no client of another.
func TestFloodHarmsOnlyItsNewKeys(t *testing.T) {
	const seconds, perSecond = 80, 10 * floodMemory / 64 / 80
	for name, tt := range map[string]struct {
		limit bucket.Limit
		hits  int // of each key
	}{
		"keys that stay":     {tenAnHour, 1},
		"keys that pass":     {tenASecond, 1},
		"windows that turn":  {sixtyAMinute, 1},
		"logs":               {logOfAMinute, 5},
		"permits never back": {permitsAnHour, 5},
	} {
		s := bucket.NewStore(bucket.Config{Memory: floodMemory})
		known, others, flood, quota := newCrowd(1), newCrowd(2), ruleIn(1, 9, tt.limit), ruleIn(1, 10, tenAnHour)
		take(s, at, key(1<<50), quota, 10)
		for second := range seconds {
			s.Sweep(at+int64(second)*int64(time.Second), floodMemory)
			known.ask(s, second, 200)
			others.ask(s, second, 100+4*second) // four new ones each second
			for i := second * perSecond; i < (second+1)*perSecond; i++ {
				for hit := range tt.hits {
					if !take(s, at+int64(i)*int64(time.Second)/perSecond+int64(hit), key(uint64(i)), flood, 1).Allowed {
						break
					}
				}
			}
		}
		if known.denied+others.denied > 0 {
			t.Errorf("%s: denied %d of %d requests of known clients, and %d of %d of the other domain",
				name, known.denied, known.asked, others.denied, others.asked)
		}
		if got := take(s, at+seconds*int64(time.Second), key(1<<50), quota, 1); got.Allowed || got.Degraded != 0 {
			t.Errorf("%s: a key that was spent says %+v", name, got)
		}
		if err := s.Audit(); err != nil || s.Usage().Bytes > floodMemory {
			t.Errorf("%s: %d bytes are in use: %v", name, s.Usage().Bytes, err)
		}
	}
}

// room returns how many new keys of a rule get a slot before the first gets none.
func room(s *bucket.Store, now int64, r *bucket.Rule) (keys int) {
	for take(s, now, key(r.Domain<<40+uint64(keys)), r, 1).Degraded == 0 {
		keys++
	}
	return keys
}

// Each domain in turn gets most of the memory that is left.
func TestDomainsLeaveMemoryToOthers(t *testing.T) {
	const slots = floodMemory / 76 // that fit
	for _, tt := range []struct {
		domains int
		least   []int // keys of each domain, in percent of slots
	}{
		{1, []int{82, 7}},
		{3, []int{68, 16, 3}},
	} {
		s := bucket.NewStore(bucket.Config{Memory: floodMemory})
		s.SetSharing(bucket.Sharing{Domains: tt.domains})
		for i, least := range tt.least {
			if got := 100 * room(s, at, ruleIn(uint64(i+1), 1, tenAnHour)) / slots; got < least {
				t.Errorf("domain %d of %d got %d %% of the memory, want %d %% at least", i+1, tt.domains, got, least)
			}
		}
		if most, short := s.Shortage(); !short || most.Domain != 1 || most.Bytes < floodMemory/2 {
			t.Errorf("Shortage = %+v, %t, want domain 1", most, short)
		}
		if _, short := s.Shortage(); short {
			t.Error("a shortage is reported twice")
		}
	}
}

// A few keys whose logs or permits grow, by hits or by reports, leave memory to other domains too.
func TestLongLogsLeaveMemoryToOthers(t *testing.T) {
	long := bucket.Limit{Algorithm: bucket.SlidingLog, Count: 10_000, Period: time.Hour}
	for _, c := range []bucket.Charge{
		{Rule: ruleIn(1, 1, long)},
		{Rule: ruleIn(1, 1, long), Intent: bucket.Report},
		{Rule: ruleIn(1, 1, bucket.Limit{Algorithm: bucket.Concurrency, Count: 10_000, TTL: time.Hour})},
	} {
		s, status := bucket.NewStore(bucket.Config{Memory: floodMemory}), make([]bucket.Status, 1)
		s.SetSharing(bucket.Sharing{Domains: 2})
		for i := range uint64(floodMemory / 8) {
			c.Hash, c.Hits = key(i%500), 1
			if s.Take(at+int64(i), []bucket.Charge{c}, status); i%10_000 == 0 {
				s.Sweep(at+int64(i), floodMemory)
			}
		}
		if _, short := s.Shortage(); !short {
			t.Errorf("%v, intent %d: memory is not full", c.Rule.Limit.Algorithm, c.Intent)
		}
		if got := room(s, at, ruleIn(2, 1, tenAnHour)); got < 500 {
			t.Errorf("%v, intent %d: another domain has room for %d keys", c.Rule.Limit.Algorithm, c.Intent, got)
		}
	}
}

// Two nodes that copy each other have room for the copies, even if those come after the whole flood.
func TestFloodLeavesMemoryForCopies(t *testing.T) {
	var nodes [2]*bucket.Store
	for i := range nodes {
		nodes[i] = bucket.NewStore(bucket.Config{Memory: floodMemory})
		nodes[i].SetSharing(bucket.Sharing{Domains: 2, Owned: bucket.Partitions / 2, Held: bucket.Partitions})
	}
	flood := ruleIn(1, 1, tenAnHour)
	for i := range uint64(40_000) {
		take(nodes[key(i).Partition()%2], at, key(i), flood, 1)
	}
	for p := range bucket.Partitions {
		owner, replica := nodes[p%2], nodes[1-p%2]
		owner.Capture(p, 0, true)
		changes, _ := owner.Changes(at, p, 0, nil, 1<<20)
		replica.SetState(p, bucket.Shadow)
		if err := replica.Import(p, changes); err != nil {
			t.Fatal(err)
		}
	}
	for i := range uint64(1000) {
		k := key(1<<40 + i)
		if got := take(nodes[k.Partition()%2], at, k, ruleIn(2, 1, tenAnHour), 1); got.Degraded != 0 {
			t.Fatalf("key %d of another domain: %+v", i, got)
		}
	}
	if u := nodes[0].Usage(); u.Bytes < floodMemory*2/3 {
		t.Errorf("the flood got only %d bytes", u.Bytes)
	}
}

// A replica that is sent more of a domain than it can hold keeps room for other domains.
func TestCopiesLeaveMemoryToOthers(t *testing.T) {
	owner, replica := newStore(), bucket.NewStore(bucket.Config{Memory: floodMemory})
	replica.SetSharing(bucket.Sharing{Domains: 2})
	flood, refused := ruleIn(1, 1, tenAnHour), 0
	for i := range uint64(40_000) {
		take(owner, at, key(i), flood, 1)
	}
	for p := 1; p < bucket.Partitions; p++ {
		owner.Capture(p, 0, true)
		changes, _ := owner.Changes(at, p, 0, nil, 1<<20)
		replica.SetState(p, bucket.Shadow)
		if errors.Is(replica.Import(p, changes), bucket.ErrNoRoom) {
			refused++
		}
	}
	for i := range uint64(300) {
		if got := take(replica, at, near(i), ruleIn(2, 1, tenAnHour), 1); got.Degraded != 0 {
			t.Fatalf("key %d of another domain: %+v", i, got)
		}
	}
	if refused == 0 {
		t.Error("the replica had room for all")
	}
}

// A key that uses up its bucket of the reserve denies few of the other keys without a slot.
func TestReserveIsSpread(t *testing.T) {
	s, r := bucket.NewStore(bucket.Config{Memory: floodMemory}), rule(1, hundred(bucket.FixedWindow), 1, bucket.FailLocal)
	last := fill(s, r, 1)
	if got := take(s, at, homeless(s, r, last), r, 100); !got.Allowed || got.Remaining != 0 {
		t.Fatalf("%+v, want all of a bucket of the reserve", got)
	}
	denied := 0
	for i := range uint64(500) {
		if !take(s, at, key(1<<40+i), r, 1).Allowed {
			denied++
		}
	}
	if denied == 0 || denied > 50 {
		t.Errorf("%d of 500 keys are denied, want about one in 16", denied)
	}
}

// Sweep alone gives back the memory of expired keys, also of copies and among logs that go on.
func TestSweepReturnsMemory(t *testing.T) {
	s := bucket.NewStore(bucket.Config{Memory: 4 * floodMemory})
	stays := ruleIn(2, 1, bucket.Limit{Algorithm: bucket.SlidingLog, Count: 10, Period: time.Hour})
	room(s, at, ruleIn(1, 1, bucket.Limit{Algorithm: bucket.SlidingLog, Count: 10, Period: time.Second}))
	for i := range uint64(500) {
		take(s, at, key(i), stays, 3)
	}
	for p := range bucket.Partitions / 2 {
		s.SetState(p, bucket.Shadow)
	}
	full := s.Usage()
	if s.Sweep(at+int64(30*time.Second), 1<<20); s.Usage().Buckets > full.Buckets*6/10 {
		t.Errorf("%d of %d keys that came once keep their slots", s.Usage().Buckets, full.Buckets)
	}
	later := at + int64(70*time.Second)
	if s.Sweep(later, 1<<20); s.Usage().Buckets != 500 || s.Usage().Bytes > full.Bytes/8 {
		t.Errorf("%+v is left of %+v, want 500 buckets", s.Usage(), full)
	}
	for i := range uint64(500) {
		s.SetState(key(i).Partition(), bucket.Serving)
		if got := peek(s, later, key(i), stays).Remaining; got != 7 {
			t.Fatalf("key %d has %d left, want 7", i, got)
		}
	}
	if s.Sweep(at+int64(2*time.Hour), 1<<20); s.Usage() != (bucket.Usage{}) {
		t.Errorf("%+v is left when all has expired", s.Usage())
	}
}

// Whatever changes buckets, the accounts of their domains follow.
func TestAccountsFollowBuckets(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	s, copied := bucket.NewStore(bucket.Config{Memory: 32 << 10}), bucket.NewStore(bucket.Config{Memory: 16 << 10})
	s.Capture(0, 0, true)
	copied.SetState(0, bucket.Shadow)
	rules, now, status := make([]*bucket.Rule, 12), at, make([]bucket.Status, 1)
	for step := range 20_000 {
		now += rng.Int64N(int64(20 * time.Millisecond))
		i := rng.IntN(len(rules))
		if rules[i] == nil || rng.IntN(300) == 0 {
			l := hundred(everyAlgorithm[rng.IntN(len(everyAlgorithm))])
			rules[i] = rule(uint64(i), l, bucket.PolicyVersion(step), bucket.FailLocal)
			rules[i].Domain = rng.Uint64N(3)
		}
		c := bucket.Charge{Hash: near(rng.Uint64N(1 + rng.Uint64N(30))), Rule: rules[i], Hits: 1, Intent: bucket.Intent(rng.IntN(12) % 10 / 4)}
		s.Take(now, []bucket.Charge{c}, status)
		switch rng.IntN(100) {
		case 0, 1, 2:
			s.Refund(now, &c, status[0].Receipt)
		case 3, 4, 5:
			s.Release(now, &c, status[0].Receipt)
		case 6:
			s.Reset(now, &c)
		case 7:
			tally := bucket.Tally{Hash: c.Hash, Rule: c.Rule, Tally: limit.Tally{Cells: []limit.Cell{{At: now, Val: 1}}}}
			_, _ = s.Heal(now, "n2", now, &bucket.Chunk{Number: int64(step + 1), Tallies: []bucket.Tally{tally}}) // it may find no room
		case 8:
			changes, _ := s.Changes(now, 0, 0, nil, 1<<20)
			_ = copied.Import(0, changes) // likewise
		case 9:
			s.Sweep(now, 1<<20)
			s.SetHeader(0, bucket.Header{ColdSince: now})
		case 10:
			_, _ = s.Replay(now, 0, copied) // likewise
			s.SetState(0, bucket.Shadow)
			if err := errors.Join(s.Audit(), copied.Audit()); err != nil {
				t.Fatalf("step %d: %v", step, err)
			}
			s.SetState(0, bucket.Serving)
		}
	}
}
