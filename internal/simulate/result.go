package simulate

import (
	"strings"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// A Result is what a Simulation counted. Requests is the sum of Allowed, Denied,
// Undecided and Refused.
type Result struct {
	Requests      int64 `json:"requests"`
	Allowed       int64 `json:"allowed"`
	Denied        int64 `json:"denied"`
	Undecided     int64 `json:"undecided"`      // no limit refused, but one had no memory for its bucket
	Refused       int64 `json:"refused"`        // a node would refuse them as malformed
	NoPolicy      int64 `json:"no_policy"`      // allowed because nothing enforces
	Exempt        int64 `json:"exempt"`         // allowed because unlimited, and nothing else applied
	UnknownDomain int64 `json:"unknown_domain"` // of those without a policy
	// Guessed is how many requests have a time that was guessed within its second, while a
	// limit lives within a second. DeniedAtOnce would be denied if those of a second had all
	// come at its beginning.
	Guessed      int64   `json:"guessed,omitempty"`
	DeniedAtOnce int64   `json:"denied_at_once,omitempty"`
	Policies     []Tally `json:"policies"` // all, in the order of the documents
}

// A Tally is what one policy did. A request may be allowed by one policy and denied by
// another.
type Tally struct {
	Domain    string `json:"domain"`
	Policy    string `json:"policy"`
	Mode      string `json:"mode"`
	Requests  int64  `json:"requests"` // that it applied to
	Allowed   int64  `json:"allowed"`  // that its limits had room for
	Denied    int64  `json:"denied"`   // that one of its limits refused; as a shadow it would have
	Undecided int64  `json:"undecided"`
	Borrowed  int64  `json:"borrowed,omitempty"` // of those allowed: they exceeded a limit that borrowed from a cap
	// DeniedAtOnce is as that of a Result.
	DeniedAtOnce int64        `json:"denied_at_once,omitempty"`
	Limits       []LimitTally `json:"limits,omitempty"`
	// Lacking are the requests that match but for an attribute of the policy's key: it did
	// not apply to them.
	Lacking []Lack     `json:"lacking,omitempty"`
	Busiest []KeyTally `json:"busiest,omitempty"`
	// MostDenied are those of the keys counted that were denied most often.
	MostDenied []KeyTally `json:"most_denied,omitempty"`
}

// A LimitTally is how often one limit refused. A request may be refused by several.
type LimitTally struct {
	Name   string `json:"name"`
	Denied int64  `json:"denied"`
}

// A Lack is how many requests lacked an attribute.
type Lack struct {
	Attribute string `json:"attribute"`
	Requests  int64  `json:"requests"`
}

// Result returns what was counted so far, with up to top keys a policy.
func (s *Simulation) Result(top int) Result {
	r := s.totals
	if r.Guessed == 0 {
		r.DeniedAtOnce = 0
	}
	r.Policies = make([]Tally, len(s.tallies))
	for i := range s.tallies {
		t, p := &s.tallies[i], s.snapshot.Policies[i]
		out := &r.Policies[i]
		*out = Tally{
			Domain: p.Domain, Policy: p.Name, Mode: p.Mode.String(),
			Requests: t.requests, Allowed: t.requests - t.denied - t.undecided, Denied: t.denied, Undecided: t.undecided,
			Borrowed: t.borrowed, Busiest: t.keys.top(top), MostDenied: t.keys.mostDenied(top),
		}
		if r.Guessed > 0 {
			out.DeniedAtOnce = t.stamped
		}
		for j, denied := range t.limits {
			out.Limits = append(out.Limits, LimitTally{Name: p.Limits[j].Name, Denied: denied})
		}
		for j, n := range t.lacks {
			if n > 0 {
				out.Lacking = append(out.Lacking, Lack{Attribute: p.Spec().Key[j].Attribute, Requests: n})
			}
		}
	}
	return r
}

// maxKeyName bounds the bytes of a key as it is shown.
const maxKeyName = 128

// shownDigest is the number of bytes of a credential's digest that are shown.
const shownDigest = len("#sha256:0123456789ab")

// keyName shows a request's key under a policy, as "client=acme method=GET". Of a credential it shows a part of the digest.
func keyName(p *document.Policy, domain string, attributes []policy.Attribute) string {
	if len(p.Key) == 0 {
		return "(all)"
	}
	var b strings.Builder
	for i := range p.Key {
		if i > 0 {
			b.WriteByte(' ')
		}
		k := &p.Key[i]
		value := k.SpellSource(valueOf(k.Source(), domain, attributes))
		if value != "" && credential.KnownByName(k.Attribute) {
			value = credential.Digest(value)[:shownDigest]
		}
		b.WriteString(k.Attribute + "=" + value)
	}
	if b.Len() <= maxKeyName {
		return b.String()
	}
	return strings.ToValidUTF8(b.String()[:maxKeyName-3], "") + "..."
}

// valueOf returns the value of a request's attribute, "" if it has none.
func valueOf(name, domain string, attributes []policy.Attribute) string {
	if name == document.DomainAttribute {
		return domain
	}
	for i := range attributes {
		if attributes[i].Key == name {
			return attributes[i].Value
		}
	}
	return ""
}
