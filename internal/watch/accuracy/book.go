package accuracy

import (
	"sync"
	"sync/atomic"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/watch/tap"
)

// cells is the number of classes into which names fall. Each has at most one sampled key, so one compare finds it.
const cells = 64

// A key is a bucket that is sampled, or may be.
type key struct {
	Name      uint64
	Partition int
	Class     class
}

// A class says how much a key can show. Only a key that reaches its limit can show an owner that admits too much.
type class uint8

const (
	denied class = iota
	allowed
	hopeless // its rule is not supported
	idle
)

// rank orders keys by class and then by hash. The lowest are sampled.
func rank(name, salt uint64, c class) uint64 {
	const odd = 0x9e3779b97f4a7c15
	return uint64(c)<<62 | (name^salt)*odd>>2
}

// A sample is the keys that are noted. It does not change.
type sample struct {
	salt  uint64
	keys  int
	names [cells]uint64
	pages [cells]*page
}

func (s *sample) find(name uint64) *page {
	if s.names[name%cells] != name {
		return nil
	}
	return s.pages[name%cells]
}

// A book has what this node has noted since the last round.
type book struct {
	sample atomic.Pointer[sample]
	bars   [cells]atomic.Uint64 // the ranks of nominees; stored with mu held

	mu       sync.Mutex
	nominees [cells]key // guarded by mu: the best key of each cell outside the sample
	judge    string     // guarded by mu: who held the last round
	token    uint64     // guarded by mu: of that round
	asked    int64      // guarded by mu: when
}

// Watch implements [tap.Watcher]. It looks at every check, whatever the budget is.
func (m *Meter) Watch(v *tap.View) {
	if v.Elsewhere {
		return
	}
	sample := m.book.sample.Load()
	if len(v.Batch.Verdicts) < manyVerdicts {
		m.book.look(v, sample, nil)
		return
	}
	var runs runs
	m.book.look(v, sample, &runs)
	for cell := range runs {
		runs[cell].flush(v, sample.pages[cell])
	}
}

// look notes the checks of sampled keys, and nominates other keys. runs may be nil.
func (b *book) look(v *tap.View, sample *sample, runs *runs) {
	batch := v.Batch
	for i := range batch.Verdicts {
		limits := batch.Asked(&batch.Verdicts[i])
		for j := range limits {
			s := &limits[j]
			name := nameOf(s.Hash, s.Limit.Rule.Hash)
			if p := sample.find(name); p != nil {
				if runs == nil || !runs[name%cells].add(v, p, i, s) {
					p.check(v, i, s, 1)
				}
				continue
			}
			c := denied
			if s.Allowed {
				c = allowed
			}
			if rank(name, sample.salt, c) < b.bars[name%cells].Load() && tap.Counts(&batch.Requests[i]) {
				b.nominate(key{name, s.Hash.Partition(), c}, sample.salt, s.Limit.Rule)
			}
		}
	}
}

func (b *book) nominate(k key, salt uint64, r *bucket.Rule) {
	if !supported(r) {
		k.Class = hopeless
	}
	bar, own := &b.bars[k.Name%cells], rank(k.Name, salt, k.Class)
	if own >= bar.Load() {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if own < bar.Load() {
		bar.Store(own)
		b.nominees[k.Name%cells] = k
	}
}
