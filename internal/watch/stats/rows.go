package stats

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
)

// A name names a policy, or without one a domain.
type name struct{ domain, policy string }

// The rows that are always there. The entries of a history name rows by their ids, and have these ids below them:
// the bins of latency, and lostID.
const (
	lostID        = bins + iota // how many checks of one policy, and of one domain, may have gone to _other
	unknownID                   // domains without policies that have no row
	otherDomainID               // domains that gave way
	otherPolicyID               // policies that gave way
	firstFreeID
)

var fixedNames = [...]name{{"_unknown", ""}, {"_other", ""}, {"_other", "_other"}}

// Names that clients choose get a row while there are fewer such rows than their class says.
type class int64

const (
	ownNames    class = 0    // of policies and their domains: only memory bounds them
	strayNames  class = 256  // domains that have neither policies nor inline limits
	inlineNames class = 2048 // an inline limit takes two rows, one for its domain and one for _inline
)

// rowBytes is what a row takes beside the text of its name: itself, and its places in rows and history.sums.
const rowBytes = 360

// A row has the counters of a domain or a policy.
type row struct {
	name
	id     uint32
	chosen bool // by a client
	counts [kinds]atomic.Uint64

	// Guarded by rows.mu.
	retired bool  // it cannot be found any more, but batches under way may still count in it
	used    int64 // the last second with counts
}

func (n name) bytes() int64 { return int64(rowBytes + len(n.domain) + len(n.policy)) }

// other returns the id of the row that takes the counts of n if that gives way.
func (n name) other() uint32 {
	if n.policy == "" {
		return otherDomainID
	}
	return otherPolicyID
}

// An index finds the rows of a snapshot's policies by their ordinals.
type index struct {
	snapshot *policy.Snapshot
	rows     []atomic.Pointer[row] // nil until a policy meets a check
}

// rows are all rows. A row that exists is found without a lock.
type rows struct {
	room    int64    // bytes
	byName  sync.Map // name to *row
	fixed   [len(fixedNames)]*row
	index   atomic.Pointer[index]
	last    atomic.Pointer[row] // a domain's row that was found, to spare most batches the map
	held    atomic.Int64        // bytes; stored under mu
	chosen  atomic.Int64        // rows; stored under mu
	crowded atomic.Bool         // a policy or an inline limit got no row since the last sweep

	mu     sync.Mutex
	byID   []*row // nil at ids without a row
	unused []uint32
}

func newRows(room int64) *rows {
	rs := &rows{room: room, byID: make([]*row, unknownID, firstFreeID)}
	for i, n := range fixedNames {
		rs.fixed[i] = &row{name: n, id: uint32(unknownID + i)}
		rs.byID = append(rs.byID, rs.fixed[i])
		rs.byName.Store(n, rs.fixed[i])
	}
	return rs
}

func (rs *rows) bytes() int64 {
	if x := rs.index.Load(); x != nil {
		return rs.held.Load() + 8*int64(len(x.rows))
	}
	return rs.held.Load()
}

// indexOf returns the index of a snapshot, nil for a batch that began before the policies changed.
func (rs *rows) indexOf(snapshot *policy.Snapshot) *index {
	x := rs.index.Load()
	switch {
	case x != nil && snapshot.SamePolicies(x.snapshot):
		return x
	case len(snapshot.Policies) == 0, x != nil && x.snapshot.Version > snapshot.Version:
		return nil
	}
	next := &index{snapshot, make([]atomic.Pointer[row], len(snapshot.Policies))}
	rs.index.CompareAndSwap(x, next)
	return next
}

// ofDomain returns the row of a valid request's domain.
func (rs *rows) ofDomain(snapshot *policy.Snapshot, r *limiter.Request) *row {
	last := rs.last.Load()
	if last != nil && last.domain == r.Domain {
		return last
	}
	if found := rs.existing(name{domain: r.Domain}); found != nil {
		if last == nil { // each new second empties it
			rs.last.Store(found)
		}
		return found
	}
	c := strayNames
	if snapshot.Has(r.Domain) {
		c = ownNames
	} else if r.Inline != nil {
		c = inlineNames
	}
	return rs.create(name{domain: r.Domain}, c)
}

