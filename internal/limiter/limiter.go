package limiter

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/rollout/compare"
	"github.com/weir-io/weir/internal/security/auth"
)

// A Decider decides charges, wherever their buckets lie. It must not use ctx or b
// after it has returned.
type Decider interface {
	Decide(ctx context.Context, b *charge.Batch)
}

// Keys reaches buckets at their owners for others than checks.
type Keys interface {
	Reset(ctx context.Context, charges []bucket.Charge) error
	Refund(ctx context.Context, charges []bucket.Charge, receipts []bucket.Receipt) error
	Release(ctx context.Context, permits []charge.Permit) (int, error)
	// Renew returns for how long a permit is held now, 0 if it is not.
	Renew(ctx context.Context, permit charge.Permit) (time.Duration, error)
}

// Config is what a Limiter is made of.
type Config struct {
	Policies func() *policy.Snapshot // those in force; never nil
	// EditedSince reports whether the policies that apply in a domain have changed since a time; nil = they never do.
	EditedSince func(domain string, since int64) bool
	// Records returns what is known of clients and lists; nil = nothing.
	Records func() policy.Records
	// Geography says where clients are; nil = requests say so themselves.
	Geography policy.Geography
	// Secrets is as in [policy.Facts].
	Secrets credential.Words
	Decider Decider
	Keys    Keys
	Signals Signals // nil = no limit adapts
	Regions Regions // nil = there are none
	// CheckTimeout is the deadline of a check whose caller set none. Too low, and
	// checks fail that a slow owner would have answered; too high, and they hang on one
	// that died. 0 = none.
	CheckTimeout time.Duration
	// Distance returns what is added to CheckTimeout because other nodes are far away; nil = nothing.
	Distance func() time.Duration
	Clock    clock.Clock
	// InlineLimits allows requests that bring their limit along. Clients then choose what
	// they are held to, and how many buckets there are.
	InlineLimits bool
	// Metrics is where the metrics are registered; nil = nowhere.
	Metrics prometheus.Registerer
	// Logger is warned of checks in domains without policies, and of attributes that are ignored; nil discards.
	Logger *slog.Logger
	// Namer names the buckets of metered policies; nil = they have no names.
	Namer Namer
	// Recorder puts resets into the audit log; nil = nothing does.
	Recorder Recorder
	// Observer is shown every batch that was decided; nil = nothing is.
	Observer Observer
	// Reported is shown the hits that were counted outside of batches, as by a settlement; nil = nothing is.
	Reported func([]bucket.Charge)
	// Unreported marks the rows of a domain in the ledger that lack hits from between two ages; nil = there is no ledger.
	Unreported func(ctx context.Context, domain string, first, last time.Duration) error
	// Tracer adds verdicts to the spans of calls; nil = there are none.
	Tracer Tracer
	// Shed counts the checks that find the queue to their owner full; nil = nothing does.
	Shed *shed.Counts
}

// A Limiter decides requests. It is safe for concurrent use and starts no goroutine.
type Limiter struct {
	policies func() *policy.Snapshot
	records  func() policy.Records
	geo      policy.Geography
	secrets  credential.Words
	decider  Decider
	keys     Keys
	recorder Recorder
	observer Observer
	reported func([]bucket.Charge)
	tracer   Tracer
	signals  Signals
	regions  Regions
	timeout  time.Duration
	distance func() time.Duration
	clock    clock.Clock
	metrics  *metrics
	meter    compare.Meter
	now      func() int64 // clock.Now, bound once

	namer       Namer
	unreported  func(ctx context.Context, domain string, first, last time.Duration) error
	editedSince func(domain string, since int64) bool
	limitNames  atomic.Pointer[limitNames]

	inlineAllowed bool
	inline        inlineLimits
	unknownLog    domainLog
	overriddenLog domainLog
}

