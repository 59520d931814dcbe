package codec

import (
	"strings"
	"testing"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weir-io/weir/internal/test/checkfields"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A frame reads a request or a batch as the generated code does, or refuses it.
func FuzzCheckRequest(f *testing.F) {
	one := &weirv1.CheckRequest{Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "client", Value: "acme"}, {Key: "path", Value: "/"}}, Hits: 3, Peek: true}
	inline := &weirv1.InlineLimit{Name: "a", Key: []byte("\xff"), Algorithm: weirv1.Algorithm_ALGORITHM_TOKEN_BUCKET, Count: 30, Period: 60, Burst: 15}
	seeds := []proto.Message{
		one, &weirv1.CheckRequest{}, &weirv1.CheckRequest{Domain: "d", Limit: inline, Report: true}, &weirv1.CheckRequest{Reserve: true, Report: true, Refund: true},
		&weirv1.CheckRequest{Limit: &weirv1.InlineLimit{Count: 1, Period: 1, Anchor: "first_hit"}},
		&weirv1.CheckRequest{Limit: &weirv1.InlineLimit{Count: 1, Period: 1, Anchor: "last_hit"}},
		&weirv1.CheckRequest{Limit: &weirv1.InlineLimit{Count: 1, Period: 1, Anchor: "first_hit", Algorithm: weirv1.Algorithm_ALGORITHM_FIXED_WINDOW}},
		&weirv1.CheckBatchRequest{Requests: []*weirv1.CheckRequest{one, {}, one, {Refund: true, Limit: &weirv1.InlineLimit{}}}, Together: true},
	}
	for _, field := range checkfields.All() {
		if value := checkfields.Sample(f, field); value != nil {
			m := new(weirv1.CheckRequest)
			m.ProtoReflect().Set(field, protoreflect.ValueOf(value))
			seeds = append(seeds, m)
		}
	}
	for _, m := range seeds {
		b, err := proto.Marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b, false)
		f.Add(b, true)
	}
	f.Add([]byte{0x0a, 0xff, 0xff, 0xff, 0xff, 0x0f}, true)
	f.Fuzz(func(t *testing.T, b []byte, batch bool) {
		kind := Check
		if batch {
			kind = Batch
		}
		ours := NewFrame(kind, nil)
		defer ours.Release()
		if err := ours.ReadMessage(mem.BufferSlice{mem.SliceBuffer(b)}); err != nil {
			t.Fatal(err)
		}

		var requests []*weirv1.CheckRequest
		var err error
		if batch {
			var m weirv1.CheckBatchRequest
			err = proto.Unmarshal(b, &m)
			requests = m.GetRequests()
			if err == nil && ours.Err == nil && ours.Batch.Together != m.GetTogether() {
				t.Errorf("%x: together is %v, by the generated code %v", b, ours.Batch.Together, m.GetTogether())
			}
		} else {
			var m weirv1.CheckRequest
			err = proto.Unmarshal(b, &m)
			requests = []*weirv1.CheckRequest{&m}
		}
		if ours.Err != nil {
			// The generated code may accept fields that are out of order or of another type.
			return
		}
		if err != nil {
			if strings.Contains(err.Error(), "UTF-8") {
				return // ours looks at text later, by item, and only at what stands last
			}
			t.Fatalf("%x is taken; the generated code says %v", b, err)
		}
		if len(ours.Batch.Requests) != len(requests) {
			t.Fatalf("%x is read as %d requests, by the generated code as %d", b, len(ours.Batch.Requests), len(requests))
		}
		for i, r := range requests {
			checkfields.Compare(t, &ours.Batch.Requests[i], r)
		}
		inProcess := NewFrame(kind, nil)
		defer inProcess.Release()
		for _, r := range requests {
			inProcess.AddRequest(r)
		}
		for i, r := range requests {
			checkfields.Compare(t, &inProcess.Batch.Requests[i], r)
		}
	})
}
