// Package hints remembers which nodes own the keys of a client's checks.
//
// The client knows no policy, so it cannot compute a key. A node's hint names the attributes from which the key came. A
// [Table] keeps a few such sets of names, and finds a request by the hash of its domain and its values for each set.
// It stores no value of an attribute. A wrong or lost entry costs one forwarded check.
//
// A Table is safe for concurrent use, and takes no lock. It starts no goroutine, and its time comes from the runtime.
package hints

import (
	"hash/maphash"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/bounds"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// The table has rows × ways entries of 8 bytes, which is 1 MiB. A key can be in any entry of its row.
	rows = 1 << 15
	ways = 4
	// maxShapes bounds the sets of names, and so the hashes that one request takes.
	maxShapes = 8
	// holdSeconds is for how long a dropped key takes no hint, at least. Otherwise each allow during a flood would send
	// all waiting checks of the key to its owner.
	holdSeconds = 1
)

// A shape is the sorted names of the attributes from which some keys come.
type shape []string

// An entry has 31 bits of its key's hash, the bit held, and a number. The number is the node, or with held the last
// second of the hold. The zero entry is free.
type entry uint64

const (
	held    entry = 1 << 32
	tagBits       = ^entry(1<<33 - 1)
)

func tagOf(hash uint64) entry { return entry(hash)&tagBits | 1<<63 }

// A Table holds hints in a fixed amount of memory. A new key evicts a random one if its row is full.
type Table struct {
	seed  maphash.Seed
	began time.Time
	// shapes has those with more names first, because they tell more requests apart. It is replaced whole.
	shapes  atomic.Pointer[[]shape]
	entries *[rows][ways]atomic.Uint64
}

// New returns an empty Table.
func New() *Table {
	t := &Table{seed: maphash.MakeSeed(), began: time.Now(), entries: new([rows][ways]atomic.Uint64)}
	t.shapes.Store(new([]shape))
	return t
}

// Owner returns the node to ask for a request, or 0 if there is no hint.
func (t *Table) Owner(r *weirv1.CheckRequest) uint32 {
	if _, e := t.find(r); e&held == 0 {
		return uint32(e)
	}
	return 0
}

// Learn stores the hint that a node has given for a request.
func (t *Table) Learn(r *weirv1.CheckRequest, hint *weirv1.OwnerHint) {
	var room [bounds.MaxAttributes]string
	names := room[:0]
	for i, a := range r.GetAttributes() {
		if hint.GetAttributes()>>i&1 != 0 {
			names = append(names, a.GetKey())
		}
	}
	slices.Sort(names)
	t.addShape(names)
	hash, _ := t.hash(r, names) // the names are the request's own
	slot, old := t.get(hash)
	if old&held != 0 {
		return
	}
	if slot == nil {
		slot = t.vacancy(hash)
	}
	slot.Store(uint64(tagOf(hash) | entry(hint.GetNode())))
	// An entry of another shape may have sent the request to the wrong node, and would do so again.
	if first, e := t.find(r); first != nil && first != slot && e&held == 0 {
		first.CompareAndSwap(uint64(e), 0)
	}
}

// Drop removes the hint for a request. Its key takes no new one until it has not been dropped for one to two seconds.
func (t *Table) Drop(r *weirv1.CheckRequest) {
	if slot, e := t.find(r); slot != nil {
		slot.CompareAndSwap(uint64(e), uint64(e&tagBits|held|entry(t.second()+holdSeconds)))
	}
}

func (t *Table) second() uint32 { return uint32(time.Since(t.began) / time.Second) }

// find returns the first entry that a request has, and its slot. It returns zeros if there is none.
func (t *Table) find(r *weirv1.CheckRequest) (*atomic.Uint64, entry) {
	for _, names := range *t.shapes.Load() {
		hash, complete := t.hash(r, names)
		if !complete {
			continue
		}
		if slot, e := t.get(hash); slot != nil {
			return slot, e
		}
	}
	return nil, 0
}

// get is find for one hash. It frees an entry whose hold has ended.
func (t *Table) get(hash uint64) (*atomic.Uint64, entry) {
	row := &t.entries[hash%rows]
	for i := range row {
		e := entry(row[i].Load())
		if e&tagBits != tagOf(hash) {
			continue
		}
		if e&held == 0 || t.second() <= uint32(e) {
			return &row[i], e
		}
		row[i].CompareAndSwap(uint64(e), 0)
	}
	return nil, 0
}

// vacancy returns the slot for a new key.
func (t *Table) vacancy(hash uint64) *atomic.Uint64 {
	row := &t.entries[hash%rows]
	for i := range row {
		if row[i].Load() == 0 {
			return &row[i]
		}
	}
	return &row[rand.N(ways)]
}

// hash returns the hash of a request's key of some shape. complete is false if the request lacks one of its attributes.
func (t *Table) hash(r *weirv1.CheckRequest, names shape) (hash uint64, complete bool) {
	hash = maphash.String(t.seed, r.GetDomain())
	if l := r.GetLimit(); l != nil {
		hash = t.mix(hash, l.GetName()) ^ maphash.Bytes(t.seed, l.GetKey())
	}
	for _, name := range names {
		i := slices.IndexFunc(r.GetAttributes(), func(a *weirv1.Attribute) bool { return a.GetKey() == name })
		if i < 0 {
			return 0, false
		}
		hash = t.mix(t.mix(hash, name), r.GetAttributes()[i].GetValue())
	}
	return hash, true
}

func (t *Table) mix(hash uint64, s string) uint64 {
	return maphash.Comparable(t.seed, [2]uint64{hash, maphash.String(t.seed, s)})
}

// addShape adds a shape unless it is known. It evicts a random one if there are too many.
func (t *Table) addShape(names shape) {
	old := t.shapes.Load()
	if slices.ContainsFunc(*old, func(s shape) bool { return slices.Equal(s, names) }) {
		return
	}
	shapes := slices.Clone(*old)
	if len(shapes) == maxShapes {
		evicted := rand.N(maxShapes)
		shapes = slices.Delete(shapes, evicted, evicted+1)
	}
	shapes = append(shapes, append(shape{}, names...))
	slices.SortStableFunc(shapes, func(a, b shape) int { return len(b) - len(a) })
	t.shapes.CompareAndSwap(old, &shapes) // if another call was faster, the next hint adds the shape
}
