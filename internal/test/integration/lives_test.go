package integration

import (
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var (
	lives     = flag.Int("lives", 20, "customers whose lives TestLives plays, in companies of 20")
	livesSeed = flag.Uint64("lives-seed", 1, "seed of the first company of TestLives")
)

const (
	livesPerCompany = 20
	lifeDays        = 420
	oneDay          = 24 * time.Hour
)

var (
	lifeZones = []string{"UTC", "Europe/Berlin", "America/Los_Angeles", "Asia/Tokyo", "America/Havana", "Pacific/Kiritimati"}
	// lifeRates has the monthly allowance of each tier.
	lifeRates = map[string]int64{"": 1_000_000, "pro": 2_000_000, "team": 3_000_000}
)

// A company sells two products by one node whose clock it sets: calls by a monthly plan, and jobs from a prepaid balance.
// It keeps its own books, which know nothing of periods, and compares them with what it bills.
type company struct {
	policySite
	random *rand.Rand
	now    time.Time
	ahead  atomic.Int64
	// events has what happened to each customer, and under "" to the policies.
	events map[string][]string

	customers []*life
	// webhooks were delivered before, and may come again. delayed have not been delivered yet.
	webhooks, delayed []webhook
	open              []*openCall
	ids               int

	plan planDocument
	// since is the cursor of the next export, and billed has the rows so far by their ids.
	since  string
	billed map[string]billedRow
}

// A life is one customer, with the key that it has now.
type life struct {
	name, key string
	keys      int
	// used is what it has to pay for, by the name of the limit.
	used map[string]int64
	// calls has the use of its plan under its present key, by the time of the call.
	calls map[time.Time]int64
	// credit is the grants of its key less withdrawals and use.
	credit int64
	// grants has the amounts that can still be withdrawn as a whole.
	grants map[string]int64

	hasRecord bool
	expires   time.Time
	month     string
	tier      string
	// From tierEnds on, unless that is zero, the tier is nextTier, or the customer is blocked.
	tierEnds time.Time
	nextTier string
	// endingTier is the tier until then.
	endingTier string
	blocks     bool
	// start is the time of its last sign-up.
	start time.Time
	// ends are all times at which the tier or the record was to end, other than those of periods.
	ends []time.Time

	idleUntil time.Time
	// unevenUntil is the time until which the quota may have another count than the bill. The hours between the midnights
	// of two zones may be on either side, and a cost above the estimate of an earlier period counts in the open window.
	unevenUntil time.Time
}

func (c *company) Now() int64 { return time.Now().UnixNano() + c.ahead.Load() }

func (c *company) pass(d time.Duration) {
	c.now = c.now.Add(d)
	c.ahead.Store(int64(time.Until(c.now)))
}

func (c *company) log(who, format string, args ...any) {
	c.events[who] = append(c.events[who], c.now.Format("2006-01-02 15:04 ")+fmt.Sprintf(format, args...))
}

func (c *company) fail(l *life, format string, args ...any) {
	c.Helper()
	story := slices.Concat(c.events[""], c.events[l.name])
	slices.SortStableFunc(story, func(a, b string) int { return strings.Compare(a[:16], b[:16]) })
	c.Fatalf("%s\n%s %s: %s", strings.Join(story, "\n"), c.now.Format(time.DateTime), l.name, fmt.Sprintf(format, args...))
}

func oneOf[T any](c *company, all ...T) T { return all[c.random.IntN(len(all))] }

func (c *company) newID(kind string) string {
	c.ids++
	return fmt.Sprint(kind, c.ids)
}

// A year and more in the lives of customers: each hit is billed once, a row never changes, quota and bill agree on the
// period, and a balance is its grants less withdrawals and use. make lives plays many more.
func TestLives(t *testing.T) {
	slow.Only(t)
	for n := range (*lives + livesPerCompany - 1) / livesPerCompany {
		seed := *livesSeed + uint64(n)
		bubble.Subtest(t, fmt.Sprint(seed), func(t *testing.T) {
			playCompany(t, seed)
		})
	}
}

func playCompany(t *testing.T, seed uint64) {
	c := &company{
		policySite: policySite{T: t}, random: rand.New(rand.NewPCG(seed, 64)), events: map[string][]string{}, billed: map[string]billedRow{},
		now:  time.Date(2031, 1, 1, 0, 0, 30, 0, time.UTC),
		plan: planDocument{id: "plan", name: "free", day: 1, zone: "UTC", unit: "calls", wallet: "wallet", coldStart: "empty"},
	}
	c.pass(time.Duration(c.random.IntN(365*24*60)) * time.Minute)
	c.since = c.now.Format(time.DateOnly)
	c.cluster = nodetest.Start(t, 1, func(cfg *node.Config) { cfg.Clock, cfg.Logger = c, slog.New(slog.DiscardHandler) })
	c.applyPlan()
	for i := range livesPerCompany {
		name := fmt.Sprint("c", i)
		c.customers = append(c.customers, &life{
			name: name, key: name + ".0", used: map[string]int64{}, calls: map[time.Time]int64{}, grants: map[string]int64{},
		})
	}
	end, nextExport := c.now.Add(lifeDays*oneDay), c.now
	restart := c.now.Add(time.Duration(c.random.IntN(lifeDays)) * oneDay)
	for l := c.customers[0]; c.now.Before(end); {
		// Events come in bursts for one customer, and often around the hours at which days end.
		c.pass(oneOf(c, time.Minute, time.Minute, 3*time.Minute, time.Hour, time.Duration(1+c.random.IntN(24*60))*time.Minute))
		if c.random.IntN(4) == 0 {
			c.pass(c.now.Truncate(time.Hour).Add(time.Hour + time.Duration(c.random.IntN(8)-2)*time.Minute + 30*time.Second).Sub(c.now).Abs())
		}
		if c.random.IntN(3) == 0 {
			l = oneOf(c, c.customers...)
		}
		if c.now.After(restart) {
			c.restart()
			restart = end.Add(lifeDays * oneDay)
		}
		c.step(l)
		if c.now.After(nextExport) {
			c.export()
			mostDays := oneOf(c, 5, 5, 5, 5, 5, 40) // some exports are missed
			nextExport = c.now.Add(time.Duration(c.random.IntN(mostDays*24)) * time.Hour)
		}
	}
	for len(c.open) > 0 {
		c.settle(0)
	}
	for range 14 {
		c.pass(5 * oneDay)
		c.export()
	}
	c.compareBooks()
}

// step lets one thing happen to a customer, and then looks at its limits.
func (c *company) step(l *life) {
	if !l.expires.IsZero() && !c.now.Before(l.expires) {
		l.loseRecord()
	}
	if !l.tierEnds.IsZero() && !c.now.Before(l.tierEnds) {
		l.tier = l.nextTier
	}
	for i, call := range slices.Backward(c.open) {
		if c.now.Sub(call.at) > 25*oneDay || c.random.IntN(8) == 0 {
			c.settle(i)
		}
	}
	if c.now.Before(l.idleUntil) {
		return
	}
	events := []func(*life){
		c.use, c.use, c.use, c.use, c.use, c.reportLate, c.reserve, c.reserve, c.runJob, c.runJob, c.grant, c.withdraw, c.deliver,
		c.signUp, c.changeMonth, c.changeTier, c.endTier, oneOf(c, c.remove, c.expire, c.rotate, c.rest),
		oneOf(c, c.use, c.use, c.editWallet, c.edit),
	}
	oneOf(c, events...)(l)
	c.compareLimits(l)
}

func (l *life) book(at time.Time, hits int64) {
	l.used["budget"] += hits
	l.calls[at] += hits
}

func (l *life) loseRecord() {
	l.hasRecord, l.tier, l.month, l.expires, l.tierEnds, l.blocks = false, "", "", time.Time{}, time.Time{}, false
}

func (c *company) blocked(l *life) bool { return l.blocks && !c.now.Before(l.tierEnds) }

func (c *company) check(l *life, product string, hits int64, change func(*weirv1.CheckRequest)) *weirv1.CheckResponse {
	in := apitest.Request("api", "client", l.key, "product", product, c.plan.unit, fmt.Sprint(hits), "cents", fmt.Sprint(hits))
	change(in)
	v, err := c.cluster.Nodes[0].Limiter.Check(c.Context(), in)
	if err != nil {
		c.fail(l, "check: %v", err)
	}
	return v
}

func (c *company) use(l *life) {
	hits := 1 + c.random.Int64N(1000)
	allowed := c.check(l, "call", hits, func(*weirv1.CheckRequest) {}).GetAllowed()
	c.log(l.name, "uses %d: %t", hits, allowed)
	if allowed == c.blocked(l) {
		c.fail(l, "the call is allowed: %t", allowed)
	}
	if allowed {
		l.book(c.now, hits)
	}
}

// reportLate reports a call of up to six days ago, which a client has admitted while no node answered.
func (c *company) reportLate(l *life) {
	hits, age, id := 1+c.random.Int64N(1000), oneOf(c, 10*time.Minute, time.Duration(1+c.random.IntN(6*24))*time.Hour), c.newID("late")
	for range 1 + c.random.IntN(2) {
		c.check(l, "call", hits, func(in *weirv1.CheckRequest) { in.Age, in.IdempotencyKey = age.Seconds(), id })
	}
	c.log(l.name, "reports %d of %v ago", hits, age)
	l.book(c.now.Add(-age), hits)
}

func (c *company) runJob(l *life) {
	hits := oneOf(c, 1+c.random.Int64N(300), min(max(l.credit, 1), 1e9), min(max(l.credit, 0)+1, 1e9))
	allowed := c.check(l, "job", hits, func(*weirv1.CheckRequest) {}).GetAllowed()
	c.log(l.name, "spends %d: %t", hits, allowed)
	if allowed != (hits <= l.credit && !c.blocked(l)) {
		c.fail(l, "a job of %d with a credit of %d is allowed: %t", hits, l.credit, allowed)
	}
	if allowed {
		l.used["credit"] += hits
		l.credit -= hits
	}
}

// An openCall is a reservation that may still be settled or revised.
type openCall struct {
	of       *life
	at       time.Time
	token    []byte
	unit     string
	cost     int64
	revision uint32
	// reset is when the quota was to end at the time of the call.
	reset time.Time
}

func (c *company) reserve(l *life) {
	estimate, peek := int64(4000), c.random.IntN(4) == 0
	v := c.check(l, "call", estimate, func(in *weirv1.CheckRequest) { in.Reserve, in.Peek = true, peek })
	if !v.GetAllowed() {
		return
	}
	if peek {
		estimate = 0
	}
	c.log(l.name, "reserves %d", estimate)
	l.book(c.now, estimate)
	c.open = append(c.open, &openCall{of: l, at: c.now, token: v.GetReservation(), unit: c.plan.unit, cost: estimate, reset: c.resetOf(v)})
}

func (c *company) settle(i int) {
	call := c.open[i]
	cost := c.random.Int64N(6000)
	body := map[string]any{"reservation": call.token, "costs": map[string]int64{call.unit: cost}}
	if call.revision > 0 {
		body["revision"], body["previous"] = call.revision, map[string]any{"costs": map[string]int64{call.unit: call.cost}}
	}
	text, _ := json.Marshal(body)
	for range 1 + c.random.IntN(2) {
		c.visit("/v1/settle", string(text), http.StatusOK)
	}
	c.log(call.of.name, "settles the %d of %s for %d", call.cost, call.at.Format(time.DateTime), cost)
	call.of.book(call.at, cost-call.cost)
	reset := c.resetOf(c.peek(call.of, "call"))
	if samePeriod := reset.Equal(call.reset) && call.of.start.Before(call.at.Add(-3*oneDay)); !samePeriod {
		call.of.unevenUntil = c.now.Add(60 * oneDay)
	}
	call.cost, call.revision = cost, call.revision+1
	if c.now.Sub(call.at) > 20*oneDay || c.random.IntN(4) > 0 {
		c.open = slices.Delete(c.open, i, i+1)
	}
}

// patch changes the record of a key, and returns the answer.
func (c *company) patch(l *life, key, fields string) *weirv1.ChangeRecordsResponse {
	c.log(l.name, "%s: %s", key, fields)
	text := fmt.Sprintf(`{"domain":"api","id":%q,%s}`, key, fields)
	return c.change(l, &weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: []byte(text)}})
}

