package doctorcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/file/atomicfile"
	"github.com/weir-io/weir/internal/watch/alert"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A bundle is the file of a bug report.
type bundle struct {
	Saved    time.Time                  `json:"saved"`
	Missing  []string                   `json:"missing"` // the members without a report
	Problems []alertEntry               `json:"problems"`
	Alerts   []alertEntry               `json:"alerts"`
	Members  json.RawMessage            `json:"members"`
	Nodes    map[string]json.RawMessage `json:"nodes"`
}

// An alertEntry is an alert or a problem without its texts, which may have names in them.
type alertEntry struct {
	Name     string            `json:"name"`
	Severity string            `json:"severity"`
	State    string            `json:"state,omitempty"`
	Since    time.Time         `json:"since,omitzero"`
	Labels   map[string]string `json:"labels,omitempty"`
}

// saveBundle writes the bundle. via is nil if no node answers.
func saveBundle(ctx context.Context, s *console.Streams, via *nodes.Flags, found *weirv1.DiagnoseResponse, path string) error {
	if via == nil {
		return errors.New("--bundle: nothing was saved, because no node responds")
	}
	members, err := nodes.Call(ctx, via, nodes.Service.ListMembers, &weirv1.ListMembersRequest{})
	if err != nil {
		return fmt.Errorf("--bundle: %w", err)
	}
	alerts, err := nodes.Call(ctx, via, nodes.Service.ListAlerts, &weirv1.ListAlertsRequest{})
	if err != nil {
		return fmt.Errorf("--bundle: %w", err)
	}
	ids := found.GetNodes()
	reports, errs := make([]*weirv1.GetNodeReportResponse, len(ids)), make([]error, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() {
			reports[i], errs[i] = nodes.Call(ctx, via, nodes.Service.GetNodeReport, &weirv1.GetNodeReportRequest{NodeId: id})
		})
	}
	asking.Wait()

	names := aliases{}
	b := bundle{
		Saved: time.Now().UTC(), Missing: append([]string{}, found.GetMissing()...), Problems: []alertEntry{}, Alerts: []alertEntry{},
		Members: names.inMembers(members), Nodes: map[string]json.RawMessage{},
	}
	for _, p := range found.GetProblems() {
		b.Problems = append(b.Problems, alertEntry{Name: p.GetName(), Severity: p.GetSeverity(), Labels: names.inLabels(p.GetLabels())})
	}
	for _, a := range alerts.GetAlerts() {
		if a.GetState() != alert.Inactive {
			b.Alerts = append(b.Alerts,
				alertEntry{a.GetName(), a.GetSeverity(), a.GetState(), a.GetSince().AsTime(), names.inLabels(a.GetLabels())})
		}
	}
	for i, id := range ids {
		switch {
		case nodes.Refused(errs[i]):
			return fmt.Errorf("--bundle: %w", errs[i])
		case errs[i] != nil:
			b.Missing = append(b.Missing, id)
		default:
			b.Nodes[id] = names.inReport(reports[i])
		}
	}
	text, err := json.MarshalIndent(b, "", " ")
	if err == nil {
		err = atomicfile.Write(path, append(text, '\n'))
	}
	if err != nil {
		return fmt.Errorf("--bundle: %w", err)
	}
	s.Note("saved the reports of %s in %s", console.Counted(len(b.Nodes), "node"), path)
	if len(b.Missing) > 0 {
		s.Warn("the bundle has no report of %s", strings.Join(b.Missing, ", "))
	}
	return nil
}

// ownLabels are the labels whose values are weir's own words, numbers, or the ids of nodes. All others get aliases.
var ownLabels = strings.Fields(`action entry how instance kind le limited member mode now op outcome path peer quantile reason
	result setting severity state use version what where why`)

// aliases numbers the values of each label, so that a name has the same alias in all of a bundle.
type aliases map[string]map[string]int

func (a aliases) of(label, value string) string {
	builtIn := slices.Contains([]string{"", "_none", "_other", "_unknown", "_node", "_inline"}, value)
	if builtIn || slices.Contains(ownLabels, label) {
		return value
	}
	if a[label] == nil {
		a[label] = map[string]int{}
	}
	if a[label][value] == 0 {
		a[label][value] = len(a[label]) + 1
	}
	return fmt.Sprint(label, "-", a[label][value])
}

func (a aliases) inLabels(labels map[string]string) map[string]string {
	out := map[string]string{}
	for label, value := range labels {
		out[label] = a.of(label, value)
	}
	return out
}

func (a aliases) inMembers(list *weirv1.ListMembersResponse) json.RawMessage {
	list = proto.CloneOf(list)
	for _, m := range slices.Concat(list.GetMembers(), list.GetOthers()) {
		for i, document := range m.GetQuarantined() {
			domain, version, _ := strings.Cut(document, "@")
			m.Quarantined[i] = a.of("domain", domain) + "@" + version
		}
	}
	return render.JSON(list)
}

var labelPair = regexp.MustCompile(`(\w+)="((?:[^"\\]|\\.)*)"`)

func (a aliases) inReport(report *weirv1.GetNodeReportResponse) json.RawMessage {
	for i, line := range report.GetMetrics() {
		report.Metrics[i] = labelPair.ReplaceAllStringFunc(line, func(pair string) string {
			parts := labelPair.FindStringSubmatch(pair)
			return parts[1] + `="` + a.of(parts[1], parts[2]) + `"`
		})
	}
	return render.JSON(report)
}
