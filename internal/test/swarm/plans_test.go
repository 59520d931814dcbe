//go:build slow

package swarm

import (
	"encoding/csv"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const plansDomain = `domain: plans
policies:
  - {name: basic, id: plan, group: plan, key: [client], meter: true, limits: [{name: budget, algorithm: fixed_window, rate: 1000000/month, cost: {attribute: tokens}}]}
  - {name: pro, id: plan, group: plan, match: {client.tier: pro}, key: [client], meter: true, limits: [{name: budget, algorithm: fixed_window, rate: 2000000/month, cost: {attribute: tokens}}]}
  - {name: wallet, group: plan, match: {client.tier: wallet}, key: [client], meter: true, limits: [{name: credit, algorithm: fixed_window, rate: prepaid, cost: {attribute: tokens}}]}
` + lanePolicy

const (
	subscribers = 8
	planLimit   = 1_000_000
	extraLimit  = 3_000_000
)

// A subscription is what the seller knows of a customer in domain plans.
type subscription struct {
	day int
	pro bool
	// began is the first day of the present period, and before is that of the last one, or "" if it had no use.
	began, before string
	// first and next are the first days of the present period and of the next one. first may lie before the sign-up.
	first, next time.Time
	// granted is the credit of the present period, and extraOn is the day of an override.
	granted int
	extraOn string
}

func subscriber(number int) string { return fmt.Sprint("s", number) }

// longestPeriod is the most that a move of the day makes of a period. A longer one ends as it was planned.
const longestPeriod = 55 * 24 * time.Hour

// nextStart returns the first date after a time on which a month begins that has a day.
func nextStart(after time.Time, day int) time.Time {
	for date := after.Truncate(24 * time.Hour); ; {
		date = date.AddDate(0, 0, 1)
		lastOfMonth := date.AddDate(0, 0, 1).Day() == 1
		if date.Day() == day || (date.Day() < day && lastOfMonth) {
			return date
		}
	}
}

func (s *swarm) date() time.Time { return time.Unix(0, s.Now()).UTC() }

// patch changes fields of a record, at any member and until one has answered.
func (s *swarm) patch(id, fields string, args ...any) {
	s.t.Helper()
	text := fmt.Sprintf(`{"domain":"plans","id":%q,%s}`, id, fmt.Sprintf(fields, args...))
	in := &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{{What: &weirv1.RecordChange_ClientFields{ClientFields: []byte(text)}}}}
	admin := weirv1.NewAdminClient(nodetest.Dial(s.t, s.machines[s.shuffled()[0]].GRPCAddr))
	poll.Eventually(s.t, "a change of a record", func() error {
		_, err := admin.ChangeRecords(s.t.Context(), in)
		return err
	})
}

// signUp gives each customer a month that begins on one of the next days. Half of them are in a zone that has the date of
// UTC at noon, which is when most swarms run.
func (s *swarm) signUp() {
	s.run("policy", "apply", "--yes", s.File(plansDomain))
	for i := range s.subscriptions {
		ends := s.date().AddDate(0, 0, 1+i)
		s.subscriptions[i] = subscription{
			day: ends.Day(), began: s.today(), first: nextStart(ends.AddDate(0, 0, -32), ends.Day()), next: nextStart(s.date(), ends.Day()),
		}
		zone := "UTC"
		if i%2 == 1 && s.date().Hour() == 12 {
			zone = "Asia/Kolkata"
		}
		s.patch(subscriber(i), `"month":{"day":%d,"zone":%q},"labels":{"account":"a%d"}`, ends.Day(), zone, i)
	}
	for i := range wallets {
		s.patch(walletKey(i), `"tier":"wallet"`)
	}
	s.settle()
	s.subscribed.Store(true)
}

// renew begins the periods that begin today.
func (s *swarm) renew() {
	if !s.subscribed.Load() {
		return
	}
	today := s.date()
	for i := range s.subscriptions {
		c := &s.subscriptions[i]
		if !today.Before(c.next) {
			c.began, c.before, c.granted = s.today(), c.began, 0
			c.first, c.next = c.next, nextStart(today, c.day)
		}
	}
}

// spend makes one random call of a subscriber.
func (s *swarm) spend(random *rand.Rand) {
	place, key, cost := random.IntN(len(usualNodes)), subscriber(random.IntN(subscribers)), 1+random.IntN(150)
	if random.IntN(3) == 0 {
		s.check(place, "plans", key, cost)
	} else {
		s.reserve(place, "plans", key, 100).settle(cost)
	}
}

// some calls change for half of the subscribers.
func (s *swarm) some(change func(key string, c *subscription)) {
	for _, i := range s.random.Perm(subscribers)[:subscribers/2] {
		change(subscriber(i), &s.subscriptions[i])
	}
}

func (s *swarm) moveDay() {
	s.some(func(key string, c *subscription) {
		// A move to today begins a period within the day, which books by days cannot follow. TestLives plays that.
		days := []int{-1, 1, 2, 3}
		c.day = s.date().AddDate(0, 0, days[s.random.IntN(len(days))]).Day()
		if next := nextStart(s.date(), c.day); next.Sub(c.first) <= longestPeriod {
			c.next = next
		}
		s.patch(key, `"month":{"day":%d}`, c.day)
	})
}

// topUp sends each payment twice.
func (s *swarm) topUp() {
	grant := func(key, limit string) int {
		amount := 1000 + s.random.IntN(1000)
		for range 2 {
			s.run("clients", "grant", "plans", key, limit, fmt.Sprint(amount), "--id", "paid-"+s.today())
		}
		return amount
	}
	s.some(func(key string, c *subscription) { c.granted += grant(key, "basic/budget") })
	s.credit[0] += grant(walletKey(0), "wallet/credit")
}

