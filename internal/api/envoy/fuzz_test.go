package envoy

import (
	"bytes"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// The hand-written reader returns for any bytes. If the generated code accepts them, both read
// the same fields.
func FuzzRateLimitRequest(f *testing.F) {
	for _, m := range []*rlsv3.RateLimitRequest{
		{Domain: "edge", HitsAddend: 3, Descriptors: []*ratelimitv3.RateLimitDescriptor{
			{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "a", Value: "1"}, {Key: "b"}}, HitsAddend: wrapperspb.UInt64(0), IsNegativeHits: true},
			{Entries: []*ratelimitv3.RateLimitDescriptor_Entry{{Key: "a", Value: "1"}}, Limit: &ratelimitv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 7, Unit: typev3.RateLimitUnit_DAY}},
		}},
		{},
	} {
		b, err := proto.Marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
		f.Add(bytes.ReplaceAll(b, []byte("1"), []byte{0xff}))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var ours message
		if err := ours.ReadMessage(mem.BufferSlice{mem.SliceBuffer(b)}); err != nil {
			t.Fatal(err)
		}
		if ours.err == nil {
			for i := range ours.descriptors {
				ours.request(&ours.descriptors[i], &known{domains: map[string]bool{"edge": true}})
			}
		}
		var want rlsv3.RateLimitRequest
		if proto.Unmarshal(b, &want) != nil {
			return // strings that are not UTF-8 are read here all the same
		}
		if ours.domain != want.GetDomain() || ours.hits != want.GetHitsAddend() || len(ours.descriptors) != min(len(want.GetDescriptors()), maxDescriptors) {
			t.Fatalf("domain %q, %d hits, %d descriptors; want %v", ours.domain, ours.hits, len(ours.descriptors), &want)
		}
		for i, d := range ours.descriptors {
			w := want.GetDescriptors()[i]
			if d.own != (w.GetHitsAddend() != nil) || d.hits != w.GetHitsAddend().GetValue() || d.negative != w.GetIsNegativeHits() {
				t.Errorf("descriptor %d: %+v, want %v", i, d, w)
			}
			if l := w.GetLimit(); (d.limit == nil) != (l == nil) || l != nil && *d.limit != (override{l.GetRequestsPerUnit(), uint32(l.GetUnit()), l.GetUnitMultiplier().GetValue()}) {
				t.Errorf("descriptor %d: limit %v, want %v", i, d.limit, l)
			}
			if got := d.end - d.first; got != min(len(w.GetEntries()), maxEntries) {
				t.Fatalf("descriptor %d: %d entries, want %v", i, got, w)
			}
			for k, e := range ours.entries[d.first:d.end] {
				if e.Key != w.GetEntries()[k].GetKey() || e.Value != w.GetEntries()[k].GetValue() {
					t.Errorf("descriptor %d: entry %q, want %v", i, e, w.GetEntries()[k])
				}
			}
		}
	})
}
