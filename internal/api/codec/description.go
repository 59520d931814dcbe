package codec

import (
	"encoding/binary"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/policy/applied"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Tags of the description in CheckResponse, of the limits in AppliedPolicy, and of AppliedLimit.
const (
	tagDescription   = 0x80 | 5<<3 | byte(protowire.BytesType) // tag16 follows
	tagAppliedLimits = 10<<3 | byte(protowire.BytesType)

	tagAppliedPlace     = 1<<3 | byte(protowire.VarintType)
	tagAppliedLimit     = 2<<3 | byte(protowire.VarintType)
	tagAppliedWindow    = 3<<3 | byte(protowire.Fixed64Type)
	tagAppliedPrepaid   = 4<<3 | byte(protowire.VarintType)
	tagAppliedFixedCost = 5<<3 | byte(protowire.VarintType)
	tagAppliedWeights   = 6<<3 | byte(protowire.BytesType)
	tagAppliedMetered   = 7<<3 | byte(protowire.VarintType)

	tagRules           = 2<<3 | byte(protowire.Fixed64Type) // these three are of Description
	tagClientAttribute = 3<<3 | byte(protowire.BytesType)
	tagTier            = 4<<3 | byte(protowire.BytesType)

	tagWeight = 2<<3 | byte(protowire.Fixed64Type) // of an entry of weights
)

// appendDescription appends the description of a verdict. The scope of a policy is encoded once, and then copied.
func appendDescription(b []byte, d *applied.Description) []byte {
	b, all := open(append(b, tagDescription), tag16)
	for _, p := range d.Policies {
		scope := p.Proto.Get(func() []byte { return encodeScope(&p.Scope) })
		var at int
		b, at = open(b, byte(bytes1))
		b = append(b, scope...)
		for i := range p.Limits {
			b = appendAppliedLimit(b, &p.Limits[i])
		}
		b = closed(b, at)
	}
	b = binary.LittleEndian.AppendUint64(append(b, tagRules), d.Rules)
	if d.ClientAttribute != "" {
		b = protowire.AppendString(append(b, tagClientAttribute), d.ClientAttribute)
	}
	if d.Tier != nil {
		b = protowire.AppendString(append(b, tagTier), *d.Tier)
	}
	return closed(b, all)
}

// encodeScope returns an AppliedPolicy without limits.
func encodeScope(s *applied.Scope) []byte {
	raw, _ := proto.Marshal(scopeMessage(s)) // its texts are UTF-8
	return raw
}

func appendAppliedLimit(b []byte, l *applied.Limit) []byte {
	b, at := open(b, tagAppliedLimits)
	b = appendVarint(b, tagAppliedPlace, uint64(l.Place))
	b = appendVarint(b, tagAppliedLimit, l.Limit)
	b = binary.LittleEndian.AppendUint64(append(b, tagAppliedWindow), math.Float64bits(l.Window))
	b = appendVarint(b, tagAppliedPrepaid, protowire.EncodeBool(l.Prepaid))
	if l.FixedCost != nil {
		b = binary.AppendUvarint(append(b, tagAppliedFixedCost), *l.FixedCost)
	}
	for attribute, weight := range l.Weights {
		var entry int
		b, entry = open(b, tagAppliedWeights)
		b = protowire.AppendString(append(b, byte(bytes1)), attribute)
		b = closed(binary.LittleEndian.AppendUint64(append(b, tagWeight), math.Float64bits(weight)), entry)
	}
	return closed(appendVarint(b, tagAppliedMetered, protowire.EncodeBool(l.Metered)), at)
}

// descriptionMessage converts a description. The message shares its slices and maps, so it must not be changed.
func descriptionMessage(d *applied.Description) *weirv1.Description {
	return &weirv1.Description{Policies: policyMessages(d.Policies), Rules: d.Rules, ClientAttribute: d.ClientAttribute, Tier: d.Tier}
}

// RulesMessage converts rules. The message shares their slices and maps, so it must not be changed.
func RulesMessage(r *applied.Rules) *weirv1.GetRulesResponse {
	return &weirv1.GetRulesResponse{
		Domain: r.Domain, Tag: r.Tag, Unchanged: r.Unchanged, Policies: policyMessages(r.Policies), ClientAttribute: r.ClientAttribute,
		Sources: r.Sources, ReportBy: r.ReportBy, Omitted: r.Omitted,
	}
}

func policyMessages(policies []applied.Policy) (out []*weirv1.AppliedPolicy) {
	for _, p := range policies {
		policy := scopeMessage(&p.Scope)
		for _, l := range p.Limits {
			policy.Limits = append(policy.Limits, &weirv1.AppliedLimit{
				Place: l.Place, Limit: l.Limit, Window: l.Window, Prepaid: l.Prepaid, FixedCost: l.FixedCost, Weights: l.Weights,
				Metered: l.Metered, Name: l.Name, Algorithm: l.Algorithm, Ttl: l.TTL,
			})
		}
		out = append(out, policy)
	}
	return out
}

func scopeMessage(s *applied.Scope) *weirv1.AppliedPolicy {
	policy := &weirv1.AppliedPolicy{
		Name: s.Name, Group: s.Group, Rank: s.Rank, Key: s.Key, Normalized: s.Normalized, Match: s.Match,
		Partial: s.Partial, DependsOn: s.DependsOn, Access: s.Access, Steps: s.Steps, Exact: s.Exact, FailMode: s.FailMode,
		Assume: s.Assume, AssumeIf: s.AssumeIf, Preference: s.Preference, From: s.From, Until: s.Until, Shadow: s.Shadow, Templates: s.Templates,
	}
	if r := s.Response; r != nil {
		policy.Response = &weirv1.Response{Status: r.Status, ContentType: r.ContentType, Body: r.Body, Headers: r.Headers}
	}
	for _, r := range s.Routes {
		policy.Routes = append(policy.Routes, &weirv1.AppliedRoute{Method: r.Method, Path: r.Path, Rank: r.Rank})
	}
	return policy
}
