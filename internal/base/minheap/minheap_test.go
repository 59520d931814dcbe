package minheap

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestHeapAgainstSlice(t *testing.T) {
	type element struct{ value, index int }
	h := Heap[*element]{
		Less:  func(a, b **element) bool { return (*a).value < (*b).value },
		Moved: func(e *element, index int) { e.index = index },
	}
	var twin []*element
	r := rand.New(rand.NewPCG(1, 2))
	for step := range 2000 {
		switch op := r.IntN(4); {
		case op < 2 || len(twin) == 0:
			e := &element{value: r.IntN(100)}
			twin = append(twin, e)
			h.Push(e)
		case op == 2:
			e := twin[r.IntN(len(twin))]
			e.value = r.IntN(100)
			h.Fix(e.index)
		default:
			want := slices.MinFunc(twin, func(a, b *element) int { return a.value - b.value })
			least, got := h.Min(), h.Pop()
			if got != least || got.value != want.value {
				t.Fatalf("step %d: Min = %d, Pop = %d, want %d", step, least.value, got.value, want.value)
			}
			twin = slices.DeleteFunc(twin, func(e *element) bool { return e == got })
		}
		if h.Len() != len(twin) {
			t.Fatalf("step %d: Len = %d, want %d", step, h.Len(), len(twin))
		}
	}
}
