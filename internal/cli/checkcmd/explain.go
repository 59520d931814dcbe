package checkcmd

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/cli/settings"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// An Explanation says why the policies of a domain apply to a request, or do not.
type Explanation struct {
	Summary  string          `json:"summary"`         // in one sentence
	Hints    []string        `json:"hints,omitempty"` // what was probably meant
	Policies []policyVerdict `json:"policies"`        // by group, the domain's own before those of "*"

	*policy.Explanation // the node's, of which Policies are made
}

// A policyVerdict says what became of one policy in the contest of its group.
type policyVerdict struct {
	Domain  string `json:"domain"`
	Policy  string `json:"policy"`
	Group   string `json:"group"`
	Outcome string `json:"outcome"` // wins, shadow, loses, no_match or off
	Why     string `json:"why"`
}

// explainRequest has a node explain a request that got a verdict, and adds a summary and hints.
func explainRequest(ctx context.Context, n *nodes.Flags, in *weirv1.ExplainRequest, verdict *weirv1.CheckResponse) (*Explanation, error) {
	told, _, err := AskWhy(ctx, n, in)
	if err != nil {
		return nil, fmt.Errorf("explain: %w", err)
	}
	// The node tells the reason of the next request, which may find no room where this one did.
	told.Reason, told.By = weirv1.Word(verdict.GetReason()), verdict.GetBy()
	docs, err := documentsInForce(ctx, n, in.GetDomain())
	if err != nil {
		return nil, err
	}
	e, applied := &Explanation{Policies: []policyVerdict{}, Explanation: told}, 0
	for _, g := range told.Groups {
		for _, p := range g.Policies {
			e.Policies = append(e.Policies, policyVerdict{Domain: g.Domain, Policy: p.Policy, Group: g.Group, Outcome: p.Outcome, Why: p.Why})
			if p.Outcome == policy.Wins.String() {
				applied++
			}
		}
	}
	e.summarize(docs, in.GetDomain(), codec.Attributes(in.GetAttributes()), applied)
	return e, nil
}

// documentsInForce returns the documents of a node, in which hints look for the names that were meant.
func documentsInForce(ctx context.Context, n *nodes.Flags, domain string) ([]*document.Document, error) {
	r, err := nodes.Call(ctx, n, nodes.Service.GetPolicies, &weirv1.GetPoliciesRequest{})
	if status.Code(err) == codes.ResourceExhausted { // too many to be sent at once: look at this domain alone
		r, err = nodes.Call(ctx, n, nodes.Service.GetPolicies, &weirv1.GetPoliciesRequest{Domain: domain})
	}
	if err != nil {
		return nil, fmt.Errorf("explain: %w", err)
	}
	docs := make([]*document.Document, len(r.GetDocuments()))
	for i, d := range r.GetDocuments() {
		if docs[i], err = document.Parse(d.GetFile(), []byte(d.GetText())); err != nil {
			return nil, fmt.Errorf("explain: the node has a document that this version of weir cannot read: %w", err)
		}
	}
	return docs, nil
}

// summarize fills in Summary and Hints.
func (e *Explanation) summarize(docs []*document.Document, domain string, attributes []policy.Attribute, applied int) {
	var domains, named []string // all domains; the attributes that policies for this one name
	known := false
	for _, d := range docs {
		if d.Domain != document.Global {
			domains = append(domains, d.Domain)
		}
		if d.Domain != domain && d.Domain != document.Global {
			continue
		}
		known = known || d.Domain == domain
		for i := range d.Policies {
			for _, k := range d.Policies[i].Key {
				named = append(named, k.Attribute)
			}
			for _, c := range d.Policies[i].Match {
				named = append(named, c.Attribute)
			}
			for _, name := range []string{httpattr.NameMethod, httpattr.NamePath} {
				if d.Policies[i].RoutesName(name) {
					named = append(named, name)
				}
			}
			if c := d.Policies[i].When; c != nil {
				named = append(named, c.Names()...)
			}
		}
	}
	switch {
	case e.By != "" && applied == 0:
		e.Summary = fmt.Sprintf("no policy is evaluated: the request is %s by %s", e.Reason, e.By)
	case !known:
		e.Summary = fmt.Sprintf("there is no document for domain %q", domain)
		if meant := settings.Closest(domain, domains); meant != "" {
			e.Hints = append(e.Hints, fmt.Sprintf("did you mean domain %q?", meant))
		}
	case len(e.Policies) == 0:
		e.Summary = fmt.Sprintf("the document of domain %q has no policies: every request is allowed", domain)
	case applied == 0:
		e.Summary = fmt.Sprintf("none of the policies for domain %q applies to this request", domain)
	default:
		e.Summary = fmt.Sprintf("%d of the policies for domain %q apply", applied, domain)
		if applied == 1 {
			e.Summary = fmt.Sprintf("1 of the policies for domain %q applies", domain)
		}
	}
	for _, a := range attributes {
		if slices.Contains(named, a.Key) || a.Key == document.ClientIP {
			continue
		}
		if meant := settings.Closest(a.Key, named); meant != "" {
			e.Hints = append(e.Hints, fmt.Sprintf("no policy names attribute %q: did you mean %q?", a.Key, meant))
		}
	}
}

// briefPolicies is how many policies are shown if no explanation was asked for.
const briefPolicies = 10

// print prints the explanation below a verdict: whole, or only its first policies.
func (e *Explanation) print(s *console.Streams, whole bool) {
	s.Printf("  %s\n", e.Summary)
	for _, h := range e.Hints {
		s.Printf("  %s\n", h)
	}
	if whole {
		PrintExplanation(s, e.Explanation)
	}
	if whole || len(e.Policies) == 0 {
		return
	}
	t := console.Table{Head: []string{"POLICY", "OUTCOME", "WHY"}}
	for _, p := range e.Policies[:min(briefPolicies, len(e.Policies))] {
		name := p.Policy
		if p.Domain == document.Global {
			name = "*/" + name
		}
		t.Add(name, p.Outcome, p.Why)
	}
	s.Printf("\n")
	t.Print(s.Out, "  ")
	if more := len(e.Policies) - len(t.Rows); more > 0 {
		s.Printf("  and %s more: --explain shows all\n", console.Grouped(more))
	}
}
