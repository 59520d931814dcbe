package securitycmd

import (
	"context"
	"fmt"

	"github.com/weir-io/weir/cmd/weir/internal/console"
	"github.com/weir-io/weir/cmd/weir/internal/nodes"
	"github.com/weir-io/weir/printable"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type showCmd struct {
	nodes.Flags
	ID string `arg:"" help:"The incident, as weir security list names it."`
}

// Run prints the incident.
func (c *showCmd) Run(ctx context.Context, s *console.Streams) error {
	if c.ID == "" {
		return console.Usage("the id is empty: take one from weir security list")
	}
	r, err := ask(ctx, &c.Flags, nodes.Service.ListIncidents, &weirv1.ListIncidentsRequest{Id: c.ID})
	switch {
	case err != nil:
		return err
	case len(r.GetIncidents()) == 0:
		return fmt.Errorf("there is no incident %.32q: take an id from weir security list", c.ID)
	case s.JSON:
		return printMessage(s, r.GetIncidents()[0])
	}
	showIncident(s, r.GetIncidents()[0])
	return nil
}

func showIncident(s *console.Streams, m *weirv1.Incident) {
	printRows(s, m)
	t := console.Table{Head: []string{"EVIDENCE", "SEEN", "USUAL"}}
	for _, e := range m.GetEvidence() {
		t.Add(e.GetWhat(), fmt.Sprint(e.GetValue()), fmt.Sprint(e.GetBaseline()))
	}
	s.Printf("\n")
	t.Print(s.Out, "")
	if p := m.GetProposal(); p != nil {
		s.Printf("\nresponse, %s\n", printable.Text(p.GetState()+": "+p.GetSummary()+" "+p.GetReason()))
		s.Printf("it would have denied %d of %d checks of the attack, and hit %d of %d other clients\n",
			p.GetAttackDenied(), p.GetAttackChecks(), p.GetOthersHit(), p.GetOtherClients())
		showSubjects(s, p.GetHit())
	}
	s.Printf("\nsubjects:\n")
	showSubjects(s, m.GetSubjects())
}

func showSubjects(s *console.Streams, subjects []*weirv1.IncidentSubject) {
	for _, one := range subjects {
		s.Printf("  %s\n", printable.Text(one.GetAttribute()+"="+one.GetValue()))
	}
}
