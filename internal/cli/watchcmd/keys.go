package watchcmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// WatchedKeys is this package's part of `weir keys`.
type WatchedKeys struct {
	Top    topCmd    `cmd:"" help:"Show the busiest or the most denied keys."`
	Forget forgetCmd `cmd:"" help:"Erase one person's data from usage and violations."`
	Purge  purgeCmd  `cmd:"" help:"Delete the rows of some keys from the ledger."`
}

type topCmd struct {
	nodes.Flags
	By     string `placeholder:"WHAT" help:"checks or denied (default checks)."`
	Window string `placeholder:"SPAN" help:"1m, 10m, 1h or 24h (default 10m)."`
	Domain string `placeholder:"NAME" help:"Only keys of this domain's policies."`
	Policy string `placeholder:"NAME" help:"Only keys of policies with this name."`
	Limit  uint32 `placeholder:"N" help:"Maximum number of keys, up to 1000 (default 20)."`
}

// Help is shown by --help.
func (topCmd) Help() string {
	return `Prints the top keys of all nodes. MARGIN says how far the count that --by names may be off. DENIED of a shadow policy is what it would have denied. A value that begins with # is the hash of a secret.

Examples:

  weir keys top
  weir keys top --by denied --window 1h --domain shop --policy per-user`
}

// Run prints the keys.
func (c *topCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := ask(ctx, &c.Flags, nodes.Service.GetTopKeys, &weirv1.GetTopKeysRequest{
		By: c.By, Window: c.Window, Domain: c.Domain, Policy: c.Policy, Limit: c.Limit,
	})
	if err != nil {
		return err
	}
	warnIncomplete(s, r)
	warnSampled(s, r.GetLookedAt())
	if s.JSON {
		return printJSON(s, r)
	}
	if len(r.GetKeys()) == 0 {
		what := "met a policy"
		if strings.EqualFold(c.By, "denied") {
			what = "was denied"
		}
		s.Note("no key %s in the last %s%s: try a longer --window; a node that restarts forgets its keys",
			what, cmp.Or(c.Window, "10m"), filtered("domain", c.Domain, "policy", c.Policy))
		return nil
	}
	t := console.Table{Head: []string{"POLICY", "MODE", "CHECKS", "DENIED", "MARGIN", "KEY"}}
	for _, k := range r.GetKeys() {
		t.Add(k.GetDomain()+"/"+k.GetPolicy(), k.GetMode(), console.Grouped(k.GetChecks()), console.Grouped(k.GetDenied()),
			console.Grouped(k.GetError()), namedKey(k))
	}
	t.Print(s.Out, "")
	return nil
}

type forgetCmd struct {
	nodes.Flags
	Pair   string `arg:"" name:"attribute" placeholder:"NAME=VALUE" help:"The attribute and its value, such as user=42."`
	Domain string `placeholder:"NAME" help:"Only in this domain; default: all domains that the caller may access."`
}

// Help is shown by --help.
func (forgetCmd) Help() string {
	return `Erases the top keys, usage and violations with one value of an attribute, on all nodes. Give a secret itself, not its hash. Limits and their counts stay, and so do the files of the decision log. Later exports have the bills of the value without a payer, so the command prints the amounts that may not be billed yet. Exits 1 if a member did not respond.

Examples:

  weir keys forget user=42
  weir keys forget client_ip=203.0.113.9 --domain shop`
}

// Run erases the value.
func (c *forgetCmd) Run(ctx context.Context, s *console.Streams) error {
	name, value, _ := strings.Cut(c.Pair, "=")
	if name == "" || value == "" {
		return console.Usage("%q is not NAME=VALUE: write it as user=42", c.Pair)
	}
	r, err := ask(ctx, &c.Flags, nodes.Service.Forget, &weirv1.ForgetRequest{Attribute: name, Value: value, Domain: c.Domain})
	if err != nil {
		return err
	}
	if s.JSON {
		err = printJSON(s, r)
	} else {
		s.Printf("entries erased on %s: %s\n", cmp.Or(strings.Join(r.GetNodes(), ", "), "no node"), console.Grouped(r.GetErased()))
	}
	warnOfUnbilled(s, r)
	if missing := r.GetMissing(); err == nil && len(missing) > 0 {
		return fmt.Errorf("not erased on %s (%s): run this again when all members respond", strings.Join(missing, ", "), whyMissing)
	}
	return err
}

// warnOfUnbilled prints the amounts whose payer was erased.
func warnOfUnbilled(s *console.Streams, r *weirv1.ForgetResponse) {
	for _, domain := range slices.Sorted(maps.Keys(r.GetBills())) {
		for _, row := range r.GetBills()[domain].GetRows() {
			state := "not billed yet"
			if row.GetClosedAt() != "" {
				state = "not billed unless it was exported after " + row.GetClosedAt()
			}
			s.Warn("%s: %s %s of %s/%s/%s from %s to %s: later exports have no payer for it", state, console.Grouped(row.GetUsed()),
				row.GetUnit(), domain, row.GetPolicy(), row.GetLimitName(), row.GetFrom(), row.GetTo())
		}
	}
	if unread := r.GetUnreadDomains(); len(unread) > 0 {
		s.Warn("not all bills of %s could be read, so further use may have lost its payer", strings.Join(unread, ", "))
	}
}
