package policy

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/document"
)

// ClientLimits are what one client's limits have otherwise: texts as documents have them, by
// policy, limit and field, as {"gold-reads": {"pace": {"rate": "500/s"}}}.
type ClientLimits map[string]map[string]LimitFields

// LimitFields are fields of a limit by name.
type LimitFields map[string]string

// Bounds of a client's limits.
const (
	maxClientPolicies = 64
	maxFieldBytes     = 64
)

// UnmarshalJSON takes numbers as the texts that they are written as.
func (f *LimitFields) UnmarshalJSON(b []byte) error {
	var all map[string]json.RawMessage
	if json.Unmarshal(b, &all) != nil {
		return errors.New(`a limit is not an object: write its fields in braces, as {"rate": "500/s"}`)
	}
	*f = make(LimitFields, len(all))
	for name, raw := range all {
		var text string
		if len(raw) > 0 && (raw[0] == '-' || raw[0] >= '0' && raw[0] <= '9') {
			text = string(raw)
		} else if err := json.Unmarshal(raw, &text); err != nil {
			return fmt.Errorf("the value of %.64q is neither a string nor a number", name)
		}
		(*f)[name] = text
	}
	return nil
}

// Put sets the fields of one limit. *l may be nil.
func (l *ClientLimits) Put(policy, limit string, fields LimitFields) {
	if *l == nil {
		*l = ClientLimits{}
	}
	if (*l)[policy] == nil {
		(*l)[policy] = map[string]LimitFields{}
	}
	(*l)[policy][limit] = fields
}

// CutUntil returns the fields of an override without until, and the time that until names.
func (f LimitFields) CutUntil() (numbers LimitFields, until time.Time, err error) {
	numbers = maps.Clone(f)
	delete(numbers, "until")
	until, err = filetext.Time(f["until"])
	return numbers, until, err
}

// Check reports limits that can be those of no policy. Whether a domain has them says
// [Snapshot.CheckLimits].
func (l ClientLimits) Check() error {
	if len(l) > maxClientPolicies {
		return fmt.Errorf("%d policies: a client has limits of its own for at most %d", len(l), maxClientPolicies)
	}
	for policy, limits := range l {
		if len(limits) == 0 || len(limits) > 64 {
			return fmt.Errorf("%.64s: write 1 to 64 limits, or remove it", policy)
		}
		for limit, fields := range limits {
			if len(fields) == 0 {
				return fmt.Errorf("%.64s.%.64s: changes nothing: write a field, as \"rate\": \"500/s\", or remove it", policy, limit)
			}
			for field, text := range fields {
				if text == "" || len(text) > maxFieldBytes {
					return fmt.Errorf("%.64s.%.64s.%.64s: has %d bytes: give it 1 to %d", policy, limit, field, len(text), maxFieldBytes)
				}
			}
		}
	}
	return nil
}

// CheckLimits reports limits of a client that change nothing in a domain: they name no policy
// or limit of it, or none that counts the client by itself, or fields that it cannot have.
func (s *Snapshot) CheckLimits(domain string, limits ClientLimits) error {
	d := s.domains[domain]
	for policy, changed := range limits {
		for limit, fields := range changed {
			named := d.namedByRecord(policy, limit)
			if len(named) == 0 {
				return fmt.Errorf("limits.%.64s: domain %s has no policy of that name", policy, domain)
			}
			for _, p := range named {
				if !p.OfOneClient() {
					return fmt.Errorf("limits.%s: %w", policy, d.notOfOneClient())
				}
				if err := checkOverride(p.spec, limit, fields); err != nil {
					return fmt.Errorf("limits.%s.%.64s.%w", policy, limit, err)
				}
			}
		}
	}
	return nil
}

