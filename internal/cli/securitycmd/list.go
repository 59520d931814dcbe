package securitycmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// followPause lies between two questions of --follow. Incidents change every 10 s, and when they are answered.
const followPause = 2 * time.Second

type listCmd struct {
	nodes.Flags
	Follow bool   `help:"Print the open incidents, and then each one as it begins, changes and ends."`
	Open   bool   `help:"Only open incidents."`
	Domain string `placeholder:"NAME" help:"Only incidents of this domain."`
	Kind   string `placeholder:"KIND" help:"Only incidents of this kind, such as flood or credential_stuffing."`
	Limit  uint32 `default:"100" placeholder:"N" help:"Maximum number of incidents, up to 1000 (default ${default})."`
}

// Help is shown by --help.
func (listCmd) Help() string {
	return `Prints the attacks that the cluster has seen. With --follow and -o json each incident is one line.

Examples:

  weir security list --open
  weir security list --follow --domain shop -o json`
}

func (c *listCmd) list(ctx context.Context) (*weirv1.ListIncidentsResponse, error) {
	return ask(ctx, &c.Flags, nodes.Service.ListIncidents, &weirv1.ListIncidentsRequest{
		Domain: c.Domain, Kind: c.Kind, Open: c.Open, Limit: c.Limit,
	})
}

// Run prints the incidents.
func (c *listCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := c.list(ctx)
	if err != nil {
		return err
	}
	if missing := r.GetMissing(); len(missing) > 0 {
		s.Warn("no response from %s: the checks received there were not evaluated", strings.Join(missing, ", "))
	}
	switch {
	case c.Follow:
		return c.follow(ctx, s, r)
	case s.JSON:
		return printMessage(s, r)
	case len(r.GetIncidents()) > 0:
		printRows(s, r.GetIncidents()...)
	case r.GetJudged() == nil:
		s.Note("no checks were evaluated yet: ask again in a few seconds")
	default:
		s.Note("no incidents")
	}
	return nil
}

// follow asks again and again, and prints what has changed. So it misses no end of an incident while a node is away.
func (c *listCmd) follow(ctx context.Context, s *console.Streams, r *weirv1.ListIncidentsResponse) error {
	var known map[string]*weirv1.Incident
	for lost := false; ; {
		now := map[string]*weirv1.Incident{}
		for _, m := range r.GetIncidents() {
			now[m.GetId()] = m
			if proto.Equal(known[m.GetId()], m) || known == nil && m.GetState() != "open" {
				continue
			}
			if err := printLine(s, m); err != nil {
				return err
			}
		}
		known = now
		if await.Sleep(ctx, followPause) != nil {
			return nil
		}
		next, err := c.list(ctx)
		switch {
		case err == nil:
			r = next
		case nodes.Refused(err):
			return err
		case !lost && ctx.Err() == nil:
			s.Warn("no response, retrying: %v", err)
		}
		lost = err != nil
	}
}

func printLine(s *console.Streams, m *weirv1.Incident) error {
	if s.JSON {
		return s.PrintJSONLine(render.JSON(m))
	}
	_, err := fmt.Fprintln(s.Out, printable.Text(strings.Join(rowOf(m), "  ")))
	return err
}

func printRows(s *console.Streams, incidents ...*weirv1.Incident) {
	t := console.Table{
		Head:     []string{"ID", "STATE", "SEVERITY", "KIND", "DOMAIN", "SINCE", "CHECKS", "RESPONSE", "TARGET", "WHO"},
		TextLast: true,
	}
	for _, m := range incidents {
		t.Add(rowOf(m)...)
	}
	t.Print(s.Out, "")
}

func rowOf(m *weirv1.Incident) []string {
	who := "-"
	if all := m.GetSubjects(); len(all) > 0 {
		if who = all[0].GetAttribute() + "=" + all[0].GetValue(); len(all) > 1 {
			who += fmt.Sprintf(" and %d more", len(all)-1)
		}
	}
	return []string{
		m.GetId(), m.GetState(), m.GetSeverity(), m.GetKind(), m.GetDomain(), m.GetSince().AsTime().Format(time.RFC3339),
		console.Grouped(m.GetChecks()), cmp.Or(m.GetProposal().GetState(), "-"), cmp.Or(m.GetTarget().GetPath(), "*"), who,
	}
}
