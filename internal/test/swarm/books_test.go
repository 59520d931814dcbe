//go:build slow

package swarm

import (
	"cmp"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/virtual"
)

// A damage is the most that an event may do to the calls that are under way.
type damage int

const (
	calm     damage = iota // they count exactly, and leave no mark
	unsteady               // none is lost, but they may leave the mark degraded
	lossy                  // those around its fault may be lost, if their rows say so
)

// An account names a row of the ledger.
type account struct{ domain, period, key, unit string }

// A booking is what the clients know of an account.
type booking struct {
	denied, unsettled int
	// unanswered and unheard are the most estimates and denials that calls without an answer may have added.
	unanswered, unheard int
	deals               []*deal
}

// used returns what the account has used if no fault has changed that.
func (b *booking) used() (hits int) {
	for _, d := range b.deals {
		hits += d.cost
	}
	return hits
}

// books are the oracle of a swarm.
type books struct {
	// unit is that of the policy in force. It changes only while the gate is closed.
	unit string
	// closed has the policy that each row of a past period has shown.
	closed map[account]string
	// uneven has the months, and the keys in a month, whose quota is meant to differ from the ledger.
	uneven map[string]bool

	mu        sync.Mutex // guards the rest
	bookings  map[account]*booking
	incidents []*incident
	owed      []*call
	late      []func()
	notices   map[notice]int
	// resets counts the resets of each key, after which its notices come anew.
	resets map[string]int
}

type notice struct {
	key, limit, month string
	// settled is set if the notice repeats one that only reservations had caused.
	settled bool
}

func newBooks() books {
	return books{
		unit: "tokens", closed: map[account]string{}, uneven: map[string]bool{}, bookings: map[account]*booking{},
		notices: map[notice]int{}, resets: map[string]int{},
	}
}

// book changes the bookings of a day and of its month.
func (b *books) book(a account, change func(*booking)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, a.period = range []string{a.period, monthOf(a.period)} {
		b.bookings[a] = cmp.Or(b.bookings[a], new(booking))
		change(b.bookings[a])
	}
}

