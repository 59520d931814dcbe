// Package ledger reads what the keys of metered policies have used, and tells receivers of quotas that run out.
//
// The figures are kept by the owners of the keys, beside their buckets (docs/adr/0059). Unlike the rest of watching
// they are exact and replicated, and do not depend on the setting watch. A [Ledger] is safe for concurrent use.
package ledger

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/billing/losscause"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/directory"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Config is what a Ledger is made of.
type Config struct {
	watch.Config
	Buckets *bucket.Store
	// Owner returns the id of the node that owns a partition, or "" if none does.
	Owner func(partition int) string
	// InSync reports whether the next owners would learn what this node changes now.
	InSync func() bool
	// Records returns the clients' records in force.
	Records func() *records.Table
	// Calendars returns the earlier months of a domain's limits.
	Calendars func(domain string) terms.Calendars
	// Domains returns those that have or had policies.
	Domains func() []string
	// Customers finds those records by the hashes of their ids.
	Customers *directory.Directory
	// UnsentSince returns from when on this node may have hits that their owners lack, or 0. AbsentSince returns the same
	// of a member that does not answer.
	UnsentSince func() int64
	AbsentSince func(member string) int64
	// Replaced returns the nodes that are not asked any more, and may still return with hits. nil = there are none.
	Replaced func() []string
	// Joined reports whether the cluster has other regions.
	Joined func() bool
}

// maxReaders is how many pages a node puts together at a time; further requests wait.
const maxReaders = 4

// A Ledger answers for the whole cluster.
type Ledger struct {
	cfg     Config
	asker   *fanout.Asker
	readers chan struct{}
	// recent holds the notices that were sent lately, newest first. It also acts as the lock for sending notices.
	recent chan []sentNotice
}

var readTopic = fanout.NewTopic[*weirv1.GetLedgerRequest, *weirv1.LedgerPart]("ledger.read")

// New returns a Ledger, and has it answer other members.
func New(cfg Config) *Ledger {
	l := &Ledger{cfg: cfg, asker: fanout.NewAsker(cfg.Members, cfg.Logger), readers: make(chan struct{}, maxReaders)}
	l.recent = make(chan []sentNotice, 1)
	l.recent <- nil
	readTopic.Handle(cfg.Members, l.readOwn)
	purgeTopic.Handle(cfg.Members, l.purgeOwn)
	acceptTopic.Handle(cfg.Members, l.acceptOwn)
	sentTopic.Handle(cfg.Members, l.answerSent)
	return l
}

const (
	// MaxRows is the highest limit of a request.
	MaxRows   = 5000
	usualRows = 1000
	// A partition that is moving is asked for again, so many times and after such a pause.
	attempts   = 10
	retryPause = 200 * time.Millisecond
)

