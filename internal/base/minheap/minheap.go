// Package minheap is container/heap for elements of one type.
//
// A [Heap] belongs to one goroutine at a time. The package reads no clock. It does not keep equal
// elements in the order of their arrival.
package minheap

import "container/heap"

// A Heap keeps its least element first. It is ready for use once Less is set.
type Heap[T any] struct {
	// Less reports whether a comes before b.
	Less func(a, b *T) bool
	// Moved is told every new index of an element, which [Heap.Fix] needs. It may be nil.
	Moved func(x T, index int)

	all []T
}

// Len returns the number of elements.
func (h *Heap[T]) Len() int { return len(h.all) }

// Min returns the least element. The heap must not be empty.
func (h *Heap[T]) Min() T { return h.all[0] }

// Push adds an element.
func (h *Heap[T]) Push(x T) {
	if h.Moved != nil {
		h.Moved(x, len(h.all))
	}
	h.all = append(h.all, x)
	heap.Push(adapter[T]{h}, nil)
}

// Pop removes and returns the least element. The heap must not be empty.
func (h *Heap[T]) Pop() T {
	least, last := h.all[0], len(h.all)-1
	heap.Pop(adapter[T]{h})
	clear(h.all[last:])
	h.all = h.all[:last]
	return least
}

// Fix restores the order after the element at an index has changed.
func (h *Heap[T]) Fix(index int) { heap.Fix(adapter[T]{h}, index) }

// An adapter implements heap.Interface. Its Push and Pop do nothing: the Heap grows and shrinks the
// slice itself, because passing an element as an interface value would allocate.
type adapter[T any] struct{ h *Heap[T] }

func (a adapter[T]) Len() int           { return len(a.h.all) }
func (a adapter[T]) Less(i, j int) bool { return a.h.Less(&a.h.all[i], &a.h.all[j]) }
func (adapter[T]) Push(any)             {}
func (adapter[T]) Pop() any             { return nil }

func (a adapter[T]) Swap(i, j int) {
	all := a.h.all
	all[i], all[j] = all[j], all[i]
	if a.h.Moved != nil {
		a.h.Moved(all[i], i)
		a.h.Moved(all[j], j)
	}
}
