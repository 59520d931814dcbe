package policy

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/policy/applied"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// A rule is one policy while the rules of its document are made.
type rule struct {
	applied.Policy
	spec *document.Policy
	// place is the policy's position in its document.
	place int
	// entries are those of its group, from its own best-ranked one on.
	entries []entry
	// size is the length of its JSON.
	size int
	// Beyond the bounds of rules, those with the highest dispensable are omitted first.
	dispensable int
}

// windowsAt is the time at which rules measure calendar windows, so that a new month changes no tag. It lies in a month of
// 31 days in which no zone sets its clocks.
var windowsAt = time.Date(2026, time.July, 15, 12, 0, 0, 0, time.UTC).UnixNano()

// describe fills in the rule of a policy of the document owner, for the requests of a domain. It reports whether the policy can
// apply to them, and when its schedules next change the result.
func (r *rule) describe(f *Facts, owner, domain string, rank uint32) (changes int64, applies bool) {
	spec := r.spec
	if spec.Mode == document.Off {
		return math.MaxInt64, false
	}
	from, until := (&guard{schedules: spec.Schedules}).interval(f.Date())
	changes = min(cmp.Or(from, until), f.Date()+int64(scheduleHorizon/2))
	if len(spec.Schedules) == 0 {
		changes = math.MaxInt64
	}
	p := describeKey(spec)
	p.Group, p.Rank, p.Shadow, p.Response = owner+"/"+spec.Group, rank, spec.Mode == document.Shadow, describeResponse(spec.Response)
	p.Key = slices.DeleteFunc(p.Key, func(name string) bool { return name == document.DomainAttribute })
	p.From = max(from, spec.ResumesAt) / int64(time.Second)
	if until = min(until, cmp.Or(spec.EndsAt, until)); until != math.MaxInt64 {
		p.Until = until / int64(time.Second)
	}
	r.Shared = &applied.Shared{Scope: p}
	for i := range spec.Limits {
		l := &spec.Limits[i]
		limit := describeLimit(&l.Numbers, &l.Cost, windowsAt)
		limit.Name, limit.Algorithm, limit.Metered = l.Name, l.Numbers.Algorithm.String(), spec.Meter != nil
		if l.Numbers.Algorithm == bucket.Concurrency {
			limit.TTL, limit.Metered = l.Numbers.TTL.Seconds(), false
		}
		r.Limits = append(r.Limits, limit)
	}
	return changes, from != math.MaxInt64 && r.describeConditions(f, owner, domain)
}

// describeConditions adds the policy's conditions to its rule. It reports false if they exclude the domain.
func (r *rule) describeConditions(f *Facts, owner, domain string) bool {
	spec := r.spec
	holds := true
	if spec.When != nil {
		r.AssumeIf, holds = holdsForUnknownCaller(spec.When, domain)
	}
	// An exemption of "*" may name the callers of other domains, and so may a policy whose when names domains.
	forOthers := !holds && slices.Contains(spec.When.Names(), document.DomainAttribute)
	if forOthers && domain != document.Global && len(spec.When.Names()) == 1 && len(spec.When.Lists()) == 0 {
		return false
	}
	isPrivate := owner == document.Global && (spec.Unlimited || (forOthers && domain != document.Global))
	// meets is whether a caller of whom nothing is known meets the conditions that only nodes evaluate.
	meets := !slices.Contains(r.Key, reserved.AgentBot) && !slices.Contains(r.Key, reserved.AgentVerified)
	for i := range spec.Match {
		c := &spec.Match[i]
		switch expr, ok := publicRegexp(c, f.Secrets); {
		case c.Attribute == document.DomainAttribute && c.Kind != pattern.Named && domain == document.Global:
			r.Match[c.Attribute] = c.String() // only the tag is made of this
		case c.Attribute == document.DomainAttribute && c.Kind != pattern.Named:
			if !c.Matches(domain, new(pattern.Address)) {
				return false
			}
		case ok && !isPrivate && (!reserved.Name(c.Attribute) || c.Attribute == reserved.Tier):
			r.Match[c.Attribute] = expr
		default:
			r.DependsOn, meets = append(r.DependsOn, c.Attribute), false
		}
	}
	meets = r.describeTemplates() && meets
	r.Partial = len(r.DependsOn) > 0 || spec.When != nil
	if spec.When != nil {
		r.DependsOn, meets = append(r.DependsOn, spec.When.Names()...), meets && holds
	}
	if spec.Routes != nil {
		r.describeRoutes()
		meets = meets && r.Match[httpattr.NamePath] != ""
	}
	r.Assume = r.Partial && meets && r.mayBeAssumed()
	if !r.Assume {
		r.AssumeIf = nil
	}
	return true
}