// ServeHTTP receives notices.
func (b *books) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var message struct {
		Name   string
		Alerts []struct {
			Labels map[string]string
			Since  string `json:"since"`
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&message); err != nil || message.Name != "WeirQuotaUsed" {
		return
	}
	var told []notice
	for _, a := range message.Alerts {
		key := strings.TrimPrefix(a.Labels["key"], "client=")
		told = append(told, notice{key, a.Labels["limit"], monthOf(a.Since), a.Labels["settled"] != ""})
	}
	if slices.ContainsFunc(told, func(n notice) bool { return n.key == customerName(rejectedCustomer) }) {
		w.WriteHeader(http.StatusUnprocessableEntity)
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, n := range told {
		b.notices[n]++
	}
}

// A row is one line of an export.
type row struct {
	policy, client, marks, losses string
	used, denied, unsettled       int
}

// An export is the ledger of all domains, by day and by month.
type export struct {
	rows map[account]row
	// lossy has the domains whose exports say that keys may be missing.
	lossy map[string]bool
}

func (s *swarm) export() (export, error) {
	e := export{map[account]row{}, map[string]bool{}}
	for _, domain := range []string{"llm", "other", "plans"} {
		for _, by := range []string{"day", "month"} {
			if err := e.read(s.Cluster, s.anyNode().GRPCAddr, domain, "--by", by); err != nil {
				return e, err
			}
		}
	}
	return e, nil
}

func (e export) read(c *virtual.Cluster, addr, domain string, flags ...string) error {
	args := append([]string{"usage", "--addr", addr, "--domain", domain, "--period", "all", "--format", "csv"}, flags...)
	text, _, err := c.Command(args...)
	if err != nil {
		return err
	}
	lines, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil {
		return err
	}
	for _, line := range lines[1:] {
		cell := map[string]string{}
		for i, column := range lines[0] {
			cell[column] = line[i]
		}
		number := func(column string) int { n, _ := strconv.Atoi(strings.TrimPrefix(cell[column], "'")); return n }
		a := account{domain, cell["period"], strings.TrimPrefix(cell["key"], "client="), cell["unit"]}
		if _, twice := e.rows[a]; twice && a.key != "" {
			return fmt.Errorf("%v has two rows", a)
		}
		if a.period == "" {
			e.lossy[domain] = true
			continue
		}
		r := row{
			cell["policy"], cell["client"], cmp.Or(cell["marks"], cell["mark"]), cell["losses"],
			number("used"), number("denied"), number("unsettled"),
		}
		if cell["unsettled"] == "" {
			r.unsettled = -1
		}
		e.rows[a] = r
	}
	return nil
}

// verify checks the invariants while no request is under way. A row must be right or marked at once. The others get time
// for hits and notices that are on their way.
func (s *swarm) verify(event string) {
	first, err := s.export()
	if err == nil {
		err = errors.Join(s.wrongRows(first, false)...)
	}
	if err != nil {
		s.t.Fatalf("after %s: %v", event, err)
	}
	s.Within(poll.Patience, "the invariants after "+event, func() error {
		e, err := s.export()
		if err != nil {
			return err
		}
		if err := errors.Join(slices.Concat(s.wrongRows(e, true), s.wrongQuotas(e), s.wrongWallets(e), s.wrongPlans(e))...); err != nil {
			return err
		}
		for a, r := range e.rows {
			if a.period < s.today() && a.period != monthOf(s.today()) {
				s.closed[a] = r.policy
			}
		}
		return nil
	})
	s.keepBills(event)
}

// wrongRows compares an export with the books. Until the cluster is at rest, every mark excuses its row.
func (b *books) wrongRows(e export, atRest bool) (wrong []error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for a, r := range e.rows {
		if !strings.HasPrefix(a.key, "stranger-") && (atRest || r.marks == "") {
			if why := b.judge(a, r); why != "" {
				wrong = append(wrong, fmt.Errorf("%v %s: it has %+v, and the books %s", a, why, r, b.describe(a)))
			}
		}
	}
	for a, want := range b.bookings {
		_, has := e.rows[a]
		least, _ := b.bounds(want.deals, anyTime)
		excused := e.lossy[a.domain] && (!atRest || least <= 0)
		if !has && want.used() != 0 && !excused {
			wrong = append(wrong, fmt.Errorf("%v is missing: the books have %s", a, b.describe(a)))
		}
	}
	return firstFew(wrong)
}

// judge returns what is wrong with a row, or "".
func (b *books) judge(a account, r row) string {
	want := cmp.Or(b.bookings[a], new(booking))
	losses, err := parseLosses(r.losses)
	if err != nil {
		return err.Error()
	}
	if why := b.needlessMark(a, r, losses); why != "" {
		return why
	}
	least, most := b.bounds(want.deals, excuses{losses, strings.Contains(r.marks, "degraded")})
	between := func(n, least, more int) bool { return n >= least && n <= least+more }
	switch policy, closed := b.closed[a]; {
	case a.key == "" && len(losses) > 0:
		return "" // its name was lost
	case a.key == "":
		return "has no name"
	case closed && policy != r.policy:
		return "has changed its policy from " + policy
	case r.used < least:
		return fmt.Sprint("lacks hits, of which it must have ", least)
	case r.used > most:
		return fmt.Sprint("has too many hits, of which it may have ", most)
	case r.marks == "" && !between(r.denied, want.denied, want.unheard):
		return "has other denials"
	case r.marks == "" && r.unsettled >= 0 && !between(r.unsettled, want.unsettled, want.unanswered):
		return "has another unsettled estimate"
	}
	return ""
}

// wrongQuotas compares what the customers have left with this month's rows, and with the notices that have come.
func (s *swarm) wrongQuotas(e export) (wrong []error) {
	month := monthOf(s.today())
	for customer := range buyers {
		a := account{"llm", month, customerName(customer), s.unit}
		in := request(a.domain, a.key, 0)
		in.Peek = true
		v, err := s.anyNode().Limiter().Check(s.t.Context(), in)
		if err != nil {
			return []error{err}
		}
		limit, r := int(v.GetLimit()), e.rows[a]
		used := limit - int(v.GetRemaining())
		s.mu.Lock()
		deals := cmp.Or(s.bookings[a], new(booking)).deals
		_, most := s.bounds(deals, anyTime)
		faults, givenBack := s.exposure(deals)
		// A notice of settled use replaces the first one if that has not been sent yet.
		told := max(s.notices[notice{a.key, fmt.Sprint(limit), month, false}], s.notices[notice{a.key, fmt.Sprint(limit), month, true}])
		again, booked := s.resets[a.key], s.describe(a)
		s.mu.Unlock()
		// A crash takes the last hits from both, and a settlement of lost hits cannot bring a quota below 0.
		agrees := used == min(max(r.used, 0), limit) || (used >= r.used && used <= min(most, r.used+givenBack))
		switch {
		case !agrees && !s.uneven[month] && !s.uneven[month+a.key]:
			wrong = append(wrong, fmt.Errorf("%v has used %d of %d, but its row has %+v, and the books %s", a, used, limit, r, booked))
		case told > 1+again+faults:
			wrong = append(wrong, fmt.Errorf("%v has got its notice %d times", a, told))
		case told == 0 && used == limit && customer != rejectedCustomer && faults == 0 && !s.uneven[month]:
			wrong = append(wrong, fmt.Errorf("%v has used %d of %d, and has got no notice", a, used, limit))
		}
	}
	return firstFew(wrong)
}

func firstFew(errs []error) []error {
	if len(errs) > 4 {
		return append(errs[:4], fmt.Errorf("and %d more", len(errs)-4))
	}
	return errs
}