func (c *company) change(l *life, change *weirv1.RecordChange) *weirv1.ChangeRecordsResponse {
	out, err := c.cluster.Nodes[0].Admin.ChangeRecords(c.Context(), &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{change}})
	if err != nil {
		c.fail(l, "change: %v", err)
	}
	return out
}

// set changes the customer's record, or creates it with its labels.
func (c *company) set(l *life, fields string) *weirv1.ChangeRecordsResponse {
	l.hasRecord = true
	return c.patch(l, l.key, fmt.Sprintf(`"labels":{"account":%q},%s`, l.name, fields))
}

func (c *company) setTier(l *life, more string) *weirv1.ChangeRecordsResponse {
	l.tier, l.tierEnds, l.blocks = oneOf(c, "pro", "team"), time.Time{}, false
	return c.set(l, fmt.Sprintf(`"tier":%q%s`, l.tier, more))
}

func (c *company) changeTier(l *life) { c.setTier(l, "") }

func (c *company) changeMonth(l *life) {
	day, zone := fmt.Sprintf(`"day":%d`, oneOf(c, 1+c.random.IntN(31), c.now.Day())), fmt.Sprintf(`"zone":%q`, oneOf(c, lifeZones...))
	l.month = `"month":{` + oneOf(c, day, zone, day+","+zone, `"day":null`) + "}"
	if !l.hasRecord || strings.Contains(l.month, "zone") { // the hours between two midnights may be on either side
		l.unevenUntil = c.now.Add(60 * oneDay)
	}
	c.set(l, l.month)
}

