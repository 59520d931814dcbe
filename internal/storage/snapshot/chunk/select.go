package chunk

import (
	"errors"
	"slices"
)

// ErrIncomplete is returned by Newest if chunks are missing.
var ErrIncomplete = errors.New("chunks are missing")

// Newest returns, in their order, the chunks that together have the newest state of every
// bucket: those of the newest copy that is whole, and all later ones. It returns
// ErrIncomplete if there is no such copy or one of those chunks is missing: buckets would
// then be missing without a sign. The chunks need not be sorted.
func Newest(chunks []*Chunk) ([]*Chunk, error) {
	chunks = slices.Clone(chunks)
	slices.SortFunc(chunks, func(a, b *Chunk) int { return a.ID.Compare(b.ID) })
	from := -1 // first chunk of the newest whole copy
	intact := false
	for first, end := 0, 0; first < len(chunks); first = end {
		whole, gap := false, false
		for end = first; end < len(chunks) && chunks[end].ID.SameCopy(chunks[first].ID); end++ {
			gap = gap || chunks[end].ID.Number != uint32(end-first)+1
			whole = whole || chunks[end].Whole
		}
		if whole {
			from, intact = first, true
		}
		intact = intact && !gap
	}
	if !intact {
		return nil, ErrIncomplete
	}
	return chunks[from:], nil
}

// SameCopy reports whether two chunks belong to the same copy.
func (id ID) SameCopy(other ID) bool { return id.Since == other.Since && id.Copy == other.Copy }
