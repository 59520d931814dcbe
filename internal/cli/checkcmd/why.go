package checkcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/watch/directory"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// AskWhy has a node explain a request. The verdict is that of a peek, nil if the question is not about now.
func AskWhy(ctx context.Context, n *nodes.Flags, in *weirv1.ExplainRequest) (*policy.Explanation, *weirv1.CheckResponse, error) {
	r, err := nodes.Call(ctx, n, nodes.Service.Explain, in)
	if err != nil {
		return nil, nil, nodes.Misasked(err)
	}
	verdict, version := r.GetVerdict(), r.GetPolicyVersion()
	r.Verdict, r.PolicyVersion = nil, 0 // JSON of the protocol spells them otherwise
	e := &policy.Explanation{Derived: map[string]string{}, Ignored: []string{}, Lists: []policy.ListFact{}, Groups: []policy.GroupFacts{}, Charges: []policy.ChargeFacts{}}
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(r)
	if err == nil {
		err = json.Unmarshal(text, e)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("read the explanation: %w", err)
	}
	e.PolicyVersion = bucket.PolicyVersion(version)
	return e, verdict, nil
}

// PrintExplanation says an explanation in words.
func PrintExplanation(s *console.Streams, e *policy.Explanation) {
	decided := map[string]string{"blocked": "blocked", "exempt": "exempt: no limit applies", "no_policy": "no policy applies"}[e.Reason]
	if e.By != "" {
		decided = cmp.Or(decided, e.Reason) + ", by " + e.By
	}
	s.Printf("at %s, policy version %d%s\n", e.At.Format(time.RFC3339), e.PolicyVersion, cmp.Or(strings.TrimSuffix(": "+decided, ": "), ""))
	if e.Problem != "" {
		s.Printf("  refused as invalid: %s\n", e.Problem)
	}
	if c := e.Client; c != nil {
		name := strings.TrimSuffix(" ("+directory.Name(c.Labels, "")+")", " ()")
		s.Printf("  client %s%s: tier %s, access %s\n", c.ID, name, cmp.Or(c.Tier, "none"), c.Access)
	}
	for _, l := range e.Lists {
		s.Printf("  %s is in list %s\n", l.Value, l.List)
	}
	if len(e.Derived) > 0 {
		s.Printf("  derived: %s\n", pairs(e.Derived))
	}
	if len(e.Ignored) > 0 {
		s.Printf("  attributes without effect: %s\n", strings.Join(e.Ignored, ", "))
	}
	t := console.Table{Head: []string{"GROUP", "POLICY", "OUTCOME", "WHY"}}
	for _, g := range e.Groups {
		name := g.Group
		if g.Domain == document.Global {
			name = "*/" + name
		}
		for _, p := range g.Policies {
			if len(p.Labels) > 0 {
				p.Why += " [" + pairs(p.Labels) + "]"
			}
			t.Add(name, p.Policy, p.Outcome, p.Why)
			name = ""
		}
	}
	if len(t.Rows) > 0 {
		s.Printf("\n")
		t.Print(s.Out, "  ")
	}
	t = console.Table{Head: []string{"COUNTED BY", "LIMIT NAME", "KEY", "COST", "PARTITION", "OWNER"}}
	for _, c := range e.Charges {
		if c.Global {
			c.Policy += " (global)"
		}
		if c.Factor != 0 {
			c.LimitName += fmt.Sprintf(" (at %.1f%% by signal %s)", c.Factor*100, c.Signal)
		}
		t.Add(c.Policy, c.LimitName, cmp.Or(pairs(c.Key), "(all)"), strconv.FormatInt(c.Cost, 10), strconv.Itoa(c.Partition), cmp.Or(c.Owner, "-"))
	}
	if len(t.Rows) > 0 {
		s.Printf("\n")
		t.Print(s.Out, "  ")
	}
}

// pairs writes names and values in order, as "client=acme path=/v1".
func pairs(m map[string]string) string {
	var all []string
	for _, k := range slices.Sorted(maps.Keys(m)) {
		all = append(all, k+"="+m[k])
	}
	return strings.Join(all, " ")
}
