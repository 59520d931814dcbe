// Package doctorcmd has the command weir doctor, which prints what is wrong and saves what a bug report needs.
package doctorcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/manual"
	"github.com/weir-io/weir/internal/watch/alert"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Doctor is the command weir doctor.
type Doctor struct {
	nodes.Flags
	Verbose bool   `short:"v" help:"Also list what was checked, and whether it holds."`
	Bundle  string `placeholder:"FILE" help:"Also save what a bug report needs from all nodes, as JSON."`
}

// Help is shown by --help.
func (Doctor) Help() string {
	return `Asks all members, and prints only what is wrong, the worst first: its cause, who sees it, its effect on users, and what to do next. It needs no leader. It exits 0 if all is well, and 3 if there is a problem or a node without a successor does not respond. A note is about a state that harms no check now, and does not change the exit code. Give the addresses of all nodes, since each may see something else.

The bundle has versions, settings, members, alerts, metrics and goroutines. It has no secrets or keys, and numbers stand for the names of domains, policies, lists and callers. It does have the ids and addresses of the nodes.

Examples:

  weir doctor --addr n1:7070,n2:7070,n3:7070
  weir doctor --verbose
  weir doctor --bundle weir.json`
}

// Run prints the problems.
func (c *Doctor) Run(ctx context.Context, s *console.Streams) error {
	found, via, err := c.diagnose(ctx)
	if err != nil {
		return err
	}
	if s.JSON {
		err = s.PrintJSON(json.RawMessage(render.JSON(found)))
	} else {
		if c.Verbose {
			printPromises(s, found)
		}
		printProblems(s, found)
	}
	if err == nil && c.Bundle != "" {
		err = saveBundle(ctx, s, via, found, c.Bundle)
	}
	if err == nil && len(found.GetProblems())+len(alert.MissingWithoutSuccessor(found)) > 0 {
		return console.Denied
	}
	return err
}

// diagnose asks all addresses at once, so that a node that hangs delays nothing. It returns what their nodes see
// together, and the flags that reach a node which has heard most of them. If no node can be reached, that is the
// problem, and the flags are nil.
func (c *Doctor) diagnose(ctx context.Context) (found *weirv1.DiagnoseResponse, via *nodes.Flags, _ error) {
	if err := c.Load(); err != nil {
		return nil, nil, err
	}
	answers, errs := make([]*weirv1.DiagnoseResponse, len(c.Addr)), make([]error, len(c.Addr))
	each := make([]nodes.Flags, len(c.Addr))
	var asking sync.WaitGroup
	for i := range c.Addr {
		each[i] = c.Flags
		each[i].Addr = c.Addr[i : i+1]
		asking.Go(func() {
			answers[i], errs[i] = nodes.Call(ctx, &each[i], nodes.Service.Diagnose, &weirv1.DiagnoseRequest{})
		})
	}
	asking.Wait()
	if cluster := largestCluster(answers); len(cluster) > 0 {
		found, via = merge(answers, cluster), &each[cluster[0]]
		found.Problems = append(found.Problems, unreached(errs, found)...)
		for i, answer := range answers {
			if answer != nil && !slices.Contains(cluster, i) {
				found.Problems = append(found.Problems, stranger(c.Addr[i], answer, found))
			}
		}
		return found, via, nil
	}
	all := errors.Join(errs...)
	for _, err := range errs {
		code := status.Code(err)
		if nodes.Refused(err) || code != codes.Unavailable && code != codes.DeadlineExceeded {
			return nil, nil, all
		}
	}
	return &weirv1.DiagnoseResponse{Missing: c.Addr, Problems: []*weirv1.ClusterProblem{{
		Name: "WeirNodeDown", Severity: "critical", Cause: strings.ReplaceAll(fmt.Sprint(all), "\n", "; "),
		Effect: "Clients that know no other node get no verdicts. The rest of the cluster may be healthy.",
		Next:   "Ask another node with `weir doctor --addr HOST:PORT`, and read the log of this one.",
	}}}, nil, nil
}

// largestCluster returns the places of the answers that come from the cluster of which most nodes have answered. The first
// one has heard most nodes. An address that gave no answer has nil.
func largestCluster(answers []*weirv1.DiagnoseResponse) (places []int) {
	var first *weirv1.DiagnoseResponse
	for i, answer := range answers {
		if answer != nil && (first == nil || weight(answer) > weight(first)) {
			first, places = answer, []int{i}
		}
	}
	together := alert.CannotFormCluster(answers) || alert.RefuseEachOther(answers...)
	for i, answer := range answers {
		if answer == nil || answer == first {
			continue
		}
		if together || (knows(answer, first) && knows(first, answer)) {
			places = append(places, i)
		}
	}
	return places
}

// weight tells a cluster from a node that waits to join one: it counts the nodes of an answer, and then its leader.
func weight(answer *weirv1.DiagnoseResponse) int {
	return 2*len(answer.GetNodes()) + min(len(answer.GetLeader()), 1)
}

// knows reports whether some node of another answer is a member by this one. A caller that is limited to domains gets no nodes.
func knows(answer, other *weirv1.DiagnoseResponse) bool {
	members := slices.Concat(answer.GetNodes(), answer.GetMissing())
	return len(members) == 0 || slices.ContainsFunc(other.GetNodes(), func(id string) bool { return slices.Contains(members, id) })
}

