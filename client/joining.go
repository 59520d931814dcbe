package client

// This file decides which requests may share a late report, so that the backlog grows with keys and not with requests.

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// The shares of the backlog's bounds up to which a request gets a new report, by the limits that it may meet. So a flood
// under short limits displaces no quota, and one under quotas no bill.
const (
	roomWithoutLimit = 0.5
	roomOfShortLimit = 1
	roomOfQuota      = 1.5
	roomOfMetered    = 2
)

const (
	// quotaWindow is the seconds from which on a limit counts as a quota.
	quotaWindow = 24 * 60 * 60
	// joinPeriod divides the days of all time zones. No report has requests of two such periods.
	joinPeriod = 15 * time.Minute
)

// A joinID is a hash of what the requests of a report have in common.
type joinID [16]byte

// A joining says how a request is reported.
type joining struct {
	id joinID
	// attributes are those that a new report sends.
	attributes []Attribute
	// room is the share of the backlog's bounds up to which it gets a new report.
	room float64
	// lasts is the seconds for which its hits matter.
	lasts        float64
	mayBeMetered bool
}

// add accounts for a limit that the request may meet.
func (j *joining) add(l *knownLimit) {
	switch {
	case l.GetMetered():
		j.room, j.lasts, j.mayBeMetered = roomOfMetered, math.Inf(1), true
	case l.GetWindow() >= quotaWindow || l.GetPrepaid():
		j.room, j.lasts = max(j.room, roomOfQuota), math.Inf(1)
	default:
		j.room, j.lasts = max(j.room, roomOfShortLimit), max(j.lasts, l.GetWindow(), 1)
	}
}

// joiningOf returns how a request that was admitted at a time with some charges is reported. mu is held.
func (m *memory) joiningOf(r *Request, charges []charge, crowded bool, at float64) joining {
	d, j := m.domain(r.Domain), joining{attributes: r.Attributes, room: roomWithoutLimit}
	for _, ch := range charges {
		j.add(ch.limit)
	}
	id := binary.AppendVarint(nil, m.start.Add(duration(at)).Truncate(joinPeriod).Unix())
	switch {
	case r.Limit != nil:
		id = appendKey(id, r, false)
	case d.rules == nil || (d.tag == 0 && !crowded): // it may meet policies that the client does not know
		id, j.lasts, j.mayBeMetered = appendKey(id, r, false), math.Inf(1), true
	default:
		id = j.appendPolicies(appendPart(id, r.Domain), d, r, crowded)
	}
	if j.lasts == 0 { // it counts only in statistics
		j.lasts = joinPeriod.Seconds()
	}
	sum := sha256.Sum256(id)
	j.id = joinID(sum[:])
	return j
}

// appendPolicies appends all that decides where a node counts a request. If the backlog is crowded and the request may meet a
// quota or a metered limit, only their groups count, and j loses the attributes that those do not read.
func (j *joining) appendPolicies(id []byte, d *domain, r *Request, crowded bool) []byte {
	policies, lasting := d.candidates(r), map[string]bool{}
	for _, p := range policies {
		var own joining
		for i := range p.limits {
			own.add(&p.limits[i])
			j.add(&p.limits[i])
		}
		lasting[p.GetGroup()] = lasting[p.GetGroup()] || own.room >= roomOfQuota
	}
	narrows := crowded && j.room >= roomOfQuota
	compared, read := slices.Clone(d.rules.GetReportBy()), []string(nil)
	for _, p := range policies {
		if narrows && !lasting[p.GetGroup()] {
			continue
		}
		id = binary.AppendUvarint(appendPart(id, p.keyID(r)), uint64(p.rankFor(r)))
		compared, read = append(compared, p.GetDependsOn()...), p.appendReads(read)
		for _, l := range p.limits {
			compared = append(compared, slices.Sorted(maps.Keys(l.GetWeights()))...)
		}
	}
	for _, name := range compared {
		id = appendPart(id, r.value(name))
	}
	if narrows {
		j.attributes = slices.DeleteFunc(slices.Clone(r.Attributes), func(a Attribute) bool {
			return !slices.Contains(compared, a.Key) && !slices.Contains(read, a.Key) && !strings.HasPrefix(a.Key, "weir.")
		})
	}
	return id
}

// candidates returns the policies that a node may choose for a request: those that it fits, in each group up to the first that
// applies for certain.
func (d *domain) candidates(r *Request) []*knownPolicy {
	decided := map[string]bool{}
	return slices.DeleteFunc(d.fitting(r), func(p *knownPolicy) bool {
		if p.GetAccess() != "" {
			return false
		}
		outranked := decided[p.GetGroup()]
		decided[p.GetGroup()] = outranked || (!p.isPartial() && p.tier == nil && !p.GetShadow() && p.GetFrom() == 0 && p.GetUntil() == 0)
		return outranked
	})
}

// appendReads appends the attributes by which a request fits the policy.
func (p *knownPolicy) appendReads(names []string) []string {
	names = slices.AppendSeq(append(names, p.GetKey()...), maps.Keys(p.match))
	for _, name := range p.GetKey() {
		names = append(names, p.sources[name])
	}
	if len(p.paths) > 0 || p.match[httpattr.NamePath] != nil { // without its method, a request would fit further routes
		names = append(names, httpattr.NameMethod, httpattr.NamePath)
	}
	return names
}
