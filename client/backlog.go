package client

import (
	"context"
	"crypto/rand"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client/internal/transport"
)

// Bounds and times of a [backlog].
const (
	maxLateReports = 100_000
	maxLateBytes   = 32 << 20 // of their texts
	maxLateBatch   = 500
	lateTimeout    = 2 * time.Second // of a batch, unless the client's is longer
	lateRetry      = time.Second
	maxLateAge     = 7 * 24 * 60 * 60 // seconds; nodes refuse more
	// maxReportCost is the cost from which on a report takes no further requests. Nodes refuse twice as much.
	maxReportCost = math.MaxInt32
)

// A tally is a number of requests with the same attributes, and the sum of their hits.
type tally struct {
	requests uint32
	hits     uint64
}

func (t *tally) add(more tally) { t.requests, t.hits = t.requests+more.requests, t.hits+more.hits }

// A lateReport is requests that were admitted without a node, or a refund of one that was reported.
type lateReport struct {
	tally
	text    string
	request Request
	// at is the time of its first request.
	at float64
	// cost is at least what it costs any known limit.
	cost float64
	// sent is set once a node may have counted it, and it must not change any more.
	sent bool
}

// A backlog has the late reports that no node has confirmed. The mu of the client's memory guards it.
type backlog struct {
	reports []*lateReport
	// latest has the newest report of each request that further ones may join.
	latest map[string]*lateReport
	// count and size are the number of reports and the bytes of their texts, with those that are being sent.
	count, size int
	// lost counts the requests that found no room, until that is logged.
	lost    int
	sending bool // a goroutine runs sendBacklog
}

// forReport returns a copy of what identifies a request, which shares no memory with it.
func (r *Request) forReport() Request {
	own := Request{Domain: r.Domain, Attributes: slices.Clone(r.Attributes), sent: r.sent, onUnreported: r.onUnreported}
	for i := range own.Attributes {
		value := &own.Attributes[i].Value
		*value = strings.Clone(*value) // it may be a part of all that an HTTP request sent
	}
	if r.Limit != nil {
		own.Limit = new(*r.Limit)
		own.Limit.Key = slices.Clone(r.Limit.Key)
	}
	return own
}

// owe adds requests that were admitted at a time to the backlog, and returns their report, or nil if there is no room.
// The memory's mu is held.
func (c *Client) owe(r *Request, t tally, charges []charge, at float64) *lateReport {
	b := &c.backlog
	if !b.sending {
		b.sending = c.life.run(c.sendBacklog)
	}
	cost := float64(t.hits)
	for _, ch := range charges {
		each, _ := ch.limit.ownCost(r)
		cost = max(cost, each*float64(t.requests))
	}
	text := string(appendKey(nil, r, false))
	crowded := b.count >= maxLateReports/2 || b.size >= maxLateBytes/2
	if r.sent.id != 0 && b.hasRoom(charges) { // it shares no report, unless there is no room
		return b.push(&lateReport{tally: t, text: text, request: *r, at: r.sent.at, cost: cost})
	}
	report := b.latest[text]
	joins := report != nil && !report.sent && report.cost+cost <= maxReportCost && (crowded || math.Abs(at-report.at) < 1)
	if !joins {
		if !b.hasRoom(charges) {
			b.lost += int(t.requests)
			return nil
		}
		report = b.push(&lateReport{text: text, request: *r, at: at})
		b.latest[text] = report
	}
	report.add(t)
	report.cost += max(cost, 1)
	return report
}

// hasRoom reports whether a request with some limits may get a new report. Those without a known limit may fill half of
// the bounds, and metered ones twice the bounds, so that a flood of others does not displace hits that are billed.
func (b *backlog) hasRoom(charges []charge) bool {
	filled := max(float64(b.count)/maxLateReports, float64(b.size)/maxLateBytes)
	switch {
	case len(charges) == 0:
		return filled < 0.5
	case slices.ContainsFunc(charges, func(ch charge) bool { return ch.limit.GetMetered() }):
		return filled < 2
	}
	return filled < 1
}

func (b *backlog) push(report *lateReport) *lateReport {
	report.request.IdempotencyKey = rand.Text()
	b.reports, b.count, b.size = append(b.reports, report), b.count+1, b.size+len(report.text)
	return report
}