// New returns a Limiter.
func New(cfg Config) *Limiter {
	l := &Limiter{
		policies: cfg.Policies, records: cfg.Records, geo: cfg.Geography, decider: cfg.Decider, keys: cfg.Keys, timeout: cfg.CheckTimeout,
		distance: cfg.Distance, recorder: cfg.Recorder, observer: cfg.Observer, reported: cfg.Reported, tracer: cfg.Tracer,
		clock: cfg.Clock, metrics: newMetrics(cfg.Metrics, cfg.Policies), inlineAllowed: cfg.InlineLimits, signals: cfg.Signals,
		regions: cfg.Regions, secrets: cfg.Secrets,
	}
	if l.clock == nil {
		l.clock = clock.NewSystem()
	}
	l.metrics.shed, l.namer = cfg.Shed, cfg.Namer
	l.editedSince, l.unreported = cfg.EditedSince, cfg.Unreported
	l.now = l.clock.Now
	l.unknownLog.log, l.overriddenLog.log = cfg.Logger, cfg.Logger
	return l
}

// Meter returns the counts of the requests that this limiter compared in rollouts.
func (l *Limiter) Meter() *compare.Meter { return &l.meter }

// Facts returns what decides now besides policies, for explanations.
func (l *Limiter) Facts() policy.Facts { return l.operatorFacts(l.clock.Now()) }

// operatorFacts is facts for an operator's request, which may name a client by the digest of its id.
func (l *Limiter) operatorFacts(now int64) policy.Facts {
	f := l.facts(now)
	f.Digests = true
	return f
}

// facts returns what a choice at some time depends on besides policies.
func (l *Limiter) facts(now int64) policy.Facts {
	f := policy.Facts{Now: now, Lead: int64(clock.Lead(l.clock)), Geography: l.geo, Secrets: l.secrets}
	if l.records != nil {
		f.Records = l.records()
	}
	return f
}

// Check decides the requests of b, each for itself: the error of one stands in its
// verdict and leaves its neighbours alone. It returns by ctx's deadline, or by
// CheckTimeout if ctx has none. Once b is warm it allocates nothing, unless owners
// elsewhere are to be asked.
func (l *Limiter) Check(ctx context.Context, b *Batch) {
	snapshot := l.policies()
	l.choose(ctx, b, snapshot)
	if b.Shed != nil && !b.Partial {
		return // not counted, like a message without memory: it may be decided yet
	}
	forwarded := l.decide(ctx, b, snapshot)
	l.respond(ctx, b, snapshot, forwarded)
}

// Look is [Limiter.Check] for a batch of peeks that an operator's question needs. No metric, trace, log or observer
// learns of them.
func (l *Limiter) Look(ctx context.Context, b *Batch) {
	b.unseen = true
	defer func() { b.unseen = false }()
	snapshot := l.policies()
	l.choose(ctx, b, snapshot)
	l.decide(ctx, b, snapshot)
}

// choose finds the limits of each request, and the charges for them.
func (l *Limiter) choose(ctx context.Context, b *Batch, snapshot *policy.Snapshot) {
	began := l.clock.Now()
	if caller := auth.CallerOf(ctx); caller.Limited() {
		b.confine(caller)
	}
	b.begin(snapshot.Version, began)
	b.facts, b.choice.Stopwatch = l.facts(began), l.now
	b.facts.Digests = b.unseen
	b.choice.SetFacts(b.facts)
	b.chooseAll(l, snapshot)
	if b.load.counting || len(b.limits) > smallAnswer {
		b.admit(l, snapshot)
	}
}

// decide asks the owners of the charges, and composes the verdicts. It reports whether any owner was another node.
func (l *Limiter) decide(ctx context.Context, b *Batch, snapshot *policy.Snapshot) (forwarded bool) {
	bounded := b.bound(ctx, l.checkTimeout()) // all steps that ask owners share one deadline
	if b.features.has(namedCalls) {
		b.finishNamedCalls(bounded, l, snapshot)
	}
	if len(b.decision.Items) > 0 {
		b.decideBounded(bounded, l)
	}
	if b.features != 0 || b.facts.Records != nil {
		forwarded = b.composeWithFeatures(ctx, bounded, l, snapshot)
	} else {
		forwarded = b.compose()
	}
	b.unbound()
	return forwarded
}

