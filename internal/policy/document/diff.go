package document

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/policy/schedule"
	"github.com/weir-io/weir/internal/policy/strictyaml"
	"github.com/weir-io/weir/internal/policy/when"
)

// An Action is what a change does to a policy. The numbers are those of the wire
// protocol.
type Action uint8

// The actions.
const (
	Add Action = iota + 1
	Change
	Remove
)

// A PlanEntry is what happens to one policy.
type PlanEntry struct {
	Domain, Policy string
	Action         Action
	Changes        []string // "limits[pace].rate: 100/s -> 200/s"
	FreshKeys      string   // why its keys start fresh; empty when counts stay
}

// none is how a plan writes a field that is absent.
const none = pattern.None

// Diff returns what turns old into new; either may be nil for no policies. Policies are those of
// one name, or of one BucketID if the name changed. Entries come in the order of new, what
// goes last. That of [WholeDocument] comes first.
func Diff(old, new *Document) []PlanEntry {
	var was, is []Policy
	domain := ""
	if old != nil {
		was, domain = old.Policies, old.Domain
	}
	if new != nil {
		is, domain = new.Policies, new.Domain
	}
	before, renamed := map[string]*Policy{}, map[string]*Policy{}
	for i := range was {
		before[was[i].Name] = &was[i]
		renamed[was[i].BucketID()] = &was[i]
	}
	stays := map[string]bool{}
	for i := range is {
		stays[is[i].Name] = true
	}
	plan := diffRespond(domain, old, new)
	kept, gone, heirs := map[*Policy]bool{}, lost(was, stays), heirsOf(was, is)
	named := map[*Policy]bool{} // the policies whose loss of counts the entry of a new one reports
	for i := range is {
		p := &is[i]
		o := before[p.Name]
		if o == nil {
			if r := renamed[p.BucketID()]; r != nil && !stays[r.Name] {
				o = r
			}
		}
		if o == nil {
			var c changes
			c.labels(nil, p.Labels) // they say whose the new policy is
			e := PlanEntry{Domain: domain, Policy: p.Name, Action: Add, Changes: c}
			if like := gone.like(p); like != nil {
				e.FreshKeys, named[like] = fmt.Sprintf("if it is %q renamed, write \"id: %s\" and the counts stay", like.Name, like.ID), true
			}
			plan = append(plan, e)
			continue
		}
		kept[o] = true
		e := change(o, p)
		e.FreshKeys = cmp.Or(e.FreshKeys, heirs.why(o))
		if was, is := clientsText(old), clientsText(new); was != is {
			e.Changes = append(e.Changes, "clients.attribute: "+was+" -> "+is)
		}
		if len(e.Changes) > 0 {
			e.Domain = domain
			plan = append(plan, e)
		}
	}
	for i := range was {
		if o := &was[i]; !kept[o] {
			e := PlanEntry{Domain: domain, Policy: o.Name, Action: Remove}
			if !named[o] {
				e.FreshKeys = heirs.why(o)
			}
			plan = append(plan, e)
		}
	}
	return plan
}

// A lostTrack finds policies that look like renamed ones which do not keep their counts.
type lostTrack map[string]*Policy // those that go, by what they do

// lost returns the policies of a document that has policies by these names no more.
func lost(was []Policy, stays map[string]bool) lostTrack {
	gone := lostTrack{}
	for i := range was {
		if o := &was[i]; !stays[o.Name] && len(o.Limits) > 0 {
			if does := o.does(); gone[does] == nil {
				gone[does] = o
			}
		}
	}
	return gone
}

// like returns the policy that goes and does the same as a new one, or nil.
func (gone lostTrack) like(p *Policy) *Policy {
	if len(gone) == 0 {
		return nil
	}
	return gone[p.does()]
}

// does returns a text that is equal for policies of one match and key with limits of the
// same names and rates.
func (p *Policy) does() string {
	b := strconv.AppendBool(nil, p.Global)
	for i := range p.Key {
		b = strconv.AppendQuote(b, p.Key[i].String())
	}
	b = append(b, 0) // no quoted text has it
	for i := range p.Limits {
		b = strconv.AppendQuote(strconv.AppendQuote(b, p.Limits[i].Name), p.Limits[i].Rate)
	}
	b = append(b, 0)
	for i := range p.Match {
		b = strconv.AppendQuote(strconv.AppendQuote(b, p.Match[i].Attribute), p.Match[i].String())
	}
	b = append(b, routesText(p.Routes)...)
	b = append(append(b, whenText(p.When)...), scheduleText(p.Schedules)...)
	return string(b)
}

