package records

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/zeebo/xxh3"
)

// shards is how many maps share the records of a kind: an edit copies one of them, and the
// list of all.
const shards = 1024

// fewRecords is how many records are kept in a single map. Most lists are that short, and the
// 8 KiB of a list of shards would be most of their memory.
const fewRecords = 128

// A name tells a record: a domain, and an id or a list's name.
type name struct{ domain, name string }

func (n name) compare(o name) int {
	return cmp.Or(cmp.Compare(n.domain, o.domain), cmp.Compare(n.name, o.name))
}

// shard returns which of so many maps holds the record.
func (n name) shard(of int) uint64 {
	if of == 1 {
		return 0
	}
	return (xxh3.HashString(n.name) + 31*xxh3.HashString(n.domain)) % shards
}

// A sharded map is immutable but to the editor that made it. The zero map is empty.
type sharded[V any] struct {
	maps []map[name]V // none, one or shards of them
	size int
}

// get returns the record of a name, or the zero value.
func (s *sharded[V]) get(n name) (v V) {
	if s.maps == nil {
		return v
	}
	return s.maps[n.shard(len(s.maps))][n]
}

// all returns the records in no order.
func (s *sharded[V]) all() iter.Seq2[name, V] {
	return func(yield func(name, V) bool) {
		for _, m := range s.maps {
			for n, v := range m {
				if !yield(n, v) {
					return
				}
			}
		}
	}
}

// namesIn returns the names of a domain, or of all for "", in order. If it were a method, Go would compile its sort
// again in every package that can reach a [Table].
func namesIn[V any](s *sharded[V], domain string) []name {
	var names []name
	for n := range s.all() {
		if domain == "" || n.domain == domain {
			names = append(names, n)
		}
	}
	slices.SortFunc(names, name.compare)
	return names
}

// An edit changes a sharded map, of which it copies what it changes once.
type edit[V any] struct {
	sharded[V]
	own []bool // maps that are not shared; nil until the first change
}

func (e *edit[V]) shard(n name) map[name]V {
	if e.own == nil {
		next := make([]map[name]V, max(len(e.maps), 1))
		copy(next, e.maps)
		e.maps, e.own = next, make([]bool, len(next))
	}
	i := n.shard(len(e.maps))
	if !e.own[i] {
		e.own[i] = true
		if e.maps[i] = maps.Clone(e.maps[i]); e.maps[i] == nil {
			e.maps[i] = map[name]V{}
		}
	}
	return e.maps[i]
}

func (e *edit[V]) put(n name, v V) {
	m := e.shard(n)
	if _, ok := m[n]; !ok {
		e.size++
	}
	m[n] = v
	if len(e.maps) == 1 && e.size > fewRecords {
		e.maps, e.own = make([]map[name]V, shards), make([]bool, shards)
		for n, v := range m {
			e.shard(n)[n] = v
		}
	}
}

// remove reports whether there was a record.
func (e *edit[V]) remove(n name) bool {
	if e.maps == nil {
		return false
	}
	if _, ok := e.maps[n.shard(len(e.maps))][n]; !ok {
		return false
	}
	delete(e.shard(n), n)
	e.size--
	return true
}

// done returns what was made. The edit must not be used after that.
func (e *edit[V]) done() sharded[V] { return e.sharded }