// merge returns what the answers at some places say together.
func merge(answers []*weirv1.DiagnoseResponse, places []int) *weirv1.DiagnoseResponse {
	var views []*weirv1.DiagnoseResponse
	for _, i := range places {
		views = append(views, answers[i])
	}
	return alert.Merge(views...)
}

// unreached returns a problem for each address that gave no answer, unless members that are missing may explain them
// all. Members ask each other at their peer addresses, so they do not notice that clients cannot reach one of them.
func unreached(errs []error, found *weirv1.DiagnoseResponse) (problems []*weirv1.ClusterProblem) {
	for _, err := range errs {
		if err != nil {
			problems = append(problems, &weirv1.ClusterProblem{
				Name: "WeirNodeDown", Severity: "warning", Cause: err.Error(),
				Effect: "Clients that know only this address may get no verdicts.",
				Next:   "Compare the address with those of `weir cluster members`, and check the network path to it.",
			})
		}
	}
	if len(problems) <= len(found.GetMissing()) {
		return nil
	}
	return problems
}

// stranger returns the problem of a node that is no member of the cluster. The members do not know of a node that could not
// join, or that has founded a cluster of its own.
func stranger(addr string, answer, cluster *weirv1.DiagnoseResponse) *weirv1.ClusterProblem {
	why := "it belongs to a cluster that " + answer.GetLeader() + " leads"
	if answer.GetLeader() == "" && len(answer.GetProblems()) > 0 {
		why = answer.GetProblems()[0].GetCause()
	}
	return &weirv1.ClusterProblem{
		Name: "WeirNodeMissing", Severity: "critical", Troubles: alert.TroublesOf(answer),
		Cause:  fmt.Sprintf("the node at %s is apart from %s: %s", addr, strings.Join(cluster.GetNodes(), ", "), why),
		Effect: "Clients that call it get no verdicts, or verdicts by other policies and counts.",
		Next: "Compare its join, keys and certificates with the members', and run `weir doctor --addr " + addr + "`. " +
			"A node that has founded its own cluster needs an empty data directory to join.",
	}
}

// printPromises lists what was checked.
func printPromises(s *console.Streams, found *weirv1.DiagnoseResponse) {
	for _, p := range found.GetPromises() {
		line := p.GetText()
		if p.GetNote() != "" {
			line += " (" + p.GetNote() + ")"
		}
		s.Printf("%-8s %s\n", printable.Text(p.GetState()), printable.Text(line))
	}
	if len(found.GetPromises()) > 0 {
		s.Printf("\n")
	}
}

// unconfirmed returns why a promise was not seen to hold although there is no problem, or "".
func unconfirmed(found *weirv1.DiagnoseResponse) string {
	for _, p := range found.GetPromises() {
		switch p.GetState() {
		case alert.Pending:
			return p.GetNote() + "; that is a problem if it goes on for a minute"
		case alert.Unknown:
			return "some checks are " + p.GetNote()
		}
	}
	return ""
}

// docsCommand returns the command that shows a runbook, or "" if there is none.
func docsCommand(runbookURL string) string {
	if runbookURL == "" {
		return ""
	}
	return "weir docs " + strings.NewReplacer("docs/", "", ".md", "", "#", " ").Replace(manual.PageOf(runbookURL))
}

func printProblems(s *console.Streams, found *weirv1.DiagnoseResponse) {
	for i, p := range slices.Concat(found.GetProblems(), found.GetNotes()) {
		if i > 0 {
			s.Printf("\n")
		}
		s.Printf("%s: %s\n", printable.Text(p.GetSeverity()), printable.Text(p.GetCause()))
		line := func(name, text string) {
			if text != "" {
				s.Printf("  %-8s %s\n", name, printable.Text(text))
			}
		}
		if len(p.GetSeenBy()) > 0 && len(found.GetNodes()) > 1 {
			line("seen by", strings.Join(p.GetSeenBy(), ", "))
		}
		for _, logged := range alert.TroubleLines(p) {
			line("log", logged)
		}
		line("effect", p.GetEffect())
		line("next", p.GetNext())
		if p.GetSince() != nil {
			line("since", p.GetSince().AsTime().Format(time.RFC3339))
		}
		if p.GetSilenced() {
			line("alert", p.GetName()+" is silenced")
		}
		line("runbook", p.GetRunbookUrl())
		line("manual", docsCommand(p.GetRunbookUrl()))
	}
	if len(found.GetProblems()) == 0 && len(found.GetNotes()) > 0 {
		s.Printf("\n")
	}
	switch missing := printable.Text(strings.Join(alert.MissingWithoutSuccessor(found), ", ")); {
	case missing != "" && len(found.GetProblems()) > 0:
		s.Printf("\ncould not ask %s\n", missing)
	case missing != "":
		s.Printf("could not ask %s, which may be slow or starting: the other nodes have no problem\n", missing)
	case len(found.GetProblems()) > 0:
	case len(found.GetNodes()) == 0:
		s.Printf("no problem in your domains; your credential does not show the rest of the cluster\n")
	case unconfirmed(found) != "":
		s.Printf("no problem so far, but %s\n", printable.Text(unconfirmed(found)))
	case len(found.GetNotes()) > 0:
		s.Printf("otherwise ")
		fallthrough
	default:
		s.Printf("all is well: %s, led by %s\n", console.Counted(len(found.GetNodes()), "node"), printable.Text(found.GetLeader()))
	}
}
