package codec

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/policy/applied"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// fieldDescription is the number of that field in CheckResponse.
const fieldDescription = 21

// appendDescription appends the description of a verdict. It uses the generated code, since checks must ask for one.
func appendDescription(b []byte, d *applied.Description) []byte {
	raw, err := proto.Marshal(descriptionMessage(d))
	if err != nil { // a pattern is not UTF-8, so the client gets no description
		return b
	}
	return protowire.AppendBytes(protowire.AppendTag(b, fieldDescription, protowire.BytesType), raw)
}

// descriptionMessage converts a description. The message shares its slices and maps, so it must not be changed.
func descriptionMessage(d *applied.Description) *weirv1.Description {
	out := &weirv1.Description{}
	for _, p := range d.Policies {
		policy := &weirv1.AppliedPolicy{
			Name: p.Name, Group: p.Group, Rank: p.Rank, Key: p.Key, Normalized: p.Normalized, Match: p.Match,
			Partial: p.Partial, DependsOn: p.DependsOn, Access: p.Access, Steps: p.Steps, Exact: p.Exact, FailMode: p.FailMode,
		}
		for _, r := range p.Routes {
			policy.Routes = append(policy.Routes, &weirv1.AppliedRoute{Method: r.Method, Path: r.Path, Rank: r.Rank})
		}
		for _, l := range p.Limits {
			policy.Limits = append(policy.Limits, &weirv1.AppliedLimit{
				Place: l.Place, Limit: l.Limit, Window: l.Window, Prepaid: l.Prepaid, FixedCost: l.FixedCost, Weights: l.Weights,
				Metered: l.Metered,
			})
		}
		out.Policies = append(out.Policies, policy)
	}
	return out
}