func (s *swarm) changePlan() {
	s.some(func(key string, c *subscription) {
		c.pro = !c.pro
		s.run("clients", "set", "plans", key, map[bool]string{true: "--tier=pro", false: "--unset=tier"}[c.pro])
	})
}

func (s *swarm) extraDay() {
	s.some(func(key string, c *subscription) {
		c.extraOn = s.today()
		s.patch(key, `"overrides":{"plan":{"budget":{"rate":"%d/month","until":%q}}}`, extraLimit, s.date().Add(time.Hour).Format(time.RFC3339))
	})
}

// sum returns what the rows of a key in domain plans have from one day until before another.
func (e export) sum(key, from, until string) (used int) {
	for a, r := range e.rows {
		if a.isDayOf(key, from, until) {
			used += r.used
		}
	}
	return used
}

func (a account) isDayOf(key, from, until string) bool {
	return a.domain == "plans" && a.key == key && len(a.period) == len(time.DateOnly) && a.period >= from && a.period < until
}

// wrongLeft compares what a key in domain plans has left with its limit and with what it has used since a day. That is what
// its rows say. After a loss the count may differ from the rows, but only by the deals around the fault.
func (s *swarm) wrongLeft(e export, key, since string, limit int) error {
	in := request("plans", key, 0)
	in.Peek = true
	v, err := s.anyNode().Limiter().Check(s.t.Context(), in)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var deals []*deal
	mayDiffer := false
	for a, b := range s.bookings {
		if a.isDayOf(key, since, "9") {
			deals, mayDiffer = append(deals, b.deals...), mayDiffer || s.suffered(a.period, lossy)
		}
	}
	least := e.sum(key, since, "9")
	most := least
	if mayDiffer {
		least, most = s.bounds(deals, anyTime)
	}
	if v.GetDegradedReason() == weirv1.DegradedReason_DEGRADED_REASON_COLD { // an old copy may not know that the period has changed
		most += e.sum(key, "", since)
	}
	if left := int(v.GetRemaining()); int(v.GetLimit()) != limit || left < limit-most || left > max(limit-least, 0) {
		return fmt.Errorf("%s has %v; want %d less the %d to %d that it has used since %q", key, v, limit, least, most, since)
	}
	return nil
}

// A billRow has the cells of one row of an export for billing, by their columns.
type billRow map[string]string

// bill returns the rows of an export for billing by their accounts.
func (s *swarm) bill(period string) (map[string]billRow, error) {
	text, err := s.Try(s.anyNode(), "billing", "--domain", "plans", "--period", period, "--account", "account")
	_, text, _ = strings.Cut(text, "account,") // warnings may precede it
	if err != nil {
		return nil, err
	}
	lines, err := csv.NewReader(strings.NewReader("account," + text)).ReadAll()
	rows := map[string]billRow{}
	for _, line := range lines[min(1, len(lines)):] {
		rows[line[0]] = billRow{}
		for i, column := range lines[0] {
			rows[line[0]][column] = line[i]
		}
	}
	return rows, err
}

// wrongPlans compares each subscriber's limit with its terms, and what it has used and is billed with its rows.
func (s *swarm) wrongPlans(e export) (wrong []error) {
	if !s.subscribed.Load() {
		return nil
	}
	closed, err := s.bill("closed")
	if err != nil {
		return []error{err}
	}
	current, err := s.bill("current")
	if err != nil {
		return []error{err}
	}
	for i, c := range s.subscriptions {
		limit := map[bool]int{true: 2 * planLimit, false: planLimit}[c.pro]
		if c.extraOn == s.today() {
			limit = extraLimit
		}
		if err := s.wrongLeft(e, subscriber(i), c.began, limit+c.granted); err != nil {
			wrong = append(wrong, err)
		}
		isBilled := func(rows map[string]billRow, from, until string) {
			used := e.sum(subscriber(i), from, until)
			row := rows[fmt.Sprint("a", i)]
			billed, _ := strconv.Atoi(row["used"])
			if billed != used || row != nil && row["to"] >= until {
				wrong = append(wrong, fmt.Errorf("%s is billed %v, but its rows from %s until %s have %d", subscriber(i), row, from, until, used))
			}
			for a, r := range e.rows {
				if a.isDayOf(subscriber(i), from, until) && r.marks != "" && row["marks"] == "" {
					wrong = append(wrong, fmt.Errorf("%s is billed %v without a mark, but has %+v on %s", subscriber(i), row, r, a.period))
				}
			}
		}
		isBilled(current, c.began, "9")
		isBilled(closed, c.before, c.began)
	}
	return firstFew(wrong)
}

// keepBills exports the closed periods as a seller does each day. A period that was billed must stay as it was, and no
// day may be billed twice. Only the loss of all copies of a count may change a bill, which must then say so.
func (s *swarm) keepBills(event string) {
	if !s.subscribed.Load() {
		return
	}
	var closed map[string]billRow
	poll.Eventually(s.t, "the closed periods", func() (err error) {
		closed, err = s.bill("closed")
		return err
	})
	for name, row := range closed {
		kept := s.bills[name]
		if len(kept) == 0 || row["from"] > kept[len(kept)-1]["to"] {
			s.bills[name] = append(kept, row)
			continue
		}
		last := kept[len(kept)-1]
		samePeriod := row["from"] == last["from"] && row["to"] == last["to"]
		sameAmount := row["used"] == last["used"] || strings.Contains(row["losses"], noCopy)
		if !samePeriod || !sameAmount {
			s.t.Fatalf("after %s: %s is billed %v, but was billed %v before", event, name, row, last)
		}
	}
}