// endTier gives a trial, or cancels at the end of the period.
func (c *company) endTier(l *life) {
	ends, until := c.now.Add(14*oneDay).Truncate(time.Minute), "period"
	if c.random.IntN(2) == 0 {
		until = ends.Format(time.RFC3339)
		l.ends = append(l.ends, ends)
	}
	next, blocks := oneOf(c, "", "pro"), c.random.IntN(3) == 0
	fields := fmt.Sprintf(`,"tier_until":%q,"next_tier":%q`, until, next)
	if blocks {
		fields += `,"next_access":"block"`
	}
	c.setTier(l, fields)
	if until == "period" {
		var record struct {
			TierUntil time.Time `json:"tier_until"`
		}
		_ = json.Unmarshal([]byte(c.visit("/v1/clients/api/"+l.key, "", http.StatusOK)), &record) // the comparison fails then
		ends = record.TierUntil
		c.use(l) // so that the quota tells its end
		if reset := c.resetOf(c.peek(l, "call")); !reset.Equal(ends) && !reset.Equal(l.expires) {
			c.fail(l, "the tier ends at %v, and the quota at %v", ends, reset)
		}
	}
	l.tierEnds, l.nextTier, l.blocks = ends, next, blocks
	l.endingTier = l.tier
}

func (c *company) remove(l *life) {
	if l.hasRecord {
		c.log(l.name, "%s is removed", l.key)
		c.change(l, &weirv1.RecordChange{What: &weirv1.RecordChange_RemoveClient{RemoveClient: &weirv1.RecordName{Domain: "api", Name: l.key}}})
		l.loseRecord()
	}
}

