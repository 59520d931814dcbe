// Package takes remembers what recent checks have taken, so that another attempt of the same check takes nothing: see
// docs/adr/0069.
//
// A [Table] has a fixed size, and is neither replicated nor saved. It is a set-associative cache: a take belongs to one
// set, where it replaces the oldest one. The table is safe for concurrent use, and times are arguments.
package takes

import (
	"math/bits"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

const (
	// MaxBytes bounds a table. It then holds 229,376 takes.
	MaxBytes = 12 << 20
	// setBytes is the size of a set. Its lock and its keys share one cache line.
	setBytes = 384
	ways     = 7
	// maxHolders is how many attempts can share a take. Further ones count by themselves, so a caller that always sends the
	// same id is still limited.
	maxHolders = 16
)

// A Key names the take of one check in one bucket. It is never 0.
type Key uint64

// KeyOf returns the key of a check's take in a bucket.
func KeyOf(bucket rules.Hash, check uint64) Key {
	const odd = 0x9e3779b97f4a7c15
	mixed := (check ^ bucket.Lo) * odd
	return Key(max(((mixed^mixed>>32)+bucket.Hi)*odd, 1))
}

// A Take is what a bucket has answered to the first attempt of a check that reached it.
type Take struct {
	// At is the time of the answer, in nanoseconds since the Unix epoch.
	At int64
	// The other exported fields are those of its status.
	Receipt       limit.Receipt
	Wait, Skipped time.Duration
	Allowed       bool
	Degraded      limit.Degraded

	// holders counts the attempts that got this answer and were not undone.
	holders uint8
}

type set struct {
	mu    sync.Mutex // guards the set
	keys  [ways]Key  // 0 marks a free place
	takes [ways]Take
	// forgotten is the time of the newest take that was replaced.
	forgotten int64
	// next is the place of the next take.
	next int
	_    [24]byte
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

// lock locks the set of a key, and returns it with the key's place in it, or -1.
func (t *Table) lock(key Key) (*set, int) {
	t.allocate.Do(func() { t.sets = make([]set, t.size) })
	number, _ := bits.Mul64(uint64(key), uint64(t.size))
	s := &t.sets[number]
	s.mu.Lock()
	return s, slices.Index(s.keys[:], key)
}

// Find returns the take of a key. With hold, one more attempt shares it from now on.
func (t *Table) Find(key Key, hold bool) (take Take, found bool) {
	s, i := t.lock(key)
	defer s.mu.Unlock()
	if i < 0 || s.takes[i].holders == maxHolders {
		return Take{}, false
	}
	if hold {
		s.takes[i].holders++
	}
	return s.takes[i], true
}

// Add remembers a take, unless its key has one. It returns the time until which the table may have forgotten an earlier
// take of that key.
func (t *Table) Add(key Key, take Take) (forgotten int64) {
	s, i := t.lock(key)
	defer s.mu.Unlock()
	if i >= 0 {
		return take.At
	}
	forgotten = s.forgotten
	if s.keys[s.next] != 0 {
		s.forgotten = max(s.forgotten, s.takes[s.next].At)
	}
	take.holders = 1
	s.keys[s.next], s.takes[s.next] = key, take
	s.next = (s.next + 1) % ways
	return forgotten
}

// Release undoes one attempt, and reports whether others still share its take. The last one erases the take.
func (t *Table) Release(key Key) (shared, found bool) {
	s, i := t.lock(key)
	defer s.mu.Unlock()
	if i < 0 || s.takes[i].holders == maxHolders {
		return false, false
	}
	s.takes[i].holders--
	if s.takes[i].holders == 0 {
		s.keys[i] = 0
	}
	return s.takes[i].holders > 0, true
}
