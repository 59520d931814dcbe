package accesslog

import (
	"errors"
	"io"
	"time"

	"github.com/weir-io/weir/internal/base/minheap"
)

// Window is how many lines late a record may stand and still be brought into order.
const Window = 100_000

// lineBytes is the mean length of a line for which a window has room. It holds fewer lines if they are longer.
const lineBytes = 1 << 10

// A Source gives records one after the other, and io.EOF after the last.
type Source interface {
	Next() (Record, error)
}

var (
	_ Source = (*Merger)(nil)
	_ Source = (*Spreader)(nil)
	_ Source = (*Reader)(nil)
	_ Source = (*Generator)(nil)
)

// An orderer gives the records of a source in the order of their timestamps; those with
// the same one keep theirs. It holds one record more than its window has lines. A record
// further from its place comes late.
type orderer struct {
	src    Source
	window int
	held   minheap.Heap[numbered]
	bytes  int // of the lines in held
	seq    int
	end    error // what the source ended with
}

func newOrderer(src Source, window int) *orderer {
	return &orderer{src: src, window: max(window, 0), held: minheap.Heap[numbered]{Less: (*numbered).before}}
}

// Next returns the next record in order, or what the source ended with when all
// records before were given.
func (o *orderer) Next() (Record, error) {
	room := max(o.window, Window)
	for o.end == nil && o.held.Len() <= o.window && o.bytes/lineBytes < room { // one more than may come before it
		rec, err := o.src.Next()
		if err != nil {
			o.end = err
			break
		}
		o.held.Push(numbered{rec.Time, o.seq, &rec})
		o.seq, o.bytes = o.seq+1, o.bytes+len(rec.Text)
	}
	if o.held.Len() == 0 {
		return Record{}, o.end
	}
	rec := o.held.Pop().rec
	o.bytes -= len(rec.Text)
	return *rec, nil
}

// A numbered record keeps its place among those of the same time.
type numbered struct {
	at  time.Time
	seq int
	rec *Record
}

func (a *numbered) before(b *numbered) bool {
	if c := a.at.Compare(b.at); c != 0 {
		return c < 0
	}
	return a.seq < b.seq
}

// All returns the records left in a source, up to its end.
func All(src Source) ([]Record, error) {
	var all []Record
	for {
		rec, err := src.Next()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return all, err
		}
		all = append(all, rec)
	}
}
