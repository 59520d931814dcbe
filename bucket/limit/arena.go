package limit

import "math/bits"

// A Cell is one entry of a log or a list of permits: when it counts from or until, and
// what it counts.
type Cell struct {
	At  int64 // nanoseconds since the Unix epoch
	Val uint64
}

// cellBytes is the size of a cell.
const cellBytes = 16

// Chunks have a power of two of cells, from 1<<minClass to 1<<maxClass.
const (
	minClass = 2  // 4 cells
	maxClass = 14 // 16,384 cells hold MaxHeld entries
)

// classFor returns the class of the smallest chunk for n cells.
func classFor(n int) int { return max(bits.Len(uint(max(n, 1)-1)), minClass) }

// An Arena holds the entries of many states in one slice without pointers, in chunks.
// Chunks are found by the place of their first cell plus one, so that 0 is none. Freed
// chunks wait in a list per size, linked through Val of their first cell. The zero Arena is
// empty. It is not safe for concurrent use.
type Arena struct {
	cells []Cell
	free  [maxClass + 1]int64
	live  int // chunks in use
}

// A Heap is an arena with the budget that bounds it.
type Heap struct {
	Arena  Arena
	Budget *Budget
}

// alloc returns a chunk of a class, or 0 when budget has no bytes for a larger arena.
func (a *Arena) alloc(class int, budget *Budget) int64 {
	if place := a.free[class]; place != 0 {
		a.free[class] = int64(a.cells[place-1].Val)
		a.live++
		return place
	}
	need := 1 << class
	if len(a.cells)+need > cap(a.cells) && !a.grow(need, budget) {
		return 0
	}
	place := int64(len(a.cells)) + 1
	a.cells = a.cells[:len(a.cells)+need]
	a.live++
	return place
}

// grow makes room for need more cells: as many as the budget can spare, or if memory is
// short just what is needed.
func (a *Arena) grow(need int, budget *Budget) bool {
	size := max(cap(a.cells)+budget.Spare(cap(a.cells), 0, cellBytes), len(a.cells)+need)
	if !budget.Reserve(int64(size-cap(a.cells)) * cellBytes) {
		size = len(a.cells) + need
		if !budget.Reserve(int64(size-cap(a.cells)) * cellBytes) {
			return false
		}
	}
	grown := make([]Cell, len(a.cells), size)
	copy(grown, a.cells)
	a.cells = grown
	return true
}

// release puts a chunk into its list.
func (a *Arena) release(place int64, class int) {
	a.cells[place-1] = Cell{Val: uint64(a.free[class])}
	a.free[class] = place
	a.live--
}

// Trim gives the memory of an arena without chunks back.
func (a *Arena) Trim(budget *Budget) {
	if a.live == 0 && cap(a.cells) > 0 {
		budget.Release(int64(cap(a.cells)) * cellBytes)
		*a = Arena{}
	}
}

// Bytes returns what the arena takes of its budget.
func (a *Arena) Bytes() int64 { return int64(cap(a.cells)) * cellBytes }
