package document

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

const unlimited = "unlimited"

// algorithms are the names of the algorithms by number.
var algorithms = []string{"", bucket.TokenBucket.String(), bucket.LeakyBucket.String(), bucket.FixedWindow.String(),
	bucket.SlidingWindow.String(), bucket.SlidingLog.String(), bucket.Concurrency.String()}

// limits reads the limits of a policy.
func (r *reader) limits(p *Policy, f *strictyaml.Field) {
	r.foldWord(f, unlimited)
	if s := f.Value; s.Is(strictyaml.String) {
		if p.Unlimited = s.Text == unlimited; !p.Unlimited {
			r.Report(s, f.Path, "%s: write a list of limits, or the word unlimited", strictyaml.Clip(s.Text))
		}
		return
	}
	list := f.Value
	if !list.Is(strictyaml.List) {
		r.Report(f.Value, f.Path, "want a list of limits, not %s: begin each with a dash", strictyaml.KindOf(f.Value))
		return
	}
	if len(list.Items) == 0 {
		r.Report(f.Key, f.Path, "no limit: write at least one, or \"limits: unlimited\", or a rate of 0/s to deny")
	}
	if len(list.Items) > maxLimits {
		r.Report(f.Key, f.Path, "%d limits: a policy has at most %d", len(list.Items), maxLimits)
		return
	}
	for i, v := range list.Items {
		path := fmt.Sprintf("%s[%d]", f.Path, i)
		if strictyaml.Blank(v) {
			r.Report(v, path, "blank: write a limit or remove the dash")
			continue
		}
		l := r.limit(v, path, strconv.Itoa(i+1))
		if slices.ContainsFunc(p.Limits, func(o Limit) bool { return o.Name == l.Name }) {
			r.Report(v, path+".name", "repeated: the policy has a limit %q already; names of limits are unique in a policy", l.Name)
		}
		p.Limits = append(p.Limits, l)
	}
}

// limit reads one limit.
func (r *reader) limit(n *strictyaml.Node, path, place string) Limit {
	fields := r.Known(n, path, "want the fields of a limit, as \"rate: 100/s\"", allLimitFields, nil)
	l := Limit{Name: r.NameOf(fields["name"], place)}
	named := fields["algorithm"]
	switch {
	case named != nil:
		l.Numbers.Algorithm = bucket.Algorithm(r.word(named, algorithms, 0))
	case fields["rate"] != nil:
		l.Numbers.Algorithm = defaultAlgorithm(fields)
	default:
		r.Report(n, path+".algorithm", "missing: write a rate, as rate: 100/m, or algorithm: concurrency with permits")
	}
	if l.Numbers.Algorithm == 0 {
		return l
	}
	allowed := limitFields[l.Numbers.Algorithm]
	for name, f := range fields {
		switch {
		case name == "name" || name == "algorithm" || slices.Contains(allowed, name):
			continue
		case named == nil:
			r.Report(f.Key, f.Path, "the algorithm defaults to %s, which has no %s: write algorithm: %s", l.Numbers.Algorithm, name, algorithmWith(name))
		default:
			r.Report(f.Key, f.Path, "%s has no %s: remove it; its fields are %v", l.Numbers.Algorithm, name, allowed)
		}
		delete(fields, name)
	}
	before := len(r.Problems)
	main := "rate"
	if l.Numbers.Algorithm == bucket.Concurrency {
		main = "permits"
		r.concurrency(&l.Numbers, fields)
	} else {
		r.rate(&l, fields)
		l.Numbers.Block = r.block(fields["block"])
	}
	l.Borrow = r.NameOf(fields["borrow"], "")
	r.foldWord(fields["cost"], "hits")
	l.Cost = r.cost(fields["cost"])
	if fields[main] == nil {
		r.Report(n, path+"."+main, "missing: %s needs it", l.Numbers.Algorithm)
		return l
	}
	if len(r.Problems) > before || strictyaml.Blank(fields[main].Value) {
		return l
	}
	if err := l.Numbers.Validate(); err != nil {
		at := fields[main]
		if b := fields["burst"]; b != nil && l.Numbers.Period >= bucket.MinPeriod && l.Numbers.Period <= bucket.MaxPeriod {
			at = b
		}
		r.Report(at.Value, at.Path, "%v", err)
	}
	return l
}