// withdraw takes one request out of its report, or refunds it if that may have been counted.
func (b *backlog) withdraw(from *lateReport, r *Request) {
	switch {
	case from == nil:
	case from.sent:
		refunded := b.push(&lateReport{tally: tally{1, uint64(r.Hits)}, text: from.text, request: *r})
		refunded.request.intent = refund
	default:
		from.requests, from.hits = from.requests-1, from.hits-uint64(r.Hits)
	}
}

// sendBacklog sends the backlog until it is empty or ctx ends.
func (c *Client) sendBacklog(ctx context.Context) {
	for wait := lateRetry; pause(ctx, wait) == nil; {
		wait = 0
		if !c.sendLate(ctx) {
			wait = lateRetry
		}
		c.memory.mu.Lock()
		done := c.backlog.count == 0
		c.backlog.sending = !done
		c.memory.mu.Unlock()
		if done {
			return
		}
	}
}

// flushBacklog sends what nodes take of the backlog at once, and gives up the rest. No goroutine sends any more.
func (c *Client) flushBacklog() {
	for {
		confirmed := c.sendLate(context.Background())
		c.memory.mu.Lock()
		left := map[*func(error)]int{}
		for _, report := range c.backlog.reports {
			left[report.request.onUnreported] += max(int(report.requests), 1)
		}
		c.memory.mu.Unlock()
		if confirmed && len(left) > 0 {
			continue
		}
		for hook, n := range left {
			giveUp(hook, new(warning), fmt.Errorf("client: closed before %d requests that it admitted by itself were reported", n))
		}
		return
	}
}

// giveUp passes the cause of a lost report to a hook, or else to a warning. The memory's mu is not held.
func giveUp(hook *func(error), w *warning, err error) {
	if hook != nil {
		(*hook)(err)
		return
	}
	w.undecided(err)
}

// sendLate sends the oldest reports, and reports whether none of them has to be sent again.
func (c *Client) sendLate(ctx context.Context) (confirmed bool) {
	reports, requests := c.takeLate()
	if len(reports) == 0 {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, max(c.timeout, lateTimeout))
	defer cancel()
	verdicts, err := c.batch(ctx, requests, false) // its error is that of the checks, which is logged there
	for i := range verdicts {
		if v, r := &verdicts[i], &requests[i]; v.Err != nil {
			if mayPassLater(v) {
				r.onUnreported = nil // it is not given up
			}
			giveUp(r.onUnreported, &c.unreported, fmt.Errorf("client: the report of %d requests was refused: %w", r.requests, v.Err))
		}
	}
	c.memory.mu.Lock()
	defer c.memory.mu.Unlock()
	b, confirmed := &c.backlog, true
	if err != nil { // they keep their places, so that no refund overtakes its report
		b.reports = append(reports, b.reports...)
		return false
	}
	for i, report := range reports {
		if mayPassLater(&verdicts[i]) {
			b.reports, confirmed = append(b.reports, report), false
			continue
		}
		b.drop(report)
	}
	return confirmed
}

func (b *backlog) drop(report *lateReport) {
	b.count, b.size = b.count-1, b.size-len(report.text)
	if b.latest[report.text] == report {
		delete(b.latest, report.text)
	}
}

// takeLate removes the oldest reports from the queue, and returns them with their requests.
func (c *Client) takeLate() (reports []*lateReport, requests []Request) {
	c.memory.mu.Lock()
	defer c.memory.mu.Unlock()
	b, now := &c.backlog, c.memory.now()
	if b.lost > 0 && (len(b.reports) <= maxLateBatch || c.overflowed.due()) {
		new(warning).undecided(fmt.Errorf("client: %d requests will not be reported: too many others wait for a node", b.lost))
		b.lost = 0
	}
	for size := 0; len(b.reports) > 0 && len(reports) < maxLateBatch && size < maxReportBytes; {
		report := b.reports[0]
		b.reports[0], b.reports = nil, b.reports[1:]
		if report.requests == 0 { // all were withdrawn
			b.drop(report)
			continue
		}
		r := report.request
		r.Hits, r.requests = uint32(min(report.hits, math.MaxUint32)), report.requests
		if r.intent != refund {
			r.age = min(max(now-report.at, 0.001), maxLateAge)
		}
		report.sent, size = true, size+len(report.text)
		reports, requests = append(reports, report), append(requests, r)
	}
	return reports, requests
}

// mayPassLater reports whether a late report was refused for a reason that ends, such as an upgrade.
func mayPassLater(v *Verdict) bool {
	if status.Code(v.Err) != codes.InvalidArgument {
		return !v.Allowed && v.Reason != Blocked
	}
	return transport.NeedsUpgrade(v.Err)
}