// respond shows the verdicts to metrics, traces and the observer.
func (l *Limiter) respond(ctx context.Context, b *Batch, snapshot *policy.Snapshot, forwarded bool) {
	l.metrics.add(snapshot, b)
	took := time.Duration(l.clock.Now() - b.At)
	l.metrics.observe(took, forwarded)
	if l.tracer != nil {
		l.tracer.Decided(ctx, b)
	}
	if l.observer != nil {
		call := Call{Policies: snapshot, Facts: b.facts, Took: took, Forwarded: forwarded}
		l.observer.Observe(b, call)
		if b.features.has(decidedElsewhere) {
			l.showElsewhere(b, call)
		}
	}
}

// chooseAll is choose for all requests, or for as many as a partial batch has room for.
func (b *Batch) chooseAll(l *Limiter, snapshot *policy.Snapshot) {
	if b.Together {
		b.chooseTogether(l, snapshot)
		return
	}
	for i := range b.Requests {
		if b.load.full && b.Partial {
			b.Verdicts = b.Verdicts[:i]
			return
		}
		if i == sample {
			b.reserve()
		}
		b.choose(l, snapshot, i, false)
	}
}

// sample is the number of requests by which the charges of a whole batch are estimated.
const sample = 64

// reserve makes room for the charges of all requests, if the others are like the sample. Growing step by step
// would touch twice the memory.
func (b *Batch) reserve() {
	all := min(len(b.limits)*len(b.Requests)/sample, b.most())
	if more := all - len(b.limits); more > 0 && !b.looksLarge(sample) && b.widen(all) {
		b.limits, b.decision.Charges = slices.Grow(b.limits, more), slices.Grow(b.decision.Charges, more)
	}
}

// reportChoice logs and counts what was irregular in the choice of a request's policies.
func (b *Batch) reportChoice(l *Limiter, snapshot *policy.Snapshot, domain string) {
	if !b.choice.Known || b.choice.OnlyGlobal {
		l.unknownLog.unknown(domain, b.choice.OnlyGlobal, b.At)
	}
	if b.choice.Overridden != "" {
		l.overriddenLog.overridden(domain, b.choice.Overridden, b.At)
	}
	if b.choice.Failed > 0 && !b.load.repeated {
		l.metrics.unevaluated(snapshot, domain, b.choice.Failed)
	}
	if b.choice.Missed != nil && !b.load.repeated {
		l.metrics.missed(&b.choice)
	}
}

