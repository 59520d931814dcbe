package attacklog

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"sort"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
)

// An Alarm is an incident of severity warning or critical, with the labels of the lines that it names.
type Alarm struct {
	Log      string
	Incident detect.Incident
	Named    map[Label]int
	// Right is set if at least 80 % of the named lines belong to one attack, and are at least half of its lines.
	Right     bool
	Duplicate bool // it is right, and so was an earlier alarm for the same attack
}

// An Outcome says whether an attack was found.
type Outcome struct {
	Log    string
	Attack Attack
	// Found is set if a harmful attack has a right alarm, or another attack a right incident of any severity.
	Found bool
	// Kind is that of the first incident that found it, and Delay the time from the attack's first line until then.
	Kind  detect.Kind
	Delay time.Duration
	// Listed is the time from the attack's first line to the first incident of any severity that is mostly about it.
	Listed time.Duration
}

// A Report is the judgement of one or more logs.
type Report struct {
	Alarms   []Alarm
	Outcomes []Outcome
}

// Add adds the judgement of another log.
func (r *Report) Add(other Report) {
	r.Alarms = append(r.Alarms, other.Alarms...)
	r.Outcomes = append(r.Outcomes, other.Outcomes...)
}

// Judge scores the last version of each incident of the log. A remark is never a wrong alarm.
func (l *Log) Judge(incidents []detect.Incident) Report {
	var r Report
	for _, a := range l.Attacks {
		r.Outcomes = append(r.Outcomes, Outcome{Log: l.Name, Attack: a, Listed: math.MaxInt64})
	}
	byDetection := func(a, b detect.Incident) int { return cmp.Or(a.Detected.Compare(b.Detected), cmp.Compare(a.ID, b.ID)) }
	for _, in := range slices.SortedFunc(slices.Values(incidents), byDetection) {
		named, total := l.named(&in)
		alarm, remark := Alarm{Log: l.Name, Incident: in, Named: named}, in.Severity == detect.Info
		for i := range r.Outcomes {
			o := &r.Outcomes[i]
			n, delay := named[o.Attack.Label], max(0, in.Detected.Sub(o.Attack.Since))
			if n == 0 || 5*n < 4*total {
				continue
			}
			o.Listed = min(o.Listed, delay)
			if 2*n < o.Attack.Lines || remark && o.Attack.Harmful() {
				continue
			}
			alarm.Right, alarm.Duplicate = true, o.Found
			if !o.Found {
				o.Found, o.Kind, o.Delay = true, in.Kind, delay
			}
		}
		if !remark {
			r.Alarms = append(r.Alarms, alarm)
		}
	}
	return r
}

// named counts the lines from Since to Until, both included, that have one of the subjects and the target.
func (l *Log) named(in *detect.Incident) (byLabel map[Label]int, total int) {
	byLabel = map[Label]int{}
	subjects := newSubjectSet(in.Subjects)
	first := sort.Search(len(l.Lines), func(i int) bool { return !l.Lines[i].Time().Before(in.Since) })
	for i := first; i < len(l.Lines) && !l.Lines[i].Time().After(in.Until); i++ {
		if line := &l.Lines[i]; detect.Targets(in.Target, line.Path) && subjects.has(line) {
			byLabel[line.Label]++
			total++
		}
	}
	return byLabel, total
}

// A subjectSet holds the subjects of an incident.
type subjectSet struct {
	values   map[detect.Subject]bool
	networks map[netip.Prefix]bool
	lengths  []int // of the networks' prefixes
}

func newSubjectSet(subjects []detect.Subject) *subjectSet {
	set := &subjectSet{values: map[detect.Subject]bool{}, networks: map[netip.Prefix]bool{}}
	for _, s := range subjects {
		if s.Attribute != detect.ClientIP {
			set.values[s] = true
			continue
		}
		network, err := netip.ParsePrefix(s.Value)
		if err != nil {
			addr, err := netip.ParseAddr(s.Value)
			if err != nil {
				continue // names no line
			}
			network = netip.PrefixFrom(addr, addr.BitLen())
		}
		set.networks[network.Masked()] = true
		if !slices.Contains(set.lengths, network.Bits()) {
			set.lengths = append(set.lengths, network.Bits())
		}
	}
	return set
}

func (s *subjectSet) has(l *Line) bool {
	for _, bits := range s.lengths {
		if network, err := l.Addr.Prefix(bits); err == nil && s.networks[network] {
			return true
		}
	}
	return s.values[detect.Subject{Attribute: detect.User, Value: l.User}] ||
		s.values[detect.Subject{Attribute: detect.UserAgent, Value: l.Agent}] ||
		s.values[detect.Subject{Attribute: detect.Path, Value: l.Path}]
}