// concurrency reads the numbers of a concurrency limit.
func (r *reader) concurrency(l *bucket.Limit, fields map[string]*strictyaml.Field) {
	l.Count = r.Integer(fields["permits"], 0, bucket.MaxHeld, 0)
	l.TTL = r.duration(fields["ttl"], time.Minute)
	if f := fields["ttl"]; f != nil && (l.TTL < bucket.MinPeriod || l.TTL > bucket.MaxPeriod) {
		r.Report(f.Value, f.Path, "%v is not in 1ms to 366d", l.TTL)
	}
}

// duration reads a duration; def if the field is absent.
func (r *reader) duration(f *strictyaml.Field, def time.Duration) time.Duration {
	if f != nil {
		if n := f.Value; n.Is(strictyaml.Integer) {
			r.Report(n, f.Path, "%s is not a duration: add a unit, as in %ss", n.Text, n.Text)
			return def
		}
		r.respell(f.Value, f.Path, filetext.Units)
	}
	s, ok := r.TextOf(f)
	if !ok {
		return def
	}
	d, err := ParseDuration(s)
	if err != nil {
		r.Report(f.Value, f.Path, "%v", err)
		return def
	}
	return d
}

// rate reads the numbers of a limit that has a rate.
func (r *reader) rate(l *Limit, fields map[string]*strictyaml.Field) {
	f := fields["rate"]
	if f == nil || strictyaml.Blank(f.Value) {
		return
	}
	if n := f.Value; n.Is(strictyaml.Integer) {
		r.Report(n, f.Path, "%s is not a rate: add a period, as in %s/s", n.Text, n.Text)
		return
	}
	r.respell(f.Value, f.Path, filetext.Units)
	s, ok := r.TextOf(f)
	if !ok {
		return
	}
	rate, err := parseRate(s)
	if err != nil {
		r.Report(f.Value, f.Path, "%v", err)
		return
	}
	l.Rate = s
	n := &l.Numbers
	if rate.Calendar == bucket.Prepaid && (n.Algorithm != bucket.FixedWindow || fields["anchor"] != nil) {
		r.Report(f.Value, f.Path, "a prepaid balance has no period: write algorithm fixed_window, and no anchor")
		return
	}
	n.Count, n.Period = rate.Count, rate.Period
	switch n.Algorithm {
	case bucket.TokenBucket, bucket.LeakyBucket:
		n.Burst = r.Integer(fields["burst"], 1, bucket.MaxCount, n.Count)
		if n.Algorithm == bucket.TokenBucket && fields["burst"] == nil && n.Count > 1 {
			r.adviseBurst(f, n)
		}
	case bucket.FixedWindow:
		if !r.firstHit(n, fields["anchor"], fields["zone"]) {
			r.calendar(n, rate, fields["zone"])
			r.anchor(n, fields["anchor"])
		}
	}
	if n.Algorithm == bucket.LeakyBucket {
		n.MaxWait = r.duration(fields["max_wait"], -1)
	}
	if rate.Period == 0 && n.FirstHit {
		r.Report(f.Value, f.Path, "a %s has no fixed length: anchor %s needs one, as 30d", rate.Calendar, firstHitWord)
	} else if rate.Period == 0 && n.Calendar == 0 && rate.Calendar != 0 {
		r.Report(f.Value, f.Path, "a %s has no fixed length: %s needs one, as 30d; only fixed_window follows the calendar", rate.Calendar, n.Algorithm)
	}
}

// calendar makes a fixed window whose period is a word follow the calendar.
func (r *reader) calendar(n *bucket.Limit, rate Rate, f *strictyaml.Field) {
	if rate.Calendar != 0 {
		n.Calendar, n.Period, n.Zone = rate.Calendar, 0, r.zone(f)
	} else if _, zoned := r.TextOf(f); zoned {
		r.Report(f.Value, f.Path, "a zone needs a calendar's period: minute, hour, day, week, month or year, as 100/day")
	}
}
