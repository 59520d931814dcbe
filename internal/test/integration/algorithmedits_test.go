package integration

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestAnEditOfTheAlgorithmKeepsWhatWasUsed(t *testing.T) {
	bubble.Run(t, testAnEditOfTheAlgorithmKeepsWhatWasUsed)
}

func testAnEditOfTheAlgorithmKeepsWhatWasUsed(t *testing.T) {
	const document = "{domain: pay, policies: [{name: plan, key: [client], limits: [{%s}]}]}"
	b := newBank(t, 1, fmt.Sprintf(document, "rate: 1/s"))
	for i, tt := range []struct {
		from, to string
		used     uint32
		want     uint64
		warns    bool
	}{
		{"rate: 1000/day", "rate: 30000/month", 1000, 29_000, false},
		{"rate: 100/min", "rate: 1_000_000/month", 100, 999_900, false},
		{"rate: 100/h", "rate: 1000/h, burst: 1000", 100, 900, false},
		{"rate: 10/min, burst: 20", "rate: 10000/day", 20, 9980, false},
		{"rate: 1000/h, burst: 1000", "rate: 100/h", 60, 40, false},
		{"rate: 100/month", "rate: 1000/day", 100, 900, false},
		{"rate: 30000/month", "rate: 1000/day", 15_000, 500, true},
		{"rate: 10000/day", "rate: 10/min, burst: 20", 5000, 10, true},
	} {
		client := fmt.Sprint("client", i)
		b.apply(fmt.Sprintf(document, tt.from), new(weirv1.ApplyPoliciesRequest))
		if !b.spend(client, tt.used) {
			t.Fatalf("%d hits of %s are denied", tt.used, tt.from)
		}
		plan := b.apply(fmt.Sprintf(document, tt.to), new(weirv1.ApplyPoliciesRequest))
		if strings.Contains(plan, "keeps the fraction") != tt.warns {
			t.Errorf("%s becomes %s: the plan says %s, want a warning: %v", tt.from, tt.to, plan, tt.warns)
		}
		b.hasLeft(tt.from+" becomes "+tt.to, client, tt.want)
	}
}

func TestAProportionalEditUndoesAKeptFraction(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const document = "{domain: pay, policies: [{name: plan, key: [client], limits: [{rate: %s}]}]}"
		b := newBank(t, 1, fmt.Sprintf(document, "30000/month"))
		b.spend("c", 15_000)
		b.apply(fmt.Sprintf(document, "1000/day"), new(weirv1.ApplyPoliciesRequest))
		b.spend("c", 1) // converts the bucket
		b.apply(fmt.Sprintf(document, "30000/month"), &weirv1.ApplyPoliciesRequest{Usage: "proportional"})
		b.hasLeft("after the way back", "c", 14_970)
	})
}
