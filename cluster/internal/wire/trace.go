package wire

import "google.golang.org/protobuf/encoding/protowire"

// MaxTraces bounds the traces of a frame, and so their bytes to 34 KiB. The items of further ones travel untraced.
const MaxTraces = 1024

// A Parent names a span: the id of its trace, then its own. The zero Parent is none.
type Parent [24]byte

// A Trace says that some items of a frame belong to one traced call.
type Trace struct {
	Parent     Parent
	First, End uint32 // they are the items from First to before End
}

// Trace notes a trace of items that were added.
func (e *Encoder) Trace(t Trace) {
	if t.First == t.End || e.traced == MaxTraces {
		return
	}
	size := 2 + len(t.Parent) + 2 + protowire.SizeVarint(uint64(t.First)) + protowire.SizeVarint(uint64(t.End))
	b := append(e.traces, bytes8, byte(size))
	b = protowire.AppendBytes(append(b, bytes1), t.Parent[:])
	b = protowire.AppendVarint(append(b, varint2), uint64(t.First))
	e.traces = protowire.AppendVarint(append(b, varint3), uint64(t.End))
	e.traced++
}

// readTrace appends a trace to those of a frame whose items are read. It leaves out one that makes no sense, since
// no check may fail for its trace.
func (f *Frame) readTrace(b []byte) {
	var t Trace
	err := walk(b, func(num protowire.Number, v field) error {
		switch {
		case num == 1 && len(v.raw) == len(t.Parent):
			t.Parent = Parent(v.raw)
		case num == 2:
			t.First = uint32(min(v.n, MaxCharges+1))
		case num == 3:
			t.End = uint32(min(v.n, MaxCharges+1))
		}
		return nil
	})
	overlaps := len(f.Traces) > 0 && t.First < f.Traces[len(f.Traces)-1].End
	if err == nil && t.Parent != (Parent{}) && t.First < t.End && int(t.End) <= len(f.Items) && !overlaps && len(f.Traces) < MaxTraces {
		f.Traces = append(f.Traces, t)
	}
}
