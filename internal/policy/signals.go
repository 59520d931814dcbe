package policy

import (
	"cmp"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/adapt/loop"
	"github.com/weir-io/weir/internal/policy/document"
)

// A Signal is a stream of measurements that adaptive policies of one domain follow.
type Signal struct {
	ID       bucket.Signal // as the rules of those policies have it
	Domain   string
	Settings *loop.Settings
}

// Signals returns the signals of all policies, in the order of domain and name. The caller must
// not change them.
func (s *Snapshot) Signals() []Signal { return s.signals }

// FindSignal returns the signal that a report for a domain feeds: the domain's own of that name,
// or else that of domain "*". signals are in the order of domain and name.
func FindSignal(signals []Signal, domain, name string) (Signal, bool) {
	for _, domain := range [...]string{domain, document.Global} {
		if i, ok := slices.BinarySearchFunc(signals, Signal{Domain: domain, Settings: &loop.Settings{Signal: name}}, compareSignals); ok {
			return signals[i], true
		}
	}
	return Signal{}, false
}

func compareSignals(a, b Signal) int {
	return cmp.Or(cmp.Compare(a.Domain, b.Domain), cmp.Compare(a.Settings.Signal, b.Settings.Signal))
}

// linkSignals lists the signals of a domain that is being compiled, and names them in its rules.
func (d *domainPolicies) linkSignals(key sipKey) {
	for i := range d.policies {
		p := &d.policies[i]
		if p.spec.Adapt == nil {
			continue
		}
		hash := key.limitHash(d.name, "", p.spec.Adapt.Signal) // no policy has an empty id
		s := Signal{ID: bucket.Signal(hash.Hi | 1), Domain: d.name, Settings: p.spec.Adapt}
		if at, listed := slices.BinarySearchFunc(d.signals, s, compareSignals); !listed {
			d.signals = slices.Insert(d.signals, at, s)
		}
		for _, l := range p.Limits {
			l.Rule.Signal = s.ID
		}
	}
}
