package policycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/policy/document"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// inForce returns the documents of a domain, or of all for "", at one policy version.
func inForce(ctx context.Context, flags *nodes.Flags, domain string) (*weirv1.GetPoliciesResponse, error) {
	const attempts = 5
	for range attempts {
		in := &weirv1.GetPoliciesRequest{Domain: domain, Cursor: new("")}
		all, err := nodes.Call(ctx, flags, nodes.Service.GetPolicies, in)
		for err == nil && all.GetNext() != "" {
			in.Cursor = new(all.GetNext())
			var page *weirv1.GetPoliciesResponse
			if page, err = nodes.Call(ctx, flags, nodes.Service.GetPolicies, in); page.GetPolicyHash() != all.GetPolicyHash() {
				break
			}
			all.Documents, all.Next = append(all.Documents, page.GetDocuments()...), page.GetNext()
		}
		if err != nil || all.GetNext() == "" {
			return all, err
		}
	}
	return nil, errors.New("the documents keep changing while they are read: try again, or name one domain")
}

type listCmd struct {
	nodes.Flags
	Domain   string `arg:"" optional:"" help:"Only this domain; default: all domains."`
	InDomain string `name:"domain" placeholder:"NAME" help:"The domain, as an alternative to the argument."`
}

// Help is shown by --help.
func (listCmd) Help() string {
	return `Prints one policy per line, with the policy version that last changed its domain.

Example:

  weir policy list shop-api`
}

// A listedPolicy is one row of weir policy list.
type listedPolicy struct {
	Domain  string   `json:"domain"`
	Name    string   `json:"name"`
	Mode    string   `json:"mode"`
	Key     []string `json:"key"`
	Limits  []string `json:"limits"` // none = unlimited
	Version uint64   `json:"version"`
}

// Run lists the policies.
func (c *listCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := inForce(ctx, &c.Flags, cmp.Or(c.InDomain, c.Domain))
	if err != nil {
		return err
	}
	warnOfQuarantine(s, r)
	rows := []listedPolicy{}
	for _, d := range r.GetDocuments() {
		doc, err := document.Parse(d.GetDomain(), []byte(d.GetText()))
		if err != nil {
			return fmt.Errorf("this release cannot read an active document; weir policy get prints it: %w", err)
		}
		for _, p := range doc.Policies {
			row := listedPolicy{doc.Domain, p.Name, p.Mode.String(), []string{}, []string{}, d.GetVersion()}
			for _, k := range p.Key {
				row.Key = append(row.Key, k.Attribute)
			}
			for _, l := range p.Limits {
				row.Limits = append(row.Limits, l.String())
			}
			rows = append(rows, row)
		}
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"policies": rows, "policy_version": r.GetPolicyVersion()})
	}
	table := console.Table{Head: []string{"DOMAIN", "POLICY", "MODE", "KEY", "LIMITS", "VERSION"}}
	for _, p := range rows {
		key, limits := cmp.Or(strings.Join(p.Key, ","), "-"), cmp.Or(strings.Join(p.Limits, "; "), "unlimited")
		table.Add(p.Domain, p.Name, p.Mode, key, limits, fmt.Sprint(p.Version))
	}
	table.Print(s.Out, "")
	return nil
}

func warnOfQuarantine(s *console.Streams, r *weirv1.GetPoliciesResponse) {
	for _, q := range r.GetQuarantined() {
		s.Warn("this node has quarantined version %d of %s: %s", q.GetVersion(), q.GetDomain(), q.GetReason())
	}
}

type deleteCmd struct {
	nodes.EachRegion
	Domain    string  `arg:"" optional:"" help:"The domain whose policies are removed."`
	InDomain  string  `name:"domain" placeholder:"NAME" help:"The domain, as an alternative to the argument."`
	Yes       bool    `short:"y" help:"Do not ask for confirmation."`
	DryRun    bool    `help:"Print the plan only."`
	IfVersion *uint64 `placeholder:"N" help:"Refuse if the domain changed after this policy version."`
	Reason    string  `placeholder:"TEXT" help:"Reason to record in the history."`
	forceFlag
}

// Help is shown by --help.
func (deleteCmd) Help() string {
	return `Prints the plan and asks for confirmation. The domain's clients and lists stay, and weir policy rollback brings the policies back. To remove one policy, apply the document without it.

Exits 0 when the policies are removed, 1 when the domain has no document, 3 when you decline.

Example:

  weir policy delete shop-api --reason "the shop has closed"`
}

// Run plans, asks and empties the domain.
func (c *deleteCmd) Run(ctx context.Context, s *console.Streams) error {
	if (c.Domain == "") == (c.InDomain == "") {
		return console.Usage("name one domain, as weir policy delete shop-api")
	}
	domain := cmp.Or(c.InDomain, c.Domain)
	if _, err := inForce(ctx, &c.Flags, domain); err != nil {
		return err
	}
	req := &weirv1.ApplyPoliciesRequest{
		Documents: []*weirv1.Document{{Domain: domain, Text: fmt.Sprintf("domain: %q\npolicies: []\n", domain)}},
		IfVersion: c.IfVersion, Actor: input.Actor(), ChangeReason: c.Reason, Force: c.Force,
	}
	return Change(ctx, s, &c.Flags, req, c.Yes, c.DryRun)
}
