package policy_test

import (
	"encoding/json"
	"testing"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/applied"
)

// A description depends neither on the requests before it, nor on those after it in the same buffer.
func TestDescriptionsOfOnePolicyAreIndependent(t *testing.T) {
	text := doc("shop", "name: a, routes: ['PUT /1', 'POST /1']")
	describe := func(s *policy.Snapshot, buffer *applied.Buffer, line string) *applied.Description {
		var choice policy.Choice
		s.Choose(policy.Facts{}, "shop", requestOf(line), &choice)
		return s.Describe(buffer, "shop", requestOf(line), &choice)
	}
	s, buffer, lines := compile(t, text), new(applied.Buffer), []string{"PUT /1", "/1", "/1", "/2", "POST /1"}
	var all []*applied.Description
	for _, line := range lines {
		all = append(all, describe(s, buffer, line))
	}
	for i, line := range lines {
		got, _ := json.Marshal(all[i].Policies)
		want, _ := json.Marshal(describe(compile(t, text), new(applied.Buffer), line).Policies)
		if len(all[i].Policies) > 0 != (line != "/2") || (line != "/2" && string(got) != string(want)) {
			t.Errorf("%s: got %s\nwant %s", line, got, want)
		}
	}
}
