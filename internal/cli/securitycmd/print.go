package securitycmd

import (
	"cmp"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/attack/rules"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/cli/console"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// shownSubjects is how many subjects the text of an incident names.
const shownSubjects = 10

// printIncident says who attacks what and since when, gives the evidence, and says what to do.
func printIncident(s *console.Streams, in *weirv1.Incident) {
	accused, evidence := render.Accused(in)
	s.Printf("%s  %s  %s  %s  accuses %s\n", in.GetId(), in.GetSeverity(), in.GetKind(), in.GetState(),
		console.Counted(accused, "client"))
	if in.GetRule() != "" {
		s.Printf("  rule      %s: %s\n", in.GetRule(), rules.Finds(in.GetRule()))
	}
	s.Printf("  who       %s\n", subjectsText(in.GetSubjects()))
	s.Printf("  what      %s to %s, confidence %.2f\n",
		console.Counted(in.GetChecks(), "request"), cmp.Or(in.GetTarget().GetPath(), "any path"), in.GetConfidence())
	s.Printf("  when      %s to %s, detected %s\n", in.GetSince().AsTime().Format(time.RFC3339),
		in.GetUntil().AsTime().Format(time.RFC3339), in.GetDetected().AsTime().Format(time.RFC3339))
	for _, e := range evidence {
		usually := ""
		if e.GetBaseline() != 0 {
			usually = ", usually " + render.Figure(e.GetBaseline())
		}
		s.Printf("  evidence  %s: %s%s\n", e.GetWhat(), render.Figure(e.GetValue()), usually)
	}
	if p := in.GetProposal(); p != nil {
		printProposal(s, p, accused)
	}
}

func printProposal(s *console.Streams, p *weirv1.Proposal, accused uint64) {
	s.Printf("  response  %s: %s\n", p.GetState(), cmp.Or(p.GetSummary(), p.GetAction()))
	if p.GetReason() != "" {
		s.Printf("  reason    %s\n", p.GetReason())
	}
	if p.GetAttackChecks() > 0 {
		s.Printf("  simulated it denies %s of %s of the attack", console.Grouped(p.GetAttackDenied()), console.Counted(p.GetAttackChecks(), "request"))
		hit := console.Grouped(p.GetOthersHit()) + " of " + console.Counted(p.GetOtherClients(), "other client") +
			" besides the " + console.Grouped(accused) + " accused"
		if p.GetOthersUnknown() == "" {
			s.Printf(", and hits %s\n", hit)
		} else {
			s.Printf("\n  victims   unknown, since %s; it is seen to hit %s\n", p.GetOthersUnknown(), hit)
		}
	}
	if len(p.GetHit()) > 0 {
		s.Printf("  also hit  %s\n", subjectsText(p.GetHit()))
	}
}

// subjectsText returns the first subjects, as "client_ip 192.0.2.1, 192.0.2.2 and 7 more".
func subjectsText(all []*weirv1.IncidentSubject) string {
	var texts []string
	for i, subject := range all[:min(len(all), shownSubjects)] {
		text := printable.Cut(subject.GetValue(), 120)
		if i == 0 || subject.GetAttribute() != all[i-1].GetAttribute() {
			text = subject.GetAttribute() + " " + text
		}
		texts = append(texts, text)
	}
	if more := len(all) - len(texts); more > 0 {
		return strings.Join(texts, ", ") + " and " + console.Grouped(more) + " more"
	}
	return strings.Join(texts, ", ")
}
