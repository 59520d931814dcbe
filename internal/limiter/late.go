package limiter

// This file has what clients need that decide requests by themselves: rules, descriptions of policies, and reports that
// stand for several requests or come late.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/applied"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/security/auth"
)

// maxAge bounds the [Request.Age] of a late report or refund.
const maxAge = terms.MaxAge

func (r *Request) age() time.Duration { return time.Duration(r.Age * float64(time.Second)) }

// dayOf returns the day on which the charges of a request are booked in a zone.
func (b *Batch) dayOf(r *Request, zone *time.Location) int32 {
	if r.Age == 0 {
		return b.dayIn(zone)
	}
	return bucket.DayOf(time.Unix(0, b.At).Add(-r.age()).In(zone))
}

// costOfAll is cost for a report that stands for several requests. Their hits are a sum already.
func (r *Request) costOfAll(l *policy.CompiledLimit) (int64, error) {
	const ownHits = -1
	each, err := l.Hits(ownHits, r.Attributes)
	switch {
	case err != nil && !errors.Is(err, policy.ErrNoCost):
		return 0, err
	case each == ownHits:
		return r.hits(), err
	case each > bounds.MaxHits/int64(r.Requests):
		return 0, fmt.Errorf("%d requests cost limit %q more than %d: report fewer at once", r.Requests, l.Name, int64(bounds.MaxHits))
	}
	return each * int64(r.Requests), err
}

// confineName is [Confine] that also refuses a domain which is not a name.
func confineName(caller *auth.Caller, domain string) (string, *Error) {
	domain, refused := Confine(caller, domain)
	if refused == nil && !bounds.IsName(domain) {
		refused = &Error{Code: InvalidArgument, Field: "domain", Message: fmt.Sprintf("%.64q is not a name: give the domain, which has %s", domain, bounds.NameRule)}
	}
	return domain, refused
}

// ReportLoss marks the metered rows in which a domain's requests count, because a client cannot report some that it admitted
// between two ages, in seconds.
func (l *Limiter) ReportLoss(ctx context.Context, domain string, firstAge, lastAge float64) *Error {
	domain, refused := confineName(auth.CallerOf(ctx), domain)
	if refused != nil {
		return refused
	}
	if !(lastAge >= 0 && firstAge >= lastAge) { // either may be NaN
		return &Error{Code: InvalidArgument, Field: "last_age", Message: "is negative or more than first_age: send the seconds since both requests"}
	}
	age := func(seconds float64) time.Duration {
		return time.Duration(min(seconds, maxAge.Seconds()) * float64(time.Second))
	}
	for _, name := range []string{domain, document.Global} {
		if l.unreported == nil || !l.policies().Meters(name) {
			continue
		}
		if err := l.unreported(ctx, name, age(firstAge), age(lastAge)); err != nil {
			return &Error{Code: Shed, Message: err.Error()}
		}
	}
	return nil
}

// Rules returns the rules of a domain, or only their tag if the client has that one.
func (l *Limiter) Rules(caller *auth.Caller, domain string, tag uint64) (*applied.Rules, *Error) {
	domain, refused := confineName(caller, domain)
	if refused != nil {
		return nil, refused
	}
	snapshot := l.policies()
	if lacking := lacks(snapshot, domain); lacking != nil {
		return nil, lacking
	}
	return snapshot.Rules(l.facts(l.clock.Now()), domain, tag), nil
}

// describe gives a verdict the description of the last choice.
func (b *Batch) describe(snapshot *policy.Snapshot, r *Request, v *Verdict) {
	tags := b.Rules
	if len(tags) == 0 {
		tags = []uint64{r.Rules}
	}
	v.Description = snapshot.Describe(&b.described, r.Domain, r.Attributes, &b.choice, tags...)
}

// placeLimits numbers the limits of the verdict's description as answers list them: the deciding one, then the others.
func (v *Verdict) placeLimits() {
	for _, p := range v.Description.Policies {
		for i := range p.Limits {
			switch place := &p.Limits[i].Place; {
			case int(*place) == v.Deciding:
				*place = 0
			case int(*place) < v.Deciding:
				*place++
			}
		}
	}
}
