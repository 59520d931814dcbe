package wire_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/wire"
)

func TestDeprecatedRules(t *testing.T) {
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.TokenBucket, Count: 1, Period: time.Second, Burst: 1, MaxWait: -1}}
	var e wire.Encoder
	e.Begin()
	e.Add(wire.Ask{Kind: wire.Take}, time.Second, []bucket.Charge{{Rule: rule, Hits: 1}}, nil)
	var f wire.Frame
	err := f.Read(e.Append(nil, &wire.Header{Number: 1}), &wire.Rules{Intern: func(*bucket.Rule) *bucket.Rule { return rule }})
	if err != nil || len(f.Charges) != 1 || f.Charges[0].Rule != rule {
		t.Errorf("Read = %v with the charges %v, want one with the interned rule", err, f.Charges)
	}
}
