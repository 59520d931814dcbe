package simulate

import (
	"cmp"
	"maps"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/minheap"
)

// maxKeys is how many keys of a policy are counted at a time.
const maxKeys = 4096

// A KeyTally counts the requests of one key. If a policy has more keys than are counted
// at a time, Requests is too high by at most Over, and Denied lacks the denials from
// before the key was counted.
type KeyTally struct {
	Key      string `json:"key"`
	Requests int64  `json:"requests"`
	Denied   int64  `json:"denied"`
	Over     int64  `json:"over,omitempty"`
}

// busiest counts the most frequent keys of a stream in bounded memory: a new key takes
// the counter of the rarest one and its count, so that no frequent key is missed
// (Metwally, Agrawal, El Abbadi: space-saving, 2005). The zero value is ready.
type busiest struct {
	by   map[bucket.Hash]*keyCount
	heap minheap.Heap[*keyCount] // the rarest key first
}

type keyCount struct {
	hash  bucket.Hash
	place int // in the heap
	KeyTally
}

// count counts a key once; name is asked for new keys only.
func (b *busiest) count(key bucket.Hash, denied bool, name func() string) {
	k := b.by[key]
	switch {
	case k != nil:
	case b.heap.Len() < maxKeys:
		if b.by == nil {
			b.by = map[bucket.Hash]*keyCount{}
			b.heap.Less = func(x, y **keyCount) bool { return (*x).Requests < (*y).Requests }
			b.heap.Moved = func(k *keyCount, place int) { k.place = place }
		}
		k = &keyCount{hash: key, KeyTally: KeyTally{Key: name()}}
		b.by[key] = k
		b.heap.Push(k)
	default:
		k = b.heap.Min()
		delete(b.by, k.hash)
		k.hash, k.KeyTally = key, KeyTally{Key: name(), Requests: k.Requests, Over: k.Requests}
		b.by[key] = k
	}
	k.Requests++
	if denied {
		k.Denied++
	}
	b.heap.Fix(k.place)
}

// top returns the n busiest keys, the busiest first.
func (b *busiest) top(n int) []KeyTally {
	return b.first(n, func(k *keyCount) int64 { return k.Requests })
}

// mostDenied returns the n keys that were denied most often, the worst first. A key that
// is denied often comes often, so it is among those counted.
func (b *busiest) mostDenied(n int) []KeyTally {
	return b.first(n, func(k *keyCount) int64 { return k.Denied })
}

// first returns the n keys of which there is most, nil if there is none of any.
func (b *busiest) first(n int, of func(*keyCount) int64) (keys []KeyTally) {
	sorted := slices.Collect(maps.Values(b.by))
	slices.SortFunc(sorted, func(x, y *keyCount) int {
		return cmp.Or(cmp.Compare(of(y), of(x)), cmp.Compare(x.Key, y.Key), cmp.Compare(x.place, y.place))
	})
	for _, k := range sorted[:min(n, len(sorted))] {
		if of(k) > 0 {
			keys = append(keys, k.KeyTally)
		}
	}
	return keys
}
