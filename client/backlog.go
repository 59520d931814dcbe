package client

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client/internal/transport"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Bounds and times of a [backlog].
const (
	maxLateReports = 100_000
	maxLateBytes   = 32 << 20 // of their texts
	// crowdedShare is the share of those bounds from which on requests are joined more widely.
	crowdedShare = 0.5
	maxLateBatch = 500
	lateTimeout  = 2 * time.Second // of a batch, unless the client's is longer
	lateRetry    = time.Second
	maxLateAge   = 7 * 24 * 60 * 60 // seconds; nodes refuse more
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
	// joinID is what further requests must have in common with it.
	joinID joinID
	domain string
	// attributes has names and values, each followed by separator. That takes far less memory than a Request.
	attributes   string
	limit        *Limit
	check        sentCheck
	onUnreported *func(error)
	// key is its idempotency key. It has one once a node may have counted it, and it must not change any more.
	key string
	// at is the time of its first request. At expires, all limits that it is known to meet have forgotten it.
	at, expires float64
	// cost is at least what it costs any known limit.
	cost     float64
	isRefund bool
}

// separator is part of no valid attribute, since it is not UTF-8.
const separator = "\xff"

func newLateReport(r *Request, attributes []Attribute, at, expires float64) *lateReport {
	parts := make([]string, 0, 2*len(attributes)+1)
	for _, a := range attributes {
		if a.Value != "" {
			parts = append(parts, a.Key, a.Value)
		}
	}
	text := strings.Join(append(parts, ""), separator)
	return &lateReport{domain: r.Domain, attributes: text, limit: r.Limit, onUnreported: r.onUnreported, at: at, expires: expires}
}

// size returns the bytes of the report's texts.
func (l *lateReport) size() int {
	if l.limit != nil {
		return len(l.limit.Key)
	}
	return len(l.attributes)
}

// request returns the call that sends the report at a time.
func (l *lateReport) request(now float64) Request {
	r := Request{
		Domain: l.domain, Limit: l.limit, Hits: uint32(min(l.hits, math.MaxUint32)), IdempotencyKey: l.key,
		requests: l.requests, sent: l.check, onUnreported: l.onUnreported,
	}
	for pair := range slices.Chunk(strings.Split(l.attributes, separator), 2) {
		if len(pair) == 2 {
			r.Attributes = append(r.Attributes, Attribute{pair[0], pair[1]})
		}
	}
	if l.isRefund {
		r.intent = refund
	} else {
		r.age = min(max(now-l.at, 0.001), maxLateAge)
	}
	return r
}

// A span is the times of the first and the last of some requests.
type span struct{ first, last float64 }

// A backlog has the late reports that no node has confirmed. The mu of the client's memory guards it.
type backlog struct {
	reports []*lateReport
	// latest has the newest report of each kind of request that further ones may join.
	latest map[joinID]*lateReport
	// count and size are the number of reports and the bytes of their texts, with those that are being sent.
	count, size int
	// lost counts the requests that found no room, until that is logged.
	lost int
	// unbilled has the times of those that may be metered, by their domains, until a node has marked their rows.
	unbilled map[string]span
	sending  bool // a goroutine runs sendBacklog
}

// filled returns the used share of the backlog's bounds.
func (b *backlog) filled() float64 {
	return max(float64(b.count)/maxLateReports, float64(b.size)/maxLateBytes)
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
	crowded := b.filled() >= crowdedShare
	j := c.memory.joiningOf(r, charges, crowded, at)
	if r.sent.id != 0 && b.filled() < min(j.room, 1) { // it shares no report, unless there is no room
		report := newLateReport(r, r.Attributes, r.sent.at, at+j.lasts)
		report.tally, report.check = t, r.sent
		return b.push(report)
	}
	report := b.latest[j.id]
	joins := report != nil && report.key == "" && report.cost+cost <= maxReportCost &&
		(math.Abs(at-report.at) < 1 || (crowded && at < report.expires))
	if !joins {
		if b.filled() >= j.room {
			b.lose(r.Domain, t, j.mayBeMetered, at)
			return nil
		}
		report = b.push(newLateReport(r, j.attributes, at, at+j.lasts))
		report.joinID, b.latest[j.id] = j.id, report
	}
	report.add(t)
	report.cost += max(cost, 1)
	return report
}

// lose notes requests of a domain for which there is no room.
func (b *backlog) lose(domain string, t tally, mayBeMetered bool, at float64) {
	b.lost += int(t.requests)
	earlier, listed := b.unbilled[domain]
	if !listed {
		earlier = span{at, at}
	}
	if mayBeMetered && (listed || len(b.unbilled) < maxDomains) {
		b.unbilled[domain] = span{min(earlier.first, at), max(earlier.last, at)}
	}
}

func (b *backlog) push(report *lateReport) *lateReport {
	b.reports, b.count, b.size = append(b.reports, report), b.count+1, b.size+report.size()
	return report
}

// withdraw takes one request out of its report, or refunds it if that may have been counted.
func (b *backlog) withdraw(from *lateReport, r *Request) {
	switch {
	case from == nil:
	case from.key != "":
		refunded := *from
		refunded.tally, refunded.key, refunded.isRefund = tally{1, uint64(r.Hits)}, "", true
		b.push(&refunded)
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
		done := c.backlog.count == 0 && len(c.backlog.unbilled) == 0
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
			left[report.onUnreported] += max(int(report.requests), 1)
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
	ctx, cancel := context.WithTimeout(ctx, max(c.timeout, lateTimeout))
	defer cancel()
	marked := c.reportLosses(ctx) // first, so that nobody reads the rows as complete
	reports, requests := c.takeLate()
	if len(reports) == 0 {
		return marked
	}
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

// reportLosses has nodes mark the rows that lack requests, and reports whether none is left to mark.
func (c *Client) reportLosses(ctx context.Context) (marked bool) {
	c.memory.mu.Lock()
	unbilled := maps.Clone(c.backlog.unbilled)
	c.memory.mu.Unlock()
	for domain, lost := range unbilled {
		now := c.memory.now()
		_, err := weirv1.NewLimiterClient(c.Conn()).ReportLoss(ctx,
			&weirv1.ReportLossRequest{Domain: domain, FirstAge: now - lost.first, LastAge: now - lost.last})
		if lacksAnswer(err) || ctx.Err() != nil { // any other error would recur
			return false
		}
		c.memory.mu.Lock()
		if c.backlog.unbilled[domain] == lost {
			delete(c.backlog.unbilled, domain)
		}
		c.memory.mu.Unlock()
	}
	return true
}

func (b *backlog) drop(report *lateReport) {
	b.count, b.size = b.count-1, b.size-report.size()
	if b.latest[report.joinID] == report {
		delete(b.latest, report.joinID)
	}
}

// dropExpired makes room in a crowded backlog: it drops the reports that would change no count.
func (b *backlog) dropExpired(now float64) {
	if b.filled() < crowdedShare {
		return
	}
	b.reports = slices.DeleteFunc(b.reports, func(report *lateReport) bool {
		if report.expires <= now {
			b.drop(report)
		}
		return report.expires <= now
	})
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
	b.dropExpired(now)
	for size := 0; len(b.reports) > 0 && len(reports) < maxLateBatch && size < maxReportBytes; {
		report := b.reports[0]
		b.reports[0], b.reports = nil, b.reports[1:]
		if report.requests == 0 { // all were withdrawn
			b.drop(report)
			continue
		}
		if size += report.size(); report.key == "" {
			report.key = rand.Text()
		}
		reports, requests = append(reports, report), append(requests, report.request(now))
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
