package ownerhint

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

func TestTheHintNamesTheOwnerOfMostLimits(t *testing.T) {
	table := &ring.Table{Members: []ring.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}}
	table.Rows[1].Owner, table.Rows[2].Owner = 1, 2
	answer := func(node string, verdicts ...limiter.Verdict) *weirv1.CheckStreamResponse {
		s := Source{node, func() *ring.Table { return table }, func() *policy.Snapshot { return nil }}
		batch := &limiter.Batch{Verdicts: verdicts, Requests: make([]limiter.Request, len(verdicts))}
		var r weirv1.CheckStreamResponse
		if err := proto.Unmarshal(s.Append(nil, batch), &r); err != nil {
			t.Fatal(err)
		}
		return &r
	}
	// The owners of a verdict's limits, and the hint of node a.
	for owners, hinted := range map[string]string{"": "", "a": "", "b": "b", "ba": "", "bab": "b", "bc": "b", "bcac": "c"} {
		allowed := limiter.Verdict{Allowed: true}
		for _, owner := range owners {
			status := limiter.LimitStatus{Policy: &policy.CompiledPolicy{}, Hash: bucket.Hash{Lo: uint64(owner - 'a')}}
			allowed.Limits = append(allowed.Limits, status)
		}
		denied, degraded := allowed, allowed
		denied.Allowed, degraded.Degraded = false, bucket.Cold
		want := answer("a")
		if hinted != "" {
			want.Hints = []*weirv1.OwnerHint{{Place: 2, Node: answer(hinted).GetNode()}}
		}
		if got := answer("a", denied, degraded, allowed); !proto.Equal(got, want) {
			t.Errorf("owners %q: got %v, want %v", owners, got, want)
		}
	}
}
