// Package compare counts what the two arms of a rollout say to the same requests.
//
// Each node adds a [Sample] per request to its [Meter]. The [Figures] of several nodes can be
// summed, percentiles included. A Meter is safe for concurrent use; the package reads no clock and
// starts no goroutine.
package compare

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
)

// maxGroups is how many groups of a rollout have counts of their own.
const maxGroups = 100

// Denied says, by [policy.Arm], whether an arm denies a request.
type Denied [2]bool

// A Sample is what the arms said to one request.
type Sample struct {
	Denied Denied
	Failed bool          // only the candidate could not evaluate it
	Took   [2]int64      // by arm: nanoseconds to match it
	Groups []GroupSample // those in which the arms charge different limits
}

// A GroupSample is what the differing limits of one group said to a request.
type GroupSample struct {
	Name   string
	Denied Denied
}

// Note records what a limit said that only one arm has.
func (s *Sample) Note(group string, arm policy.Arm, allowed bool) {
	i := slices.IndexFunc(s.Groups, func(g GroupSample) bool { return g.Name == group })
	if i < 0 {
		i, s.Groups = len(s.Groups), append(s.Groups, GroupSample{Name: group})
	}
	if !allowed {
		s.Denied[arm], s.Groups[i].Denied[arm] = true, true
	}
}

// Counts are requests by the arms that deny them.
type Counts struct {
	Requests   uint64 `json:"requests"`
	BothDenied uint64 `json:"both_denied"`
	NowDenied  uint64 `json:"now_denied"`  // by the candidate only
	NowAllowed uint64 `json:"now_allowed"` // denied by the current arm only
}

// DeniedCurrent returns how many requests the current arm denies.
func (c Counts) DeniedCurrent() uint64 { return c.BothDenied + c.NowAllowed }

// DeniedCandidate returns how many requests the candidate denies.
func (c Counts) DeniedCandidate() uint64 { return c.BothDenied + c.NowDenied }

func (c Counts) plus(o Counts) Counts {
	return Counts{c.Requests + o.Requests, c.BothDenied + o.BothDenied, c.NowDenied + o.NowDenied, c.NowAllowed + o.NowAllowed}
}

// counts returns the counts of one request.
func (d Denied) counts() Counts {
	c := Counts{Requests: 1}
	switch {
	case d[policy.Current] && d[policy.Candidate]:
		c.BothDenied = 1
	case d[policy.Candidate]:
		c.NowDenied = 1
	case d[policy.Current]:
		c.NowAllowed = 1
	}
	return c
}

// Figures are the sum of samples. Nodes send them to each other as JSON. The zero value is empty.
type Figures struct {
	Counts
	Errors uint64            `json:"errors"`
	Took   [2]Histogram      `json:"took"` // by arm
	Groups map[string]Counts `json:"groups"`
}

// Merge adds other figures to f.
func (f *Figures) Merge(o *Figures) {
	f.Counts, f.Errors = f.plus(o.Counts), f.Errors+o.Errors
	for arm := range f.Took {
		f.Took[arm].merge(&o.Took[arm])
	}
	for _, name := range slices.Sorted(maps.Keys(o.Groups)) {
		f.addGroup(name, o.Groups[name])
	}
}

// Add adds one sample to f.
func (f *Figures) Add(s *Sample) {
	f.Counts = f.plus(s.Denied.counts())
	if s.Failed {
		f.Errors++
	}
	for arm, took := range s.Took {
		f.Took[arm][binOf(time.Duration(took))]++
	}
	for _, g := range s.Groups {
		f.addGroup(g.Name, g.Denied.counts())
	}
}

func (f *Figures) addGroup(name string, c Counts) {
	if f.Groups == nil {
		f.Groups = map[string]Counts{}
	}
	if was, ok := f.Groups[name]; ok || len(f.Groups) < maxGroups {
		f.Groups[name] = was.plus(c)
	}
}

// A Meter holds one node's figures of the newest rollout of each domain. The zero Meter is ready.
type Meter struct {
	mu      sync.Mutex
	domains map[string]*metered // guarded by mu
}

type metered struct {
	version bucket.PolicyVersion // of the candidate
	figures Figures
}

// Add counts a sample, unless the domain has had a newer rollout. It allocates only for the first
// sample of a rollout or group.
func (m *Meter) Add(domain string, version bucket.PolicyVersion, s *Sample) {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.domains[domain]
	if d == nil || d.version < version {
		if m.domains == nil {
			m.domains = map[string]*metered{}
		}
		d = &metered{version: version}
		m.domains[domain] = d
	}
	if d.version == version {
		d.figures.Add(s)
	}
}

// Figures returns a copy of the figures of a rollout.
func (m *Meter) Figures(domain string, version bucket.PolicyVersion) *Figures {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := &Figures{}
	if d := m.domains[domain]; d != nil && d.version == version {
		f.Merge(&d.figures)
	}
	return f
}
