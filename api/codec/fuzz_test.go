package codec

import (
	"math"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bounds"
	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/limiter"
	"github.com/weir-io/weir/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// decoded is a request as a frame has it.
type decoded struct {
	domain     string
	attributes []policy.Attribute
	hits       int64
	peek       bool
	reserve    bool
	intent     bucket.Intent
	inline     limiter.Inline
	refused    bool // by its own fields
}

func (f *Frame) decoded(i int) decoded {
	r := &f.Batch.Requests[i]
	d := decoded{domain: r.Domain, attributes: slices.Clone(r.Attributes), hits: r.Hits, peek: r.Peek, reserve: r.Reserve, intent: r.Intent, refused: r.Err != nil}
	if r.Inline != nil && r.Err == nil {
		d.inline = *r.Inline
	}
	return d
}

func (d decoded) equal(o decoded) bool {
	return d.domain == o.domain && slices.Equal(d.attributes, o.attributes) && d.hits == o.hits && d.peek == o.peek &&
		d.reserve == o.reserve && d.intent == o.intent && d.inline == o.inline && d.refused == o.refused
}

// asDecoded returns what a frame should make of a message that the generated code read.
func asDecoded(r *weirv1.CheckRequest) decoded {
	d := decoded{domain: r.GetDomain(), hits: int64(r.GetHits()), peek: r.GetPeek(), reserve: r.GetReserve()}
	for _, a := range r.GetAttributes() {
		if len(d.attributes) <= bounds.MaxAttributes { // one too many is enough to refuse it
			d.attributes = append(d.attributes, policy.Attribute{Key: a.GetKey(), Value: a.GetValue()})
		}
	}
	if l := r.GetLimit(); l != nil {
		limit, err := limiter.InlineLimit(bucket.Algorithm(min(uint32(l.GetAlgorithm()), math.MaxUint8)), l.GetCount(), l.GetPeriod(), l.GetBurst())
		if d.refused = err != nil; !d.refused {
			d.inline = limiter.Inline{Name: l.GetName(), Key: string(l.GetKey()), Limit: limit}
		}
	}
	switch {
	case r.GetReport() && r.GetRefund():
		d.refused, d.inline = true, limiter.Inline{}
	case r.GetReport():
		d.intent = bucket.Report
	case r.GetRefund():
		d.intent = bucket.Return
	}
	return d
}

// A frame reads a request or a batch as the generated code does, or refuses it.
func FuzzCheckRequest(f *testing.F) {
	one := &weirv1.CheckRequest{Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "client", Value: "acme"}, {Key: "path", Value: "/"}}, Hits: 3, Peek: true}
	inline := &weirv1.InlineLimit{Name: "a", Key: []byte("\xff"), Algorithm: weirv1.Algorithm_ALGORITHM_TOKEN_BUCKET, Count: 30, Period: 60, Burst: 15}
	for _, m := range []proto.Message{
		one, &weirv1.CheckRequest{}, &weirv1.CheckRequest{Domain: "d", Limit: inline, Report: true}, &weirv1.CheckRequest{Reserve: true, Report: true, Refund: true},
		&weirv1.CheckBatchRequest{Requests: []*weirv1.CheckRequest{one, {}, one, {Refund: true, Limit: &weirv1.InlineLimit{}}}, Together: true},
	} {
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
			want := asDecoded(r)
			if got := ours.decoded(i); !got.equal(want) {
				t.Errorf("%x: request %d is read as %+v, by the generated code as %+v", b, i, got, want)
			}
			if want.hits > math.MaxUint32 {
				t.Errorf("request %d has %d hits", i, want.hits)
			}
		}
	})
}
