package integration

import (
	"fmt"
	"slices"
	"strings"
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// signUp delivers the webhook of a subscription, up to three days late. A top-up may have overtaken it, and must stay.
func (c *company) signUp(l *life) {
	delay := oneOf(c, 0, 0, 10*time.Minute, time.Duration(1+c.random.IntN(72))*time.Hour)
	if !c.now.Add(-delay).After(l.start) {
		delay = 0
	}
	l.start = c.now.Add(-delay)
	topUp, amount := c.newID("top"), oneOf(c, 0, 1+c.random.Int64N(5000))
	payment := fmt.Sprintf(`"grants":{%q:{"limit":"%s/budget","amount":%d}}`, topUp, c.plan.id, amount)
	if amount > 0 {
		c.patch(l, l.key, payment)
	}
	answer := c.sendStart(l, delay)
	if !c.blocked(l) {
		c.compareSubscription(l, answer, amount)
	}
	if amount > 0 { // the books of the model know no periods, so they cannot tell when it would end
		c.patch(l, l.key, fmt.Sprintf(`"grants":{%q:null}`, topUp))
		c.webhooks = append(c.webhooks, webhook{of: l, key: l.key, fields: payment, at: c.now})
	}
}

// sendStart sends the start of the customer's subscription, with or without a tier, and returns the first response.
func (c *company) sendStart(l *life, delay time.Duration) *weirv1.ChangeRecordsResponse {
	start := fmt.Sprintf(`"start":%q`, l.start.Format(time.RFC3339))
	fields := start + oneOf(c, "", fmt.Sprintf(`,"month":{"zone":%q}`, oneOf(c, lifeZones...)))
	if c.random.IntN(3) == 0 {
		c.webhooks = append(c.webhooks, webhook{of: l, key: l.key, fields: start, at: c.now})
		answer := c.set(l, fields)
		c.cancelEnd(l, strings.Join(answer.GetChanges(), " "))
		return answer
	}
	answer := c.setTier(l, ","+fields)
	c.webhooks = append(c.webhooks, webhook{of: l, key: l.key, fields: fmt.Sprintf(`"tier":%q,%s`, l.tier, start), at: c.now})
	if delay < oneDay && c.random.IntN(2) == 0 {
		if again := c.set(l, fmt.Sprintf(`"tier":%q,"start":"now"`, l.tier)); len(again.GetChanges()) > 0 {
			c.fail(l, "a repeated sign-up has changed %v", again)
		}
	}
	return answer
}

// cancelEnd books what a start without a tier has done to the end of the tier. Only a renewal may leave that, if it is later.
func (c *company) cancelEnd(l *life, changes string) {
	if l.tierEnds.IsZero() {
		return
	}
	if !strings.Contains(changes, "- tier_until") {
		if strings.Contains(changes, "month.day") || !l.tierEnds.After(l.start) {
			c.fail(l, "a paid subscription still ends at %v", l.tierEnds)
		}
		return
	}
	tookOver := l.tierEnds.Before(l.start) && (!l.blocks || l.nextTier != "")
	if !tookOver {
		l.tier = l.endingTier
	}
	l.tierEnds, l.blocks = time.Time{}, false
}

// compareSubscription expects that a customer has its top-up. A new period also has none of the earlier use.
func (c *company) compareSubscription(l *life, answer *weirv1.ChangeRecordsResponse, topUp int64) {
	v, want := c.peek(l, "call"), c.allowance(l)+topUp
	if int64(v.GetLimit()) != want {
		c.fail(l, "the allowance after a sign-up is %d, want %d", v.GetLimit(), want)
	}
	if changes := strings.Join(answer.GetChanges(), " "); !strings.Contains(changes, "month.day") {
		if strings.Contains(changes, "month.zone") { // the hours between two midnights may be on either side
			l.unevenUntil = c.now.Add(60 * oneDay)
		}
		return // it may be the payment for the open period
	}
	if int64(v.GetRemaining()) != want {
		c.fail(l, "a new subscription has %d of %d", v.GetRemaining(), want)
	}
	usedBefore := func(row billedRow) bool { return row.Used != row.Adjusted }
	if rows := c.current(l); slices.ContainsFunc(rows, usedBefore) {
		c.fail(l, "a new subscription has the rows %+v", rows)
	}
	c.use(l)
	// The row does not claim the days between a late start and its arrival if an earlier row has billed them.
	first, last, _ := strings.Cut(answer.GetPeriod(), "..")
	late := l.start.Before(c.now)
	if rows := c.current(l); len(rows) == 0 || rows[0].To != last || (rows[0].From != first && !late) {
		c.fail(l, "the answer has the period %s, and the bill %+v", answer.GetPeriod(), rows)
	}
}