// ofFailed returns the row of a request that was not decided. Its domain may be any text, or that of another caller.
func (rs *rows) ofFailed(snapshot *policy.Snapshot, domain string, err *limiter.Error) *row {
	if err.Code != limiter.PermissionDenied {
		if found := rs.existing(name{domain: domain}); found != nil {
			return found
		}
		if snapshot.Has(domain) {
			return rs.create(name{domain: domain}, ownNames)
		}
	}
	return rs.fixed[0]
}

// find returns the row of a name, or the row that stands for it if there is no room.
func (rs *rows) find(n name, c class) *row {
	if found := rs.existing(n); found != nil {
		return found
	}
	return rs.create(n, c)
}

func (rs *rows) existing(n name) *row {
	found, _ := rs.byName.Load(n)
	r, _ := found.(*row)
	return r
}

// create is find for a name that had no row a moment ago. It takes no lock if there is no room.
func (rs *rows) create(n name, c class) *row {
	if rs.hasRoom(n, c) {
		rs.mu.Lock()
		defer rs.mu.Unlock()
		if found := rs.existing(n); found != nil {
			return found
		}
		if rs.hasRoom(n, c) {
			return rs.addLocked(name{strings.Clone(n.domain), strings.Clone(n.policy)}, c != ownNames)
		}
	}
	if c == strayNames {
		return rs.fixed[0]
	}
	if !rs.crowded.Load() {
		rs.crowded.Store(true)
	}
	return rs.fixed[n.other()-unknownID]
}

// hasRoom leaves half of the room to the names of policies and their domains.
func (rs *rows) hasRoom(n name, c class) bool {
	chosen := rs.chosen.Load()
	return rs.held.Load()+n.bytes() <= rs.room && (c == ownNames || chosen < int64(c) && chosen*rowBytes < rs.room/2)
}

func (rs *rows) addLocked(n name, chosen bool) *row {
	r := &row{name: n, id: uint32(len(rs.byID)), chosen: chosen}
	if last := len(rs.unused) - 1; last >= 0 {
		r.id, rs.unused = rs.unused[last], rs.unused[:last]
		rs.byID[r.id] = r
	} else {
		rs.byID = append(rs.byID, r)
	}
	rs.byName.Store(n, r)
	rs.held.Add(n.bytes())
	if chosen {
		rs.chosen.Add(1)
	}
	return r
}

// sweep retires the rows that the history has no counts of. If room was short, it also retires those that were idle
// for an hour and are not of a policy in force. It returns the rows that an earlier sweep has retired, and that
// were idle since.
func (rs *rows) sweep(now int64, snapshot *policy.Snapshot) (gone []*row) {
	var inForce map[name]bool
	crowded := rs.crowded.Swap(false)
	if crowded {
		inForce = map[name]bool{}
		for _, p := range snapshot.Policies {
			inForce[name{p.Domain, p.Name}], inForce[name{domain: p.Domain}] = true, true
		}
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, r := range rs.byID[firstFreeID:] {
		if r == nil || r.used == 0 {
			continue
		}
		switch idle := now - r.used; {
		case idle <= hourSeconds:
		case r.retired:
			gone = append(gone, r)
		case idle > weekSeconds || crowded && !inForce[r.name]:
			r.retired = true
			rs.byName.Delete(r.name)
		}
	}
	rs.index.Store(nil)
	rs.last.Store(nil)
	return gone
}

// free gives up rows that sweep has returned, and that the history does not name any more.
func (rs *rows) free(gone []*row) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, r := range gone {
		rs.byID[r.id], rs.unused = nil, append(rs.unused, r.id)
		rs.held.Add(-r.bytes())
		if r.chosen {
			rs.chosen.Add(-1)
		}
	}
}