// describeRoutes adds the policy's routes in the form that fits requests with and without a method.
func (r *rule) describeRoutes() {
	describeRoutes(&r.Scope, r.entries)
	if r.Exact {
		r.Exact, r.Partial, r.DependsOn = false, false, nil
	}
	if !r.spec.Unlimited {
		r.Scope = withoutMethod(r.Scope)
	}
}

// describeTemplates adds the templates of the policy's key. It reports false if a client cannot follow some of them.
func (r *rule) describeTemplates() (all bool) {
	all = true
	for _, part := range r.spec.Key {
		templates := part.Canon.Templates()
		if templates == nil {
			continue
		}
		expr, ok := templates.Regexp(part.Folded)
		if !ok || !strings.HasSuffix(part.Canon.String(), "template") {
			r.DependsOn, all = append(r.DependsOn, part.Attribute), false
			continue
		}
		if r.Templates == nil {
			r.Templates = map[string]string{}
		}
		r.Templates[part.Attribute] = expr
		if part.Folded {
			r.Steps[part.Attribute] = "lower, template"
		}
	}
	return all
}

func describeResponse(r *document.Response) *applied.Response {
	if r == nil {
		return nil
	}
	out := &applied.Response{Status: uint32(r.Status), Headers: map[string]string{}}
	if r.Body != "" {
		out.ContentType, out.Body = r.ContentType, r.Body
	}
	for _, h := range r.Headers {
		out.Headers[h.Name] = h.Value
	}
	return out
}

func (r *rule) hasTier() bool { return r.Match[reserved.Tier] != "" }

// isForSingleCallers reports whether the policy names values of an attribute that identifies a caller.
func (r *rule) isForSingleCallers(client string) bool {
	return slices.ContainsFunc(r.spec.Match, func(c document.Condition) bool {
		names := c.Kind == pattern.Value || c.Kind == pattern.List
		isRoute := c.Attribute == httpattr.NamePath || c.Attribute == httpattr.NameMethod
		isWithheld := slices.Contains(r.DependsOn, c.Attribute) && !reserved.Name(c.Attribute)
		return names && !isRoute && (c.Attribute == client || isWithheld || slices.Contains(r.Key, c.Attribute))
	})
}

// scheduleHorizon is how far ahead interval looks.
const scheduleHorizon = 400 * 24 * time.Hour

// interval returns the present or else the next time during which a policy's schedules are on. from is 0 if they are on now.
// Either result is [math.MaxInt64] if it lies beyond the horizon.
func (g *guard) interval(now int64) (from, until int64) {
	nextChange := func(at int64) int64 {
		for on := g.on(at); at < now+int64(scheduleHorizon); {
			next := int64(math.MaxInt64)
			for _, s := range g.schedules {
				next = min(next, s.Next(at))
			}
			if at = next; at != math.MaxInt64 && g.on(at) != on {
				return at
			}
		}
		return math.MaxInt64
	}
	if g.on(now) {
		return 0, nextChange(now)
	}
	if from = nextChange(now); from == math.MaxInt64 {
		return from, from
	}
	return from, nextChange(from)
}