// choose sets the verdict of the i-th request as far as it is known before any bucket was
// asked, and appends its charges: to the last item if join is set, else as a new one.
func (b *Batch) choose(l *Limiter, snapshot *policy.Snapshot, i int, join bool) {
	r, v := &b.Requests[i], &b.Verdicts[i]
	*v = Verdict{} // set in place, as in charge
	if b.load.full {
		return
	}
	op, bad := b.prepare(l, r)
	v.Err, v.Deciding, v.first = bad, -1, int32(len(b.limits))
	if v.Err == nil && r.Inline != nil {
		v.Err = b.inline(l, snapshot, r)
	} else if v.Err == nil && snapshot.Lacking != nil && lacks(snapshot, r.Domain) != nil {
		v.Err = lacks(snapshot, r.Domain)
	} else if v.Err == nil {
		if r.Intent == bucket.Report || r.Intent == bucket.Return || r.Imported {
			b.chooseServed(snapshot, r)
		} else {
			snapshot.ChooseNext(r.Domain, r.Attributes, &b.choice)
		}
		if r.isDryRun() {
			b.shadowAll(snapshot, r)
		}
		irregular := !b.choice.Known || b.choice.OnlyGlobal || b.choice.Overridden != "" || b.choice.Failed > 0 || b.choice.Missed != nil
		if irregular && !b.unseen {
			b.reportChoice(l, snapshot, r.Domain)
		}
		if len(b.choice.Trials) > 0 {
			b.noteTrials(i)
		}
		if r.Describe && r.Intent == bucket.Ask {
			b.describe(snapshot, r, v)
		}
		if b.choice.PathReadings {
			v.PathReadings, v.Err = true, b.ambiguousBill(r)
		}
	}
	if v.Err == nil && r.adjusts() {
		v.issuer = issuer{snapshot: snapshot, request: r}
		v.Err = b.adjustable(&v.issuer)
	}
	b.features.add(decidedElsewhere, r.Elsewhere != Elsewhere{})
	if v.Err == nil {
		v.Allowed, v.Reason = true, NoPolicy
		v.By = b.choice.By
		switch {
		case b.choice.Access == policy.Block:
			v.Allowed, v.Reason = false, Blocked
			if op == opReserveNothing && r.Inline == nil {
				b.chooseUnblocked(snapshot, r)
			}
		case b.choice.Exempt || b.choice.Access == policy.Allow:
			v.Reason = Exempt
		}
		v.Err = b.charge(r, b.extra(l, op, &v.issuer), b.identify(l, snapshot, r), r.Peek, join)
	}
	if v.Err == nil && r.MaxWait > 0 {
		b.allowWait(issuer{snapshot: snapshot, request: r, issued: b.At}, v)
	}
	v.end, v.item = int32(len(b.limits)), int32(len(b.decision.Items)-1)
	if b.held() > b.load.room {
		b.weigh(i)
	}
}

// ambiguousBill returns the refusal of a check whose readings of the path in b.choice would bill different buckets, or nil.
func (b *Batch) ambiguousBill(r *Request) *Error {
	if !b.choice.AmbiguousBill || r.Intent != bucket.Ask {
		return nil
	}
	return &Error{Code: InvalidArgument, Field: urlpath.RawAttribute, Message: string(urlpath.OtherBill), BadCost: true}
}

// charge appends the charges of the winners of b.choice. Fields are set in place, and
// those that the decision sets are left as they are: copying would cost as much as
// hashing the key. It is an error if the request does not say what it costs a limit.
func (b *Batch) charge(r *Request, extra *bucket.Extra, check checkID, peek, join bool) *Error {
	first, asked, allEventual := len(b.limits), r.hits(), true
	for i := range b.choice.Winners {
		w := &b.choice.Winners[i]
		b.features.add(schedules, w.Policy.Scheduled())
		b.features.add(borrows, w.Policy.Borrows())
		eventual := w.Policy.Eventual()
		for j := range w.Limits {
			traits := w.Limits[j].Rule.Traits()
			if traits&bucket.TraitPermits != 0 {
				if r.Intent != bucket.Ask {
					continue // a report or refund leaves permits alone
				}
				b.features |= permits
			}
			b.features.add(queues, traits&bucket.TraitPaced != 0)
			hits, unpriced := asked, false
			if l := &w.Limits[j]; l.Cost != (document.Cost{}) {
				var err error
				if hits, unpriced, err = r.price(l, peek, w.Shadow); err != nil {
					b.limits, b.decision.Charges = b.limits[:first], b.decision.Charges[:first]
					return &Error{Code: InvalidArgument, Field: "attributes", Message: err.Error(), BadCost: true}
				}
			}
			b.limits, b.decision.Charges = extended(b.limits), extended(b.decision.Charges)
			s, c := &b.limits[len(b.limits)-1], &b.decision.Charges[len(b.decision.Charges)-1]
			s.Policy, s.Limit, s.Hash, s.Hits, s.Shadow = w.Policy, &w.Limits[j], w.Hash, hits, w.Shadow
			c.Hash, c.Rule, c.Hits, c.Shadow, c.Intent = w.Hash, s.Limit.Rule, hits, w.Shadow, r.Intent
			s.day, s.borrowed, s.tooLate, s.unpriced = 0, false, 0, unpriced
			if traits&bucket.TraitMetered != 0 {
				s.day = b.dayOf(r, s.Limit.Zone)
				b.features.add(unnamedBuckets, r.Reserve)
				b.features.add(unpricedHits, unpriced)
			}
			c.Day, c.Extra, c.Leave = s.day, extra, w.Leave
			c.CheckID, c.CheckAge, c.CheckDigest = check.id, check.age, check.digest
			c.Converts = peek && r.Reserve // the settlement takes the hits, and converts nothing
			c.Eventual, allEventual = eventual, allEventual && eventual
			if extra != nil && r.Reserve && !settles(s.Limit) {
				c.Extra = nil
			}
		}
	}
	if len(b.limits) == first {
		return nil
	}
	mayEstimate := allEventual && r.operation() == opTake
	if join && len(b.decision.Items) > 0 {
		joined := &b.decision.Items[len(b.decision.Items)-1]
		joined.End, joined.MayEstimate = int32(len(b.limits)), joined.MayEstimate && mayEstimate
		return nil
	}
	b.decision.Items = extended(b.decision.Items)
	item := &b.decision.Items[len(b.decision.Items)-1]
	*item = charge.Item{}
	item.First, item.End, item.Peek, item.MayEstimate = int32(first), int32(len(b.limits)), peek, mayEstimate
	return nil
}

