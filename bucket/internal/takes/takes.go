// Package takes remembers what recent checks have taken, so that another attempt of the same check takes nothing: see
// docs/adr/0069.
//
// A [Table] has a fixed size, and is neither replicated nor saved. It is a set-associative cache: a take belongs to one
// set, where it replaces the oldest one. The table is safe for concurrent use, and times are arguments.
package takes

import (
	"cmp"
	"math/bits"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

const (
	// MaxBytes bounds a table. It then holds 229,376 takes.
	MaxBytes = 12 << 20
	// setBytes is the size of a set. Its lock and its ids share one cache line.
	setBytes = 384
	ways     = 7
	// maxHolders is how many attempts can share a take. Further ones count by themselves, so a caller that always sends the
	// same id is still limited.
	maxHolders = 16
)

// A Key names the take of one check in one bucket.
type Key struct {
	// id is a hash of the bucket and the check's id. It selects the set, and is never 0.
	id uint64
	// Digest tells apart the checks that have the same id. It is 0 if that is not known.
	Digest uint32
	// Hits is what the check costs the bucket. It is compared only if a digest is missing, because an edit of the policy
	// can change the cost between two attempts.
	Hits uint32
}

// KeyOf returns the key of a check's take in a bucket, without a digest and hits.
func KeyOf(bucket rules.Hash, check uint64) Key {
	const odd = 0x9e3779b97f4a7c15
	mixed := (check ^ bucket.Lo) * odd
	return Key{id: max(((mixed^mixed>>32)+bucket.Hi)*odd, 1)}
}

// A Take is what a bucket has answered to the first attempt of a check that reached it.
type Take struct {
	// At is the time of the answer, in nanoseconds since the Unix epoch.
	At int64
	// The next fields are those of its status.
	Receipt       limit.Receipt
	Wait, Skipped time.Duration
	Allowed       bool
	Degraded      limit.Degraded
	// ByRepeat is set if the client had sent another attempt before this one.
	ByRepeat bool

	// holders counts the attempts that got this answer and were not undone.
	holders uint8
	// hits is the Hits of its key.
	hits uint32
}

type set struct {
	mu    sync.Mutex   // guards the set
	ids   [ways]uint64 // 0 marks a free place
	takes [ways]Take
	// forgotten is the time of the newest take that was replaced.
	forgotten int64
	// next is the place of the next take.
	next int32
	// digests has the Digest of each take's key.
	digests [ways]uint32
}

// find returns the place of a key's take, or -1. In that case, unsure reports whether a take with other hits may be of
// the same check.
func (s *set) find(key Key) (place int, unsure bool) {
	for i := range s.ids {
		switch {
		case s.ids[i] != key.id:
		case s.digests[i] != 0 && key.Digest != 0:
			if s.digests[i] == key.Digest {
				return i, false
			}
		case s.takes[i].hits == key.Hits:
			return i, false
		default:
			unsure = true
		}
	}
	return -1, unsure
}

// A Table holds the latest takes of a store. It gets its memory at its first use.
type Table struct {
	size     int
	allocate sync.Once
	sets     []set
}

// New returns a table of about so many bytes, and at most MaxBytes.
func New(bytes int64) *Table {
	return &Table{size: int(max(min(bytes, MaxBytes)/setBytes, 1))}
}

// lock locks the set of a key, and returns it.
func (t *Table) lock(key Key) *set {
	t.allocate.Do(func() { t.sets = make([]set, t.size) })
	number, _ := bits.Mul64(key.id, uint64(t.size))
	s := &t.sets[number]
	s.mu.Lock()
	return s
}

// Find returns the take of a key. With hold, one more attempt shares it from now on.
func (t *Table) Find(key Key, hold bool) (take Take, found bool) {
	s := t.lock(key)
	defer s.mu.Unlock()
	i, _ := s.find(key)
	if i < 0 || s.takes[i].holders == maxHolders {
		return Take{}, false
	}
	if hold {
		s.takes[i].holders++
		s.digests[i] = cmp.Or(s.digests[i], key.Digest)
	}
	return s.takes[i], true
}

// Add remembers a take, unless its key has one. It returns the time until which the table may have forgotten an earlier
// take of that key.
func (t *Table) Add(key Key, take Take) (forgotten int64) {
	s := t.lock(key)
	defer s.mu.Unlock()
	i, unsure := s.find(key)
	if i >= 0 {
		return take.At
	}
	forgotten = s.forgotten
	if unsure {
		forgotten = take.At
	}
	if s.ids[s.next] != 0 {
		s.forgotten = max(s.forgotten, s.takes[s.next].At)
	}
	take.holders, take.hits = 1, key.Hits
	s.ids[s.next], s.digests[s.next], s.takes[s.next] = key.id, key.Digest, take
	s.next = (s.next + 1) % ways
	return forgotten
}

// Erase removes the take of a key, however many attempts share it.
func (t *Table) Erase(key Key) {
	s := t.lock(key)
	defer s.mu.Unlock()
	if i, _ := s.find(key); i >= 0 {
		s.ids[i] = 0
	}
}

// Release undoes one attempt that got a receipt, and reports whether others still share its take. The last one erases
// the take.
func (t *Table) Release(key Key, receipt limit.Receipt) (shared, found bool) {
	s := t.lock(key)
	defer s.mu.Unlock()
	i, _ := s.find(key)
	if i < 0 || s.takes[i].holders == maxHolders || s.takes[i].Receipt != receipt {
		return false, false
	}
	s.takes[i].holders--
	if s.takes[i].holders == 0 {
		s.ids[i] = 0
	}
	return s.takes[i].holders > 0, true
}