// CheckPeriods reports an override that gives a quota another period than it has with the client's own limits. The usage
// of the quota would be lost when that period ends. The overrides must have passed [Snapshot.CheckLimits].
func (s *Snapshot) CheckPeriods(domain string, overrides, own ClientLimits) error {
	for name, changed := range overrides {
		for limit, fields := range changed {
			for _, p := range s.domains[domain].namedByRecord(name, limit) {
				usual := numbersWith(p.spec, limit, own[p.sharedID][limit], own[p.Name][limit])
				raised := numbersWith(p.spec, limit, own[p.sharedID][limit], own[p.Name][limit], fields)
				if bucket.IsQuota(&usual) && !samePeriod(&usual, &raised) {
					return fmt.Errorf("overrides.%s.%s.rate: another period would lose what the client has used: "+
						"keep the period of the quota", name, limit)
				}
			}
		}
	}
	return nil
}

// numbersWith returns the numbers that a limit of a policy has after some changes.
func numbersWith(p *document.Policy, limit string, changes ...LimitFields) bucket.Limit {
	l := p.Limits[slices.IndexFunc(p.Limits, func(l document.Limit) bool { return l.Name == limit })]
	for _, fields := range changes {
		overrides := document.ReadOverrides(fields)
		if numbers, fits := overrides.Apply(&l); fits {
			l.Numbers = numbers
		}
	}
	return l.Numbers
}

func samePeriod(a, b *bucket.Limit) bool { return a.Calendar == b.Calendar && a.Period == b.Period }

// nameSharedIDs sets the sharedID of the policies.
func (d *domainPolicies) nameSharedIDs() {
	for i := range d.policies {
		p := &d.policies[i]
		if _, isName := d.named[p.spec.ID]; !isName {
			p.sharedID = p.spec.ID
		}
	}
}

// namedByRecord returns the policy that has a name, or else those that share it as their id and have a limit. d may be nil.
func (d *domainPolicies) namedByRecord(name, limit string) (named []*CompiledPolicy) {
	if d == nil || name == "" {
		return nil
	}
	if at, found := d.named[name]; found {
		return []*CompiledPolicy{&d.policies[at]}
	}
	var lacking []*CompiledPolicy
	for i := range d.policies {
		switch p := &d.policies[i]; {
		case p.sharedID != name:
		case slices.ContainsFunc(p.Limits, func(l CompiledLimit) bool { return l.Name == limit }):
			named = append(named, p)
		default:
			lacking = append(lacking, p)
		}
	}
	if named == nil {
		return lacking // their error names the limit
	}
	return named
}

func (d *domainPolicies) notOfOneClient() error {
	return fmt.Errorf("the policy's key lacks %q as it is sent, so its buckets are not of one client: "+
		"add it to the key, or write a policy for this client", d.clientAttribute())
}

// countsClients reports whether each bucket of a policy is of one client.
func (d *domainPolicies) countsClients(p *document.Policy) bool {
	return slices.ContainsFunc(p.Key, func(k document.KeyPart) bool { return k.Attribute == d.clientAttribute() && k.Canon.None() })
}

// boundsKeys reports whether a client with a record has a bounded number of keys under a policy. It has if each further
// attribute of the key comes from its record, or must match one of a list of plain values.
func (d *domainPolicies) boundsKeys(p *document.Policy) bool {
	for _, k := range p.Key {
		listsValues := func(m document.Condition) bool {
			return m.Attribute == k.Attribute && len(m.Plain) > 0 && len(m.Globs)+len(m.Nets) == 0
		}
		if k.Attribute != d.clientAttribute() && !reserved.OfClient(k.Attribute) && !slices.ContainsFunc(p.Match, listsValues) {
			return false
		}
	}
	return true
}

// checkOverride reports fields that a limit of a policy cannot have.
func checkOverride(p *document.Policy, limit string, fields LimitFields) error {
	i := slices.IndexFunc(p.Limits, func(l document.Limit) bool { return l.Name == limit })
	if i < 0 {
		return errors.New("name: the policy has no limit of that name")
	}
	overrides := document.ReadOverrides(fields)
	if _, ok := overrides.Apply(&p.Limits[i]); ok {
		return nil
	}
	_, err := p.Limits[i].Override(fields) // slow, but it says what is wrong
	return err
}