// A changes collects what differs.
type changes []string

func (c *changes) add(what, old, new string) {
	if old != new {
		*c = append(*c, what+": "+old+" -> "+new)
	}
}

// change compares two versions of one policy.
func change(o, p *Policy) PlanEntry {
	var c changes
	c.add("name", o.Name, p.Name)
	c.add("id", o.ID, p.ID)
	c.add("routes", routesText(o.Routes), routesText(p.Routes))
	c.match(o.Match, p.Match)
	c.add("when", whenText(o.When), whenText(p.When))
	c.add("schedule", scheduleText(o.Schedules), scheduleText(p.Schedules))
	c.add("key", keyText(o.Key), keyText(p.Key))
	for i := range p.Key {
		if o.Key != nil && !sameTemplates(o.Key, &p.Key[i]) {
			c = append(c, strictyaml.Join("templates", p.Key[i].Attribute)+": changed")
		}
	}
	c.limits(o, p)
	c.add("global", strconv.FormatBool(o.Global), strconv.FormatBool(p.Global))
	c.add("consistency", consistencyText(o), consistencyText(p))
	c.add("adapt", adaptText(o.Adapt), adaptText(p.Adapt))
	c.add("group", o.Group, p.Group)
	c.add("priority", strconv.Itoa(o.Priority), strconv.Itoa(p.Priority))
	c.add("mode", o.Mode.String(), p.Mode.String())
	c.add("fail_mode", failModeNames[o.FailMode], failModeNames[p.FailMode])
	c.add("partition_mode", partitionModeNames[o.PartitionMode], partitionModeNames[p.PartitionMode])
	c.add("cold_start", coldStartNames[o.ColdStart], coldStartNames[p.ColdStart])
	c.add("response", o.Response.String(), p.Response.String())
	c.add("leave_free", o.LeaveFree.String(), p.LeaveFree.String())
	c.add("meter", o.Meter.String(), p.Meter.String())
	c.labels(o.Labels, p.Labels)
	return PlanEntry{Policy: p.Name, Action: Change, Changes: c, FreshKeys: fresh(o, p)}
}

// fresh says why the keys of a policy start fresh, or some of their buckets.
func fresh(o, p *Policy) string {
	if o.Unlimited || p.Unlimited {
		return ""
	}
	var why []string
	if o.BucketID() != p.BucketID() {
		why = append(why, "the id changes")
	}
	if o.Global != p.Global {
		why = append(why, "global changes")
	}
	switch {
	case !slices.EqualFunc(o.Key, p.Key, func(a, b KeyPart) bool { return a.Attribute == b.Attribute }):
		why = append(why, "the key's attributes change")
	case !slices.EqualFunc(o.Key, p.Key, sameSteps):
		why = append(why, "the normalisation of the key's values changes")
	case !slices.EqualFunc(o.Key, p.Key, func(a, b KeyPart) bool { return a.Folded == b.Folded || a.Canon.Templates() != nil }):
		why = append(why, "paths with capitals or a final slash get another key")
	}
	for i := range p.Key {
		if !sameTemplates(o.Key, &p.Key[i]) {
			why = append(why, fmt.Sprintf("other templates may stand for values of %s", p.Key[i].Attribute))
		}
	}
	gone := slices.ContainsFunc(o.Limits, func(l Limit) bool { return limitOfBuckets(p.Limits, l.BucketName()) == nil })
	places := pairLimits(o, p)
	for j, l := range p.Limits {
		switch was, paired := limitOfBuckets(o.Limits, l.BucketName()), slices.Index(places, j); {
		case was != nil && paired >= 0 && was != &o.Limits[paired] && isRenamed(o, p, &o.Limits[paired], &l):
			why = append(why, fmt.Sprintf("limit %q gets the counts of %s", l.Name, was.describe()))
		case was == nil && (gone || paired >= 0):
			why = append(why, fmt.Sprintf("no limit was named %q", l.Name))
		case was != nil && o.Global == p.Global && was.Family() != l.Family():
			why = append(why, fmt.Sprintf("global limit %q changes between a bucket and a window", l.Name))
		}
	}
	return strings.Join(why, "; ")
}

