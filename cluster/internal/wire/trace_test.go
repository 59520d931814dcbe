package wire_test

import (
	"bytes"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// tracedFrame returns a frame of some items with traces.
func tracedFrame(t *testing.T, items int, traces ...wire.Trace) []byte {
	var enc wire.Encoder
	enc.Begin()
	charges := []bucket.Charge{{Rule: someRules(t)[0], Hits: 1}}
	for range items {
		enc.Add(wire.Ask{Kind: wire.Take}, 0, charges, nil)
	}
	for _, trace := range traces {
		enc.Trace(trace)
	}
	return enc.Append(nil, &wire.Header{Number: 1})
}

// Release 6bfe06e skips fields that it does not know, so all else must be as without traces.
func TestTracesAreAFieldBehindTheFrame(t *testing.T) {
	trace := wire.Trace{Parent: wire.Parent{0: 1, 23: 2}, First: 1, End: 200}
	got := tracedFrame(t, 200, trace)
	field, err := proto.Marshal(&weirv1.FramesRequest{Traces: []*weirv1.ItemTrace{{Parent: trace.Parent[:], First: 1, End: 200}}})
	if want := append(tracedFrame(t, 200), field...); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %x, %v; want %x", got, err, want)
	}
}

func TestTracesThatMakeNoSenseAreLeftOut(t *testing.T) {
	span := wire.Parent{1}
	want := []wire.Trace{{Parent: span, First: 0, End: 2}, {Parent: span, First: 3, End: 4}}
	overlapping, backwards := wire.Trace{Parent: span, First: 1, End: 3}, wire.Trace{Parent: span, First: 3, End: 2}
	beyond, orphan := wire.Trace{Parent: span, First: 3, End: 5}, wire.Trace{First: 2, End: 3}
	var f wire.Frame
	err := f.Read(tracedFrame(t, 4, want[0], overlapping, backwards, beyond, orphan, want[1]), &bucket.RuleReader{})
	if err != nil || !slices.Equal(f.Traces, want) {
		t.Errorf("got %v, %v; want %v", f.Traces, err, want)
	}
	if err := f.Read(tracedFrame(t, 4), &bucket.RuleReader{}); err != nil || len(f.Traces) != 0 {
		t.Errorf("the next frame: got %v, %v; want no traces", f.Traces, err)
	}
}

func TestTracesOfAFrameAreBounded(t *testing.T) {
	var traces []wire.Trace
	for i := range uint32(wire.MaxTraces + 1) {
		traces = append(traces, wire.Trace{Parent: wire.Parent{1}, First: i, End: i + 1})
	}
	if got, want := tracedFrame(t, len(traces), traces...), tracedFrame(t, len(traces), traces[:wire.MaxTraces]...); !bytes.Equal(got, want) {
		t.Errorf("got %d bytes, want %d", len(got), len(want))
	}
}