// Get returns one page. It never leaves a partition out: if an owner does not answer, the page ends before its
// partition, and the next one is an error.
func (l *Ledger) Get(ctx context.Context, in *weirv1.GetLedgerRequest) (*weirv1.GetLedgerResponse, error) {
	in = proto.CloneOf(in)
	domain, refused := limiter.Confine(auth.CallerOf(ctx), in.GetDomain())
	if refused != nil {
		return nil, refused
	}
	in.Domain = domain
	if _, err := l.parse(in); err != nil {
		return nil, err
	}
	select {
	case l.readers <- struct{}{}:
		defer func() { <-l.readers }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	attribute, err := l.nameCustomer(ctx, in)
	if err != nil {
		return nil, err
	}
	q, err := l.parse(in)
	if err != nil {
		return nil, err
	}
	closedUntil := q.until.Format(time.RFC3339)
	Continue(in, &weirv1.GetLedgerResponse{ClosedUntil: closedUntil})
	page, err := l.gather(ctx, q, in)
	if err == nil && q.own == closedPrefix {
		if in.GetCursor() == "" {
			addLosses(page, q.gaps(l.cfg.Joined()))
		}
		page.ClosedUntil = closedUntil
	}
	if page.GetNextCursor() != "" && attribute != "" {
		page.NextCursor += cursorAttribute + attribute
	}
	return page, err
}

// noKey asks for no rows, so that one page has the losses of all partitions.
const noKey = "= ="

// gather asks the members for the page of a request, which q was made of.
func (l *Ledger) gather(ctx context.Context, q *query, in *weirv1.GetLedgerRequest) (*weirv1.GetLedgerResponse, error) {
	for range attempts {
		parts, err := readTopic.Gather(ctx, l.asker, in)
		if err != nil {
			return nil, err
		}
		if page := l.join(q, parts.Of); page != nil {
			l.complete(q, page, parts)
			return page, nil
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, &limiter.Error{Code: limiter.Shed, Message: fmt.Sprintf(
		"node %q has a part of the ledger, and is down: try again when weir cluster members shows no warning",
		l.cfg.Owner(q.partition))}
}

// complete gives a page the marks that no owner can know of.
func (l *Ledger) complete(q *query, page *weirv1.GetLedgerResponse, parts fanout.Answers[*weirv1.LedgerPart]) {
	joined := l.cfg.Joined()
	for _, row := range page.GetRows() {
		mark(row)
		if joined && row.GetGlobal() {
			mark(row, Regional)
		}
	}
	var unsent []int64
	for _, part := range parts.Of {
		if since := part.GetUnsentSinceNanos(); since != 0 {
			unsent = append(unsent, since)
		}
	}
	for member := range parts.Silent {
		unsent = append(unsent, l.cfg.AbsentSince(member))
	}
	if l.cfg.Replaced != nil {
		for _, member := range l.cfg.Replaced() {
			unsent = append(unsent, l.cfg.AbsentSince(member))
		}
	}
	if len(unsent) > 0 {
		q.markPending(page, slices.Min(unsent), l.cfg.Clock.Now())
	}
}

// join makes a page of the owners' answers, or returns nil if its first partition is missing.
func (l *Ledger) join(q *query, parts map[string]*weirv1.LedgerPart) *weirv1.GetLedgerResponse {
	var read [bucket.Partitions]*weirv1.LedgerPartition
	for member, part := range parts {
		for _, p := range part.GetPartitions() {
			if n := p.GetPartition(); n < bucket.Partitions && l.cfg.Owner(int(n)) == member {
				read[n] = p
			}
		}
	}
	if read[q.partition] == nil {
		return nil
	}
	page := new(weirv1.GetLedgerResponse)
	for _, part := range parts {
		addLosses(page, part.GetLosses())
	}
	size := 0
	for n := q.partition; n < bucket.Partitions; n++ {
		after := ""
		for _, row := range read[n].GetRows() {
			if row.GetId() != after && (len(page.Rows) >= q.rows || size >= pageBytes) {
				page.NextCursor = cursor(n, after)
				return page
			}
			page.Rows, after, size = append(page.Rows, row), row.GetId(), size+proto.Size(row)
		}
		if read[n] == nil || read[n].GetMore() {
			page.NextCursor = cursor(n, after)
			return page
		}
	}
	return page
}

// A member's answer ends after about pageBytes or readTime.
const (
	pageBytes = 2 << 20
	readTime  = time.Second
)

// readOwn returns this node's rows for a page.
func (l *Ledger) readOwn(ctx context.Context, in *weirv1.GetLedgerRequest) (*weirv1.LedgerPart, error) {
	q, err := l.parse(in)
	if err != nil {
		return nil, err
	}
	q.customer.findLabelled(q.billed)
	part, began, rows, size := new(weirv1.LedgerPart), time.Now(), 0, 0
	defer func() { part.UnsentSinceNanos = l.cfg.UnsentSince() }() // last, so that it covers the time of reading
	for n := q.partition; n < bucket.Partitions && ctx.Err() == nil; n++ {
		entries, losses, ok := l.readPartition(q, n)
		if !ok {
			continue
		}
		lost := q.pageLosses(losses)
		p := &weirv1.LedgerPartition{Partition: uint32(n)}
		part.Partitions, part.Losses = append(part.Partitions, p), joinLosses(part.GetLosses(), lost...)
		for own := range byBucket(entries) {
			if n == q.partition && idOf(own[0].Bucket) <= q.after {
				continue
			}
			more := q.rowsOf(own, losses)
			if len(more) > 0 && (rows >= q.rows || size >= pageBytes) {
				p.More = true
				return part, nil
			}
			for _, row := range more {
				p.Rows, rows, size = append(p.Rows, row), rows+1, size+proto.Size(row)
			}
		}
		if time.Since(began) > readTime {
			break
		}
	}
	return part, nil
}

// readPartition is [bucket.Store.Ledger]. A row without a name may be one that a query for a customer or a policy wants,
// so it counts as a key that may be missing.
func (l *Ledger) readPartition(q *query, partition int) (entries []bucket.LedgerEntry, losses []bucket.Loss, ok bool) {
	withUnnamed := q.LedgerQuery
	withUnnamed.From = q.firstRead()
	withUnnamed.Match = func(name string) bool { return name == "" || q.Match(name) }
	entries, losses, ok = l.cfg.Buckets.Ledger(l.cfg.Clock.Now(), partition, withUnnamed)
	entries = withoutEmpty(entries)
	narrowed := q.customer != nil && q.customer.text != noKey || q.policy != ""
	for _, e := range entries {
		if e.Name == "" && narrowed {
			from, to := q.start(e.Period, time.UTC), q.start(e.Period+1, time.UTC)
			losses = append(losses, bucket.Loss{
				From: from.UnixNano(), To: to.UnixNano(), Day: bucket.DayOf(from), Strangers: true, Cause: losscause.Unnamed,
			})
		}
	}
	return entries, losses, ok
}

// byBucket yields the entries of one bucket after the other.
func byBucket(entries []bucket.LedgerEntry) iter.Seq[[]bucket.LedgerEntry] {
	return func(yield func([]bucket.LedgerEntry) bool) {
		for len(entries) > 0 {
			n := 1
			for n < len(entries) && entries[n].Bucket == entries[0].Bucket {
				n++
			}
			if !yield(entries[:n]) {
				return
			}
			entries = entries[n:]
		}
	}
}

// idOf returns a text that sorts as its hash does.
func idOf(h bucket.Hash) string { return fmt.Sprintf("%016x%016x", h.Hi, h.Lo) }

// KeyHash returns the hash of the key of one of a policy's rows, or nil if the policy has lost the row's limit
// or the row is superseded.
func KeyHash(p *policy.CompiledPolicy, row *weirv1.LedgerRow) *bucket.Hash {
	var h bucket.Hash
	i := slices.IndexFunc(p.Limits, func(l policy.CompiledLimit) bool { return l.Name == row.GetLimitName() })
	if _, err := fmt.Sscanf(row.GetId(), "%16x%16x", &h.Hi, &h.Lo); err != nil || i < 0 || row.GetSuperseded() {
		return nil
	}
	return new(h.Xor(p.Limits[i].Rule.Hash))
}

// Forget erases, at this node, the keys and the clients' records from the names in which an attribute has a label.
// domains is nil for all. It returns how many names it has changed, and an error if a partition was moving.
func (l *Ledger) Forget(domains []string, attribute, label string) (erased int, err error) {
	links := l.linksOf(domains, attribute, label)
	covered := func(id uint64) bool {
		return domains == nil || slices.ContainsFunc(domains, func(d string) bool { return bucket.DomainID(d) == id })
	}
	for p := range bucket.Partitions {
		n, ok := l.cfg.Buckets.Rename(l.cfg.Clock.Now(), p, func(domain uint64, text string) string {
			if !strings.Contains(text, label) || !covered(domain) {
				return text
			}
			if name := parseName(text); name.key[attribute] == label {
				return string(name.appendID(appendLink(name.appendHead(nil), cmp.Or(links[domain], name.link))))
			}
			return text
		})
		erased += n
		if !ok && l.cfg.Owner(p) == l.cfg.NodeID {
			err = fmt.Errorf("partition %d is moving", p)
		}
	}
	return erased, err
}