// sameSteps reports whether two parts of keys have the same written and implied steps.
func sameSteps(a, b KeyPart) bool {
	return a.Canon.Written() == b.Canon.Written() && a.Canon.String() == b.Canon.String()
}

// clientsText returns the attribute that names clients' records.
func clientsText(d *Document) string { return cmp.Or(d.ClientAttribute, DefaultClientAttribute) }

// keyText returns a key as documents write it.
func keyText(key []KeyPart) string {
	parts := make([]string, len(key))
	for i := range key {
		parts[i] = key[i].String()
	}
	return list(parts)
}

// sameTemplates reports whether the part of an old key with a part's attribute takes the
// same templates, if both take any.
func sameTemplates(old []KeyPart, p *KeyPart) bool {
	for i := range old {
		if old[i].Attribute == p.Attribute {
			was, is := old[i].Canon.Templates(), p.Canon.Templates()
			return was == nil || is == nil || slices.Equal(was.Texts(), is.Texts())
		}
	}
	return true
}

func scheduleText(all []*schedule.Schedule) string {
	texts := make([]string, len(all))
	for i, s := range all {
		texts[i] = s.String()
	}
	return cmp.Or(strings.Join(texts, "; or "), none)
}

// labels compares what people noted of a policy.
func (c *changes) labels(old, new []Label) {
	value := func(all []Label, name string) string {
		for _, l := range all {
			if l.Name == name {
				return l.Value
			}
		}
		return none
	}
	for _, l := range old {
		c.add(strictyaml.Join("labels", l.Name), l.Value, value(new, l.Name))
	}
	for _, l := range new {
		if value(old, l.Name) == none {
			c.add(strictyaml.Join("labels", l.Name), none, l.Value)
		}
	}
}

func whenText(c *when.Condition) string {
	if c == nil {
		return none
	}
	return c.String()
}

func limitNamed(limits []Limit, name string) *Limit {
	for i := range limits {
		if limits[i].Name == name {
			return &limits[i]
		}
	}
	return nil
}

func list(names []string) string { return "[" + strings.Join(names, ", ") + "]" }

// match compares conditions, which are sorted by attribute.
func (c *changes) match(old, new []Condition) {
	texts := func(all []Condition) map[string]string {
		m := make(map[string]string, len(all))
		for i := range all {
			m[all[i].Attribute] = all[i].String()
		}
		return m
	}
	was, is := texts(old), texts(new)
	for i := range old {
		a := old[i].Attribute
		if s, ok := is[a]; ok {
			c.add(strictyaml.Join("match", a), was[a], s)
		} else {
			c.add(strictyaml.Join("match", a), was[a], none)
		}
	}
	for i := range new {
		if a := new[i].Attribute; was[a] == "" {
			c.add(strictyaml.Join("match", a), none, is[a])
		}
	}
}

// limits compares the limits of a policy.
func (c *changes) limits(o, p *Policy) {
	if o.Unlimited != p.Unlimited {
		c.add("limits", limitNames(o), limitNames(p))
		return
	}
	for i := range p.Limits {
		l := &p.Limits[i]
		at := "limits[" + l.Name + "]"
		was := limitOfBuckets(o.Limits, l.BucketName())
		if was == nil {
			c.add(at, none, l.String())
			continue
		}
		c.add(at+".name", was.Name, l.Name)
		old, new := was.fields(), l.fields()
		for j := range old {
			c.add(at+"."+old[j].name, old[j].text, new[j].text)
		}
	}
	for i := range o.Limits {
		if l := &o.Limits[i]; limitOfBuckets(p.Limits, l.BucketName()) == nil {
			c.add("limits["+l.Name+"]", l.String(), none)
		}
	}
}

func limitNames(p *Policy) string {
	if p.Unlimited {
		return unlimited
	}
	names := make([]string, len(p.Limits))
	for i := range p.Limits {
		names[i] = p.Limits[i].Name
	}
	return list(names)
}

// A limitField is one field of a limit as a document has it.
// String returns a limit in one line, as "token_bucket rate 100/s burst 200".
func (l *Limit) String() string {
	fields := l.fields()
	b := []string{fields[0].text}
	for _, f := range fields[1:] {
		if f.text != none {
			b = append(b, f.name+" "+f.text)
		}
	}
	return strings.Join(b, " ")
}
