package integration

import (
	"encoding/json"
	"net/http"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A billedRow is a row of GET /v1/billing.
type billedRow struct {
	Account, Policy, Unit, From, To string
	LimitName                       string `json:"limit_name"`
	RowID                           string `json:"row_id"`
	ClosedAt                        string `json:"closed_at"`
	Used, Adjusted, Unsettled       json.Number
	Marks                           []string
	Labels                          map[string]string
	Tiers                           []struct{ Tier, From, To string }
}

func (c *company) billing(query string) (rows []billedRow, nextSince string) {
	var answer struct {
		Rows      []billedRow
		NextSince string `json:"next_since"`
	}
	if err := json.Unmarshal([]byte(c.visit("/v1/billing?domain=api&"+query, "", http.StatusOK)), &answer); err != nil {
		c.Fatal(err)
	}
	return answer.Rows, answer.NextSince
}

// lifeOf returns the customer of an account, which is its label, or its key while it has no record.
func (c *company) lifeOf(account string) *life {
	name := regexp.MustCompile(`c\d+`).FindString(account)
	return c.customers[slices.IndexFunc(c.customers, func(l *life) bool { return l.name == name })]
}

// export bills what has closed since the last export. Sometimes it also exports older rows again, which must be the same.
func (c *company) export() {
	const form = "account=account&labels=tier,account&"
	rows, next := c.billing(form + "since=" + url.QueryEscape(c.since))
	for _, row := range rows {
		l := c.lifeOf(row.Account)
		c.log(l.name, "is billed %+v", row)
		if _, twice := c.billed[row.RowID]; twice || row.RowID == "" || len(row.Marks) > 0 {
			c.fail(l, "the row was billed before, has no id, or is marked: %+v", row)
		}
		c.billed[row.RowID] = row
	}
	c.since = next
	if c.random.IntN(2) == 0 {
		return
	}
	query := oneOf(c, "since=7d", "since=25d", "period=closed")
	rows, _ = c.billing(form + query)
	for _, row := range rows {
		mayBeClosing := query == "period=closed" && c.now.Minute() < 5 // days end at a full hour in all lifeZones
		if mayBeClosing && row.RowID == "" && row.ClosedAt == "" {
			continue
		}
		if !slices.Contains(row.Marks, "expired") && !reflect.DeepEqual(row, c.billed[row.RowID]) {
			c.fail(c.lifeOf(row.Account), "a closed row is now\n%+v, and was\n%+v", row, c.billed[row.RowID])
		}
	}
}

// compareBooks expects that all use was billed once.
func (c *company) compareBooks() {
	billed := map[*life]map[string]int64{}
	for _, l := range c.customers {
		billed[l] = map[string]int64{}
	}
	for _, row := range c.billed {
		used, _ := row.Used.Int64()
		billed[c.lifeOf(row.Account)][row.LimitName] += used
	}
	for _, l := range c.customers {
		for _, limit := range []string{"budget", "credit"} {
			if billed[l][limit] != l.used[limit] {
				c.fail(l, "%d of %s were billed, and %d were used", billed[l][limit], limit, l.used[limit])
			}
		}
	}
}

func (c *company) peek(l *life, product string) *weirv1.CheckResponse {
	return c.check(l, product, 1, func(in *weirv1.CheckRequest) { in.Peek = true })
}

func (c *company) resetOf(v *weirv1.CheckResponse) time.Time {
	return time.Unix(0, c.Now()).Add(time.Duration(v.GetReset_() * float64(time.Second))).Add(15 * time.Second).Truncate(time.Minute).UTC()
}

// current returns the rows of the customer's key for the plan's open period.
func (c *company) current(l *life) []billedRow {
	rows, _ := c.billing("period=current&policy=" + c.plan.id + "&key=client%3D" + l.key)
	return rows
}

// compareLimits expects the customer's balance and plan, and sometimes that its quota has the period and count of its bill.
func (c *company) compareLimits(l *life) {
	wallet, quota := c.peek(l, "job"), c.peek(l, "call")
	if c.blocked(l) {
		return
	}
	if got := int64(wallet.GetRemaining()); got != max(l.credit, 0) {
		c.fail(l, "%d are left of a credit of %d", got, l.credit)
	}
	if got := int64(quota.GetLimit()); got != c.allowance(l) {
		c.fail(l, "the allowance is %d, want %d", got, c.allowance(l))
	}
	if c.random.IntN(4) > 0 {
		return
	}
	rows := c.current(l)
	counted, used := int64(quota.GetLimit()-quota.GetRemaining()), ownUse(rows)
	// A window lasts into the first day of the next bill if the subscription ends then.
	endsWithSubscription := c.resetOf(quota).Equal(l.tierEnds) || c.resetOf(quota).Equal(l.expires)
	for _, row := range rows {
		last, _ := time.Parse(time.DateOnly, row.To)
		if off := c.resetOf(quota).Sub(last.Add(oneDay)); counted > 0 && off.Abs() > 14*time.Hour && !endsWithSubscription {
			c.fail(l, "the quota ends at %v, and the bill has %+v", c.resetOf(quota), row)
		}
	}
	if c.now.After(l.unevenUntil) && used != counted && !slices.Contains(c.overruns(l, rows), used-counted) {
		c.fail(l, "the quota has counted %d, and the bill has %+v", counted, rows)
	}
}

// overruns returns by how much the bill may exceed the quota if a subscription was to end around the first day of the open
// period. The hits until then are on this period's bill, and in the quota of the previous one. The books do not know the
// zone in which that day began, so there is an amount for each.
func (c *company) overruns(l *life, rows []billedRow) (amounts []int64) {
	for _, end := range l.ends {
		if end.After(c.now) && end.Sub(c.now) < oneDay { // the previous window may still be open
			previous, _ := c.billing("period=closed&policy=" + c.plan.id + "&key=client%3D" + l.key)
			amounts = append(amounts, -ownUse(previous))
		}
		if len(rows) == 0 {
			continue
		}
		for _, name := range lifeZones {
			zone, _ := time.LoadLocation(name)
			first, _ := time.ParseInLocation(time.DateOnly, rows[0].From, zone)
			if end.After(first) && end.Sub(first) <= oneDay {
				amounts = append(amounts, l.usedBetween(first, end))
			}
		}
	}
	return amounts
}

// ownUse returns the hits of some rows without the corrections of earlier periods.
func ownUse(rows []billedRow) (hits int64) {
	for _, row := range rows {
		used, _ := row.Used.Int64()
		adjusted, _ := row.Adjusted.Int64()
		hits += used - adjusted
	}
	return hits
}

func (l *life) usedBetween(from, to time.Time) (hits int64) {
	for at, n := range l.calls {
		if !at.Before(from) && at.Before(to) {
			hits += n
		}
	}
	return hits
}
