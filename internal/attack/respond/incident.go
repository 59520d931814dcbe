package respond

import (
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/attack/detect"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Incident returns an incident of a domain as the protocol has it: open or ended, and without a proposal.
func Incident(domain string, in *detect.Incident) *weirv1.Incident {
	out := &weirv1.Incident{
		Id: in.ID, Kind: string(in.Kind), Severity: string(in.Severity), Domain: domain, State: "ended",
		Since: timestamppb.New(in.Since), Until: timestamppb.New(in.Until), Detected: timestamppb.New(in.Detected),
		Target: &weirv1.IncidentTarget{}, Checks: in.Checks, Confidence: in.Confidence,
	}
	if in.Open {
		out.State = "open"
	}
	if in.Rule != "" {
		out.Rule = new(in.Rule)
	}
	if in.Target != "" {
		out.Target.Path = new(valid(in.Target))
	}
	for _, s := range in.Subjects {
		out.Subjects = append(out.Subjects, &weirv1.IncidentSubject{Attribute: s.Attribute, Value: valid(s.Value)})
	}
	for _, e := range in.Evidence {
		out.Evidence = append(out.Evidence, &weirv1.IncidentEvidence{What: valid(e.What), Value: e.Value, Baseline: e.Baseline})
	}
	return out
}

// valid returns a text as UTF-8, which the protocol demands.
func valid(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }
