package usage

import (
	"container/heap"
	"slices"
	"strings"
	"unsafe"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/watch/sketch"
	"github.com/weir-io/weir/internal/watch/tap"
)

// The methods of Counter in this file need Counter.mu held.

const (
	// maxStrangers is how many domains without policies are told apart. Clients choose their names.
	maxStrangers = 64
	// otherDomains stands for the domains beyond maxStrangers. It is not a valid name.
	otherDomains = "(other)"

	groupBytes = 128 // of a group without names and sketches
	slotBytes  = 112 // of a group in the map and in the heap, which do not shrink
	// bytesPerGroup bounds the number of groups, so that each has room for a few keys.
	bytesPerGroup = 1024
	// smallSketch is the size in bytes up to which a sketch is given up and not halved.
	smallSketch = 640
)

// sketchSize is the most that one sketch holds.
var sketchSize = sketch.Size{Keys: 2048, Text: 256 << 10}

// A groupID names the keys of a policy, or the values of an attribute in a domain.
type groupID struct {
	domain, name string
	values       bool
}

// A span is a closed sketch, which never changes, and the end of the time that it covers.
type span struct {
	end   int64
	table *sketch.Table
}

// A group is the sketches of one groupID.
type group struct {
	groupID
	open     *sketch.Table
	end      int64  // of the time that open covers
	closed   []span // the oldest first
	bytes    int
	place    int // in Counter.largest
	stranger bool
}

// A moment is the time of a batch, and the policies in force then.
type moment struct {
	at       int64
	policies *policy.Snapshot
}

func momentOf(v *tap.View) moment { return moment{v.Batch.At, v.Policies} }

// groupOf returns a group whose open sketch is that of the batch's time, or nil if there are too many groups.
// It tries *recent before the map, and sets it.
func (c *Counter) groupOf(m moment, id groupID, recent **group) *group {
	g := *recent
	if g == nil || g.groupID != id {
		if g = c.groups[id]; g == nil {
			if g = c.newGroup(m, id); g == nil {
				return nil
			}
		}
		*recent = g
	}
	if at := m.at; at >= g.end {
		g.close()
		g.end = at - at%finest + finest
		c.measure(g)
		c.trim()
	}
	return g
}

func (c *Counter) newGroup(m moment, id groupID) *group {
	most := c.limit / bytesPerGroup
	stranger := id.domain != document.Global && !m.policies.Has(id.domain)
	if stranger && c.strangers[id.domain] == 0 && len(c.strangers) >= maxStrangers {
		id.domain, stranger = otherDomains, false
		if g := c.groups[id]; g != nil {
			return g
		}
	}
	if len(c.groups) >= most {
		return nil
	}
	id.domain, id.name = strings.Clone(id.domain), strings.Clone(id.name)
	g := &group{groupID: id, open: &sketch.Table{Distincts: id.values}, stranger: stranger}
	c.groups[id] = g
	heap.Push(&c.largest, g)
	if stranger {
		c.strangers[id.domain]++
	}
	if len(c.groups) > c.slots {
		c.slots++
		c.held += slotBytes
	}
	return g
}

func (c *Counter) remove(g *group) {
	delete(c.groups, g.groupID)
	clear(c.recent)
	heap.Remove(&c.largest, g.place)
	c.held -= g.bytes
	if g.stranger {
		if c.strangers[g.domain]--; c.strangers[g.domain] == 0 {
			delete(c.strangers, g.domain)
		}
	}
	if len(c.groups) == 0 {
		c.groups, c.largest, c.slots, c.held = map[groupID]*group{}, nil, 0, 0
	}
}

// close moves the counts of the open sketch to the closed ones.
func (g *group) close() {
	if !g.open.Empty() {
		g.closed = append(g.closed, span{g.end, g.open.Copy()})
		g.open.Reset()
	}
}

// measure accounts for a change of a group's size.
func (c *Counter) measure(g *group) {
	bytes := groupBytes + len(g.domain) + len(g.name) + g.open.Bytes() + cap(g.closed)*int(unsafe.Sizeof(span{}))
	for _, s := range g.closed {
		bytes += s.table.Bytes()
	}
	c.held += bytes - g.bytes
	g.bytes = bytes
	heap.Fix(&c.largest, g.place)
}

// insert counts a key that is new to the open sketch.
func (c *Counter) insert(g *group, hash uint64, n sketch.Counts, mark bool, text []byte) {
	before := g.open.Bytes()
	if !g.open.Fits(len(text)) {
		if more := g.open.Growth(len(text), sketchSize); more > 0 && c.mayGrow(g, more) {
			g.open.Grow(len(text))
		}
	}
	g.open.Insert(hash, n, mark, text)
	if g.open.Bytes() != before {
		c.measure(g)
		c.trim()
	}
}

// reserve prepares the open sketch for distinct values. The caller must trim.
func (c *Counter) reserve(g *group) {
	if g.open.Reserved() {
		return
	}
	registers := sketch.MaxRegisters
	for registers > sketch.MinRegisters && !c.mayGrow(g, registers) {
		registers /= 2
	}
	g.open.Reserve(registers)
	c.measure(g)
}

// mayGrow reports whether an open sketch gets more bytes: free ones, those of a much larger group, or those of the
// group's past. The margins keep two sketches from taking memory from each other in turn.
func (c *Counter) mayGrow(g *group, more int) bool {
	return c.held+more <= c.limit || c.largest[0].bytes > 2*(g.bytes+more) || g.bytes > 4*(g.open.Bytes()+more)
}

// trim shrinks the largest groups until the memory is within its limit.
func (c *Counter) trim() {
	for c.held > c.limit {
		g := c.largest[0]
		if !g.shrink() {
			return // unreachable: a group that cannot shrink has less than bytesPerGroup
		}
		c.measure(g)
	}
}

// shrink halves the largest sketch. If all are small, it keeps only a bound of the counts of the oldest ones.
// It reports false if there is nothing left to give up.
func (g *group) shrink() bool {
	largest := &g.open
	for i := range g.closed {
		if t := &g.closed[i].table; (*t).Bytes() > (*largest).Bytes() {
			largest = t
		}
	}
	switch before := (*largest).Bytes(); {
	case before > smallSketch:
		small := (*largest).Shrunk()
		if small.Bytes() >= before && small.Len() == (*largest).Len() {
			small = sketch.Bounds(small)
		}
		*largest = small
	case len(g.closed) > 1:
		first := span{g.closed[1].end, sketch.Bounds(g.closed[0].table, g.closed[1].table)}
		g.closed = slices.Concat([]span{first}, g.closed[2:])
	case len(g.closed) == 1 && g.closed[0].table.Len() > 0:
		g.closed = []span{{g.closed[0].end, sketch.Bounds(g.closed[0].table)}}
	case g.open.Len() > 0:
		g.open = sketch.Bounds(g.open)
	case len(g.closed) == 1: // both are bounds already
		g.open, g.closed = sketch.Bounds(g.closed[0].table, g.open), nil
	default:
		before := g.open.Bytes() + cap(g.closed)
		g.open, g.closed = sketch.Bounds(g.open), nil
		return g.open.Bytes() < before
	}
	return true
}

// bySize is a heap with the largest group first.
type bySize []*group

func (h bySize) Len() int           { return len(h) }
func (h bySize) Less(i, j int) bool { return h[i].bytes > h[j].bytes }

func (h bySize) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].place, h[j].place = i, j
}

func (h *bySize) Push(x any) {
	g := x.(*group)
	g.place, *h = len(*h), append(*h, g)
}

func (h *bySize) Pop() any {
	last := len(*h) - 1
	g := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return g
}
