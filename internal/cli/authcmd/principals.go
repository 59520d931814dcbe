package authcmd

import (
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type putCmd struct {
	nodes.Flags
	Name string `arg:"" help:"The principal."`
	rights
	Reason string `placeholder:"TEXT" help:"Reason to record in the audit log."`
}

// Help is shown by --help.
func (putCmd) Help() string {
	return `Sets the roles, domains and expiry of a principal, and makes it if it is new. Without --expires, any earlier expiry is removed. Its keys stay, and have the new rights at once. A client certificate with the same name authenticates as the principal: weir cert client makes one.

Example:

  weir auth put envoy --role limiter --domain edge --expires 365d`
}

// Run makes or changes a principal.
func (c *putCmd) Run(ctx context.Context, s *console.Streams) error {
	if len(c.Role) == 0 || len(c.Domain) == 0 {
		return console.Usage("give --role and --domain: they replace those that the principal has")
	}
	if err := c.check(); err != nil {
		return err
	}
	p, err := nodes.Call(ctx, &c.Flags, nodes.Service.PutPrincipal, &weirv1.PutPrincipalRequest{
		Name: c.Name, Roles: c.Role, Domains: c.Domain, ExpiresIn: c.expiresIn(), Actor: input.Actor(), ChangeReason: c.Reason,
	})
	if err != nil {
		return nodes.Misasked(err)
	}
	if s.JSON {
		return s.PrintJSON(jsonOf(p))
	}
	s.Printf("%s\n", describe(p))
	return nil
}

type deleteCmd struct {
	nodes.Flags
	Name   string `arg:"" help:"The principal."`
	Reason string `placeholder:"TEXT" help:"Reason to record in the audit log."`
}

// Help is shown by --help.
func (deleteCmd) Help() string {
	return `Removes a principal and revokes its keys. Its client certificates stop working too, until a principal of the same name is made again.

Example:

  weir auth delete envoy --reason "the host was lost"`
}

// Run removes a principal.
func (c *deleteCmd) Run(ctx context.Context, s *console.Streams) error {
	in := &weirv1.DeletePrincipalRequest{Name: c.Name, Actor: input.Actor(), ChangeReason: c.Reason}
	if _, err := nodes.Call(ctx, &c.Flags, nodes.Service.DeletePrincipal, in); err != nil {
		return nodes.Misasked(err)
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"name": c.Name, "deleted": true})
	}
	s.Printf("principal %s is deleted\n", c.Name)
	return nil
}

type listCmd struct{ nodes.Flags }

// Help is shown by --help.
func (listCmd) Help() string {
	return `Lists the principals as one node has them, with a line for each key. Secrets are not stored, and so not shown. Callers with OIDC tokens are not listed.

Example:

  weir auth list --key-file admin.key`
}

// Run lists the principals.
func (c *listCmd) Run(ctx context.Context, s *console.Streams) error {
	all := []principalJSON{}
	table := console.Table{Head: []string{"NAME", "ROLES", "DOMAINS", "KEY", "CREATED", "EXPIRES"}}
	for in := (&weirv1.ListPrincipalsRequest{}); ; {
		r, err := nodes.Call(ctx, &c.Flags, nodes.Service.ListPrincipals, in)
		if err != nil {
			return err
		}
		for _, p := range r.GetPrincipals() {
			all = append(all, jsonOf(p))
			addRows(&table, p)
		}
		if in.Cursor = r.GetNextCursor(); in.Cursor == "" {
			break
		}
	}
	switch {
	case s.JSON:
		return s.PrintJSON(all)
	case len(all) == 0:
		s.Printf("there are no principals: weir auth bootstrap makes the first\n")
	default:
		table.Print(s.Out, "")
	}
	return nil
}

func addRows(table *console.Table, p *weirv1.Principal) {
	roles, domains := strings.Join(p.GetRoles(), ","), strings.Join(p.GetDomains(), ",")
	if len(p.GetKeys()) == 0 {
		table.Add(p.GetName(), roles, domains, "none", "-", end(p.GetExpires(), p.GetExpired()))
	}
	for _, k := range p.GetKeys() {
		table.Add(p.GetName(), roles, domains, k.GetId(), moment(k.GetCreated()), end(k.GetExpires(), k.GetExpired()))
	}
}

func describe(p *weirv1.Principal) string {
	return "principal " + p.GetName() + ": roles " + strings.Join(p.GetRoles(), ",") + ", domains " + strings.Join(p.GetDomains(), ",") +
		", expires " + end(p.GetExpires(), p.GetExpired())
}

// end says when a key or principal ends.
func end(t *timestamppb.Timestamp, expired bool) string {
	switch {
	case t == nil:
		return "never"
	case expired:
		return moment(t) + " (expired)"
	}
	return moment(t)
}

// moment writes a time, and nothing for nil.
func moment(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	return t.AsTime().Format(time.RFC3339)
}

// A principalJSON is a principal as -o json prints it.
type principalJSON struct {
	Name    string    `json:"name"`
	Roles   []string  `json:"roles"`
	Domains []string  `json:"domains"`
	Expires string    `json:"expires,omitempty"`
	Expired bool      `json:"expired"`
	Keys    []keyJSON `json:"keys"`
}

type keyJSON struct {
	ID      string `json:"id"`
	Created string `json:"created"`
	Expires string `json:"expires,omitempty"`
	Expired bool   `json:"expired"`
}

func jsonOf(p *weirv1.Principal) principalJSON {
	out := principalJSON{
		Name: p.GetName(), Roles: p.GetRoles(), Domains: p.GetDomains(), Expires: moment(p.GetExpires()), Expired: p.GetExpired(), Keys: []keyJSON{},
	}
	for _, k := range p.GetKeys() {
		out.Keys = append(out.Keys, keyJSON{ID: k.GetId(), Created: moment(k.GetCreated()), Expires: moment(k.GetExpires()), Expired: k.GetExpired()})
	}
	return out
}
