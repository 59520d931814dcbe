package securitycmd

import (
	"context"
	"fmt"

	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type showCmd struct {
	nodes.Flags
	ID string `arg:"" help:"The incident, as weir security list names it."`
}

// Help is shown by --help.
func (showCmd) Help() string {
	return `Prints who attacks what and since when, the figures that made the rule match, and who else the proposal would hit.

Example:

  weir security show 3f9c2a71d0b4`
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
	m := r.GetIncidents()[0]
	printIncident(s, m)
	s.Printf("  domain    %s\n", m.GetDomain())
	if len(m.GetSubjects()) > shownSubjects {
		s.Printf("\nall subjects:\n")
		for _, one := range m.GetSubjects() {
			s.Printf("  %s\n", printable.Text(one.GetAttribute()+"="+one.GetValue()))
		}
	}
	return nil
}
