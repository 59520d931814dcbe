package codec

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const everyKindOfVerdict = `
domain: shop
policies:
  - name: user
    key: [user]
    limits: [{algorithm: token_bucket, rate: 2/m}, {algorithm: fixed_window, rate: 9/month}]
    response: {status: 420, body: slow down, headers: {X-Why: quota}}
  - {name: jobs, key: [job], limits: [{algorithm: concurrency, permits: 1, ttl: 1m}, {algorithm: concurrency, permits: 2, ttl: 1h}]}
  - {name: paced, key: [line], limits: [{algorithm: leaky_bucket, rate: 1/s, burst: 5}]}
  - {name: trial, key: [line], mode: shadow, limits: [{algorithm: sliding_window, rate: 1/s}]}
`

// CopyVerdict gives the message that a client decodes from the encoded verdict, and some verdict sets each of its fields.
func TestCopyVerdictEqualsTheEncodedOne(t *testing.T) {
	doc, err := document.Parse("shop.yaml", []byte(everyKindOfVerdict))
	if err != nil {
		t.Fatal(err)
	}
	snapshot, _, err := policy.Compile(nil, []*document.Document{doc}, 7, policy.Secret{1})
	if err != nil {
		t.Fatal(err)
	}
	buckets := chargetest.New(0)
	l := limiter.New(limiter.Config{Policies: func() *policy.Snapshot { return snapshot }, Decider: buckets, Keys: buckets, Clock: buckets})
	with := func(name string) []*weirv1.Attribute { return []*weirv1.Attribute{{Key: name, Value: "a"}} }
	f := NewFrame(Batch, nil)
	defer f.Release()
	for _, r := range []*weirv1.CheckRequest{
		{Attributes: with("user"), Describe: true}, {Attributes: with("user"), Reserve: true}, {Attributes: with("user")},
		{Attributes: with("user"), Hits: 100}, {Attributes: with("job")}, {Attributes: with("line")},
		{Attributes: with("line"), MaxWait: 9}, {Attributes: with("other")}, {Attributes: with("not a name")}, {Attributes: with("line")},
	} {
		r.Domain = "shop"
		f.AddRequest(r)
	}
	l.Check(t.Context(), &f.Batch)
	rare := &f.Batch.Verdicts[len(f.Batch.Verdicts)-1]
	rare.Borrowed, rare.Repeated, rare.Metered, rare.PathReadings, rare.Estimated = true, true, true, true, true
	rare.By, rare.BlockedFor, rare.Degraded, rare.Limits[1].Degraded = "client", 5e9, bucket.Cold, bucket.Cold

	seen := map[protoreflect.Name]bool{}
	for i := range f.Batch.Verdicts {
		var got, want weirv1.CheckResponse
		f.CopyVerdict(&got, i)
		err := proto.Unmarshal(f.AppendVerdict(nil, i), &want)
		for _, token := range [][]byte{got.GetReservation(), want.GetReservation(), got.GetTurn(), want.GetTurn()} {
			clear(token) // each has a random number, so only their lengths are compared
		}
		if err != nil || !proto.Equal(&got, &want) {
			t.Errorf("verdict %d is\n%v, want\n%v (%v)", i, &got, &want, err)
		}
		for field := range got.ProtoReflect().Range {
			seen[field.Name()] = true
		}
	}
	fields := new(weirv1.CheckResponse).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		if name := fields.Get(i).Name(); !seen[name] {
			t.Errorf("no verdict has the field %s: set it in CopyVerdict, and add such a verdict here", name)
		}
	}
}
