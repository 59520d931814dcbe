package document

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

const (
	// maxGlobalLog is the highest count of a global sliding log, which is sent whole after each change.
	maxGlobalLog = 256
	// globalBurstTime is the time whose hits the burst of a global bucket should hold.
	globalBurstTime = 500 * time.Millisecond
)

// global reads the field global of a policy whose limits and adapt were read. The field may be absent.
func (r *reader) global(p *Policy, f *strictyaml.Field) {
	p.Global = r.boolean(f)
	if !p.Global {
		return
	}
	if p.Adapt != nil {
		r.Report(f.Key, f.Path, "an adaptive policy cannot be global, since each region has its own factor: remove adapt or global")
	}
	for i := range p.Limits {
		l, n := &p.Limits[i], &p.Limits[i].Numbers
		l.Global = true
		if why := whyNotGlobal(n); why != "" {
			r.Report(f.Key, f.Path, "limit %q: %s", l.Name, why)
		}
		if l.Family() != GlobalBucket || n.Period <= 0 {
			continue
		}
		if least := math.Ceil(float64(n.Count) * float64(globalBurstTime) / float64(n.Period)); float64(n.Burst) < least {
			r.warn(f.Key, f.Path, "limit %q may deny clients that keep to its rate, since the hits of other regions "+
				"arrive in batches: raise its burst from %d to at least %.0f", l.Name, n.Burst, least)
		}
	}
}

// whyNotGlobal says why regions cannot count a limit together, or returns "" if they can.
func whyNotGlobal(n *bucket.Limit) string {
	switch {
	case n.Algorithm == bucket.Concurrency:
		return "concurrency cannot be global, since only one region knows a permit: move it to a policy without global"
	case n.FirstHit:
		return "anchor first_hit cannot be global, since each region would begin its own window: remove the anchor"
	case n.Algorithm == bucket.SlidingLog && n.Count > maxGlobalLog:
		return fmt.Sprintf("a global sliding_log admits at most %d, not %d, since regions send each other the whole log: "+
			"lower the rate, or use sliding_window", maxGlobalLog, n.Count)
	}
	return ""
}

// A Family is a set of limits whose counts convert into each other. A limit that changes its family is a new limit.
type Family uint8

// The families. Their numbers are part of the hashes of global limits.
const (
	Regional     Family = iota // any limit of a policy that is not global
	GlobalBucket               // token and leaky buckets
	GlobalWindow               // windows and logs
)

// Family returns the family of the limit.
func (l *Limit) Family() Family {
	switch a := l.Numbers.Algorithm; {
	case !l.Global:
		return Regional
	case a == bucket.TokenBucket || a == bucket.LeakyBucket:
		return GlobalBucket
	}
	return GlobalWindow
}

// GlobalDigest returns a digest of what the document's global policies do, or 0 if it has none.
func (d *Document) GlobalDigest() uint64 {
	var all []string
	for i := range d.Policies {
		if p := &d.Policies[i]; p.Global {
			all = append(all, fmt.Sprintf("%q", p.meaning()))
		}
	}
	if all == nil {
		return 0
	}
	slices.Sort(all)
	sum := sha256.Sum256(fmt.Append(nil, clientsText(d), all))
	return binary.BigEndian.Uint64(sum[:]) | 1
}

// digestDays stands for a meter's default in a digest. Regions of release v0.6.0 must get the same digest from the same text.
const digestDays = 62

// meaning returns the plan that makes p of an empty policy, normalised. It thus covers every field that plans compare.
func (p *Policy) meaning() []string {
	plain := *p
	plain.Labels, plain.When, plain.Limits = nil, nil, slices.Clone(p.Limits)
	for i := range plain.Limits {
		plain.Limits[i].Cost = plain.Limits[i].Cost.normalised()
		n := &plain.Limits[i].Numbers
		plain.Limits[i].Rate = fmt.Sprintf("%d/%d/%d", n.Count, n.Period, n.Calendar)
	}
	if !p.namesPartitionMode { // regions compare this digest across releases, and it had this default first
		plain.PartitionMode = bucket.PartitionBalanced
	}
	if p.Meter != nil && p.Meter.DefaultDays {
		plain.Meter = new(*p.Meter)
		plain.Meter.Days = digestDays
	}
	lines := append(change(new(Policy), &plain).Changes, strings.Join(strings.Fields(whenText(p.When)), ""))
	for i := range p.Key {
		if t := p.Key[i].Canon.Templates(); t != nil {
			lines = append(lines, fmt.Sprintf("%s %q", p.Key[i].Attribute, t.Texts()))
		}
	}
	slices.Sort(lines)
	return lines
}
