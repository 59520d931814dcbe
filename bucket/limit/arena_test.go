package limit

import (
	"math"
	"math/big"
	"slices"
	"testing"
	"unsafe"

	"pgregory.net/rapid"

	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestCellSize(t *testing.T) {
	if got := unsafe.Sizeof(Cell{}); got != cellBytes {
		t.Errorf("a cell has %d bytes, want %d", got, cellBytes)
	}
}

// Chunks in use never overlap, and their budget is what they take.
func TestArena(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var a Arena
		b := &Budget{most: 4096 * cellBytes}
		type chunk struct {
			place int64
			class int
		}
		var held []chunk
		for range rapid.IntRange(1, 100).Draw(t, "steps") {
			if len(held) > 0 && rapid.Bool().Draw(t, "free") {
				i := rapid.IntRange(0, len(held)-1).Draw(t, "which")
				for j := range int64(1) << held[i].class {
					if got := a.cells[held[i].place-1+j].Val; got != uint64(held[i].place) {
						t.Fatalf("chunk at %d was written over by the one at %d", held[i].place, got)
					}
				}
				a.release(held[i].place, held[i].class)
				held = slices.Delete(held, i, i+1)
				continue
			}
			class := rapid.IntRange(minClass, 8).Draw(t, "class")
			place := a.alloc(class, b)
			if place == 0 {
				continue
			}
			for j := range int64(1) << class {
				a.cells[place-1+j].Val = uint64(place)
			}
			held = append(held, chunk{place, class})
		}
		if used := b.used.Load(); used != int64(cap(a.cells))*cellBytes || used > b.most {
			t.Fatalf("budget says %d, the arena has %d, at most %d", used, int64(cap(a.cells))*cellBytes, b.most)
		}
	})
}

// Wide numbers agree with numbers of any size.
func TestWide(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		word := rapid.OneOf(rapid.Uint64(), rapid.Uint64Range(0, 3), rapid.Uint64Range(math.MaxUint64-3, math.MaxUint64))
		a, b := wide{word.Draw(t, "a.hi") >> 1, word.Draw(t, "a.lo")}, wide{word.Draw(t, "b.hi") >> 1, word.Draw(t, "b.lo")}
		if got, want := a.add(b).big(), new(big.Int).Add(a.big(), b.big()); got.Cmp(want) != 0 {
			t.Fatalf("%v + %v = %v, want %v", a, b, got, want)
		}
		if got, want := a.cmp(b), a.big().Cmp(b.big()); got != want {
			t.Fatalf("%v against %v = %d, want %d", a, b, got, want)
		}
		if a.cmp(b) >= 0 {
			if got, want := a.sub(b).big(), new(big.Int).Sub(a.big(), b.big()); got.Cmp(want) != 0 {
				t.Fatalf("%v - %v = %v, want %v", a, b, got, want)
			}
		}
		if got := toWide(a.big()); got != a {
			t.Fatalf("%v there and back = %v", a, got)
		}
		d := max(word.Draw(t, "d"), 1)
		q, r := a.div(d)
		wantQ, wantR := new(big.Int).QuoRem(a.big(), new(big.Int).SetUint64(d), new(big.Int))
		if wantQ.IsUint64() && (q != wantQ.Uint64() || r != wantR.Uint64()) || !wantQ.IsUint64() && q != math.MaxUint64 {
			t.Fatalf("%v / %d = %d rest %d, want %v rest %v", a, d, q, r, wantQ, wantR)
		}
	})
}
