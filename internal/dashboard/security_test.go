package dashboard

import (
	"html/template"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/watch/directory"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestIncidentCardIsSmallAndOffersWhatTheRoleAllows(t *testing.T) {
	parts := template.Must(template.New("").Funcs(functions).ParseFS(templateFiles, "templates/parts_security.html"))
	for _, c := range []struct {
		role     auth.Roles
		proposal *weirv1.Proposal
		want     string
	}{
		{auth.Reader, &weirv1.Proposal{State: "proposed"}, ""},
		{auth.Operator, nil, "dismiss"},
		{auth.Operator, &weirv1.Proposal{State: "refused"}, "dismiss"},
		{auth.Operator, &weirv1.Proposal{State: "proposed"}, "apply dismiss"},
		{auth.Operator, &weirv1.Proposal{State: "applied", Until: timestamppb.Now()}, "undo dismiss"},
	} {
		q := &request{Dashboard: &Dashboard{cfg: pageConfig{Config: Config{Clock: clock.NewSystem()}}}, Visitor: &visitor{}}
		q.Visitor.Roles = c.role
		q.clients = func(string) *directory.Clients { return new(directory.Clients) }
		var page strings.Builder
		if err := parts.ExecuteTemplate(&page, "incident", incidentCard{&weirv1.Incident{
			Id: "ab", Kind: "flood", State: "open", Proposal: c.proposal,
			Subjects: slices.Repeat([]*weirv1.IncidentSubject{{Attribute: "user", Value: "<script>"}}, 2000),
			Evidence: []*weirv1.IncidentEvidence{{What: "checks a second", Value: 1200, Baseline: 3}},
		}, q}); err != nil {
			t.Fatal(err)
		}
		text := page.String()
		offered := slices.DeleteFunc([]string{"apply", "undo", "dismiss"}, func(verb string) bool {
			return !strings.Contains(text, "/ui/security/ab/"+verb)
		})
		if got := strings.Join(offered, " "); got != c.want {
			t.Errorf("role %v, proposal %v: offers %q, want %q", c.role, c.proposal, got, c.want)
		}
		if len(text) > 4<<10 || strings.Contains(text, "<script>") || !strings.Contains(text, "and 1995 more") {
			t.Errorf("the card is large, or does not name five subjects as text:\n%.5000s", text)
		}
	}
}