func (c *company) expire(l *life) {
	l.expires = c.now.Add(time.Duration(1+c.random.IntN(40*24)) * time.Hour).Truncate(time.Hour)
	l.ends = append(l.ends, l.expires)
	c.set(l, fmt.Sprintf(`"expires":%q`, l.expires.Format(time.RFC3339)))
}

// rotate gives the customer another key under the same account.
func (c *company) rotate(l *life) {
	month := l.month
	c.remove(l)
	l.keys++
	clear(l.calls)
	l.key, l.credit, l.grants = fmt.Sprint(l.name, ".", l.keys), 0, map[string]int64{}
	if month != "" {
		c.set(l, month)
	}
}

func (c *company) rest(l *life) { l.idleUntil = c.now.Add(time.Duration(c.random.IntN(100)) * oneDay) }

// A webhook is a message of the payment provider.
type webhook struct {
	of          *life
	key, fields string
	at          time.Time
	// amount is what its first delivery adds to the credit.
	amount int64
}

func (c *company) pay(l *life, id string, amount int64) {
	fields := fmt.Sprintf(`"grants":{%q:{"limit":"wallet/credit","amount":%d}}`, id, amount)
	c.delayed = append(c.delayed, webhook{of: l, key: l.key, fields: fields, amount: amount})
	for len(c.delayed) > c.random.IntN(3) {
		i := c.random.IntN(len(c.delayed))
		w := c.delayed[i]
		c.delayed, w.at = slices.Delete(c.delayed, i, i+1), c.now
		c.webhooks = append(c.webhooks, w)
		created := c.patch(w.of, w.key, w.fields).GetCreated()
		if w.key == w.of.key {
			w.of.hasRecord = w.of.hasRecord || created
			w.of.credit += w.amount
		}
	}
}

func (c *company) grant(l *life) {
	id, amount := c.newID("pi"), oneOf(c, 1+c.random.Int64N(2000), 1+c.random.Int64N(2000), 900_000_000_000)
	l.grants[id] = amount
	c.pay(l, id, amount)
}

// withdraw refunds a part of a payment, which may not have arrived yet.
func (c *company) withdraw(l *life) {
	for n := c.ids; n > 0; n-- {
		if id := fmt.Sprint("pi", n); l.grants[id] > 0 {
			c.pay(l, c.newID("re"), -1-c.random.Int64N(l.grants[id]))
			delete(l.grants, id)
			return
		}
	}
}

// deliver repeats a webhook of the last weeks, which must change nothing.
func (c *company) deliver(*life) {
	c.webhooks = slices.DeleteFunc(c.webhooks, func(w webhook) bool { return c.now.Sub(w.at) > 30*oneDay })
	if len(c.webhooks) == 0 {
		return
	}
	w := oneOf(c, c.webhooks...)
	answer := c.patch(w.of, w.key, w.fields)
	// Old grants are added up or dropped at any change.
	newField := func(line string) bool {
		return !strings.Contains(line, "grants.") || strings.HasPrefix(line, "+ grants.pi")
	}
	if answer.GetCreated() || slices.ContainsFunc(answer.GetChanges(), newField) {
		c.fail(w.of, "a repeated webhook has changed %v", answer)
	}
}