// extended returns s with one element more, which holds whatever was there before.
func extended[T any](s []T) []T {
	if n := len(s); n < cap(s) {
		return s[:n+1]
	}
	return append(make([]T, 0, 2*len(s)+1), s...)[:len(s)+1] // append would grow a large batch by quarters, and leave five times the garbage
}

// decide has the charges of b decided.
func (b *Batch) decide(ctx context.Context, l *Limiter) {
	b.decideBounded(b.bound(ctx, l.checkTimeout()), l)
	b.unbound()
}

// decideBounded is decide for a context that has its deadline.
func (b *Batch) decideBounded(ctx context.Context, l *Limiter) {
	n := len(b.decision.Charges)
	if cap(b.decision.Statuses) < n {
		b.decision.Statuses = make([]bucket.Status, n, cap(b.decision.Charges))
	}
	b.decision.Statuses = b.decision.Statuses[:n]
	if b.features.has(borrows) {
		b.decideBorrowing(ctx, l.decider)
	} else {
		l.decider.Decide(ctx, &b.decision)
	}
	behind := l.behind()
	for i := range b.limits {
		s := &b.limits[i]
		if s.Status = b.decision.Statuses[i]; s.Cold && s.Degraded == 0 {
			s.Degraded = bucket.Cold
		}
		b.features.add(unnamedBuckets, s.Unnamed)
		if behind && s.Degraded == 0 && s.Limit.Rule.Global {
			s.Degraded = bucket.Region
		}
	}
}

// compose finishes the verdicts by what the buckets said and reports whether any item was
// forwarded.
func (b *Batch) compose() (forwarded bool) {
	for i := range b.Verdicts {
		v := &b.Verdicts[i]
		if v.end == v.first {
			continue
		}
		v.Limits = b.limits[v.first:v.end:v.end]
		item := &b.decision.Items[v.item]
		v.compose(item, b.Together)
		if v.Description != nil {
			v.placeLimits()
		}
		forwarded = forwarded || item.Forwarded
	}
	return forwarded
}

// checkTimeout returns the deadline of a check whose caller set none, 0 if there is none.
func (l *Limiter) checkTimeout() time.Duration {
	if l.distance == nil || l.timeout <= 0 {
		return l.timeout
	}
	return l.timeout + l.distance()
}

// withTimeout gives other calls the default deadline of checks.
func (l *Limiter) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok || l.timeout <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, l.checkTimeout())
}
