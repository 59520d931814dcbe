package policycmd

import (
	"context"
	"os"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/cli/checkcmd"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type explainCmd struct {
	nodes.Flags
	input.Request
	input.OfCustomer
	input.Records
	input.Geo
	Hits     uint32   `default:"1" help:"What the request costs."`
	At       string   `placeholder:"INSTANT" help:"Time of the request, such as 2027-03-01T08:00:00Z; default: now."`
	Policies []string `short:"f" name:"file" placeholder:"FILE" help:"Documents to use instead of the active ones for their domains."`
	Version  uint64   `placeholder:"N" help:"Look at the domain as it was at this policy version."`
	Offline  bool     `help:"Do not contact a node: use only the documents of -f and the records of --clients and --lists."`
}

// Help is shown by --help.
func (explainCmd) Help() string {
	return `Shows which policy of each group applies, and why the others do not. Also shows which limits the request counts against, which node counts them, and what is known about the client. Consumes nothing.

Examples:

  weir policy explain shop-api client=acme path=/v1/orders/7
  weir policy explain shop-api --customer Acme path=/v1/orders/7
  weir policy explain shop-api client=acme --at 2027-03-01T23:00:00+01:00
  weir policy explain shop-api client=acme -f new.yaml --offline`
}

// Run explains.
func (c *explainCmd) Run(ctx context.Context, s *console.Streams) error {
	if !c.Offline {
		if err := c.Load(); err != nil {
			return err
		}
	}
	domain, attributes, err := c.ReadOwn(!c.Offline && c.HasCredential())
	if err != nil {
		return err
	}
	var at time.Time
	if c.At != "" {
		if at, err = filetext.Time(c.At); err != nil {
			return console.Usage("--at: %v", err)
		}
	}
	if c.Offline && len(c.Policies) == 0 {
		return console.Usage("--offline: there are no policies: give them with -f")
	}
	if c.Offline && c.Customer != "" {
		return console.Usage("--customer asks a node: with --offline, give the client's attribute")
	}
	if c.Version != 0 && len(c.Policies) > 0 {
		return console.Usage("--version and -f: give one of them")
	}
	if !c.Offline && len(c.Clients)+len(c.Lists) > 0 {
		return console.Usage("--clients and --lists go with --offline: a node has its own records")
	}
	if !c.Offline && len(c.GeoDB) > 0 && os.Getenv("WEIR_GEO_DB") == "" { // the variable may be meant for the node
		return console.Usage("--geo-db goes with --offline: a node has its own databases")
	}
	var e *policy.Explanation
	var verdict *weirv1.CheckResponse
	if c.Offline {
		e, err = c.offline(s, domain, attributes, at)
	} else {
		e, verdict, err = c.ask(ctx, s, domain, attributes, at)
	}
	if err != nil {
		return err
	}
	if s.JSON {
		answer := struct {
			*policy.Explanation
			Verdict *body.Verdict `json:"verdict,omitempty"`
		}{Explanation: e}
		if verdict != nil {
			answer.Verdict = new(body.OfCheck(verdict))
		}
		return s.PrintJSON(answer)
	}
	if verdict != nil {
		checkcmd.PrintVerdict(s, verdict)
	}
	checkcmd.PrintExplanation(s, e)
	return nil
}

// ask has a node explain.
func (c *explainCmd) ask(ctx context.Context, s *console.Streams, domain string, attributes []*weirv1.Attribute, at time.Time) (*policy.Explanation, *weirv1.CheckResponse, error) {
	in := &weirv1.ExplainRequest{Domain: domain, Attributes: attributes, Hits: c.Hits, Version: c.Version, Customer: c.Customer}
	if !at.IsZero() {
		in.At = timestamppb.New(at)
	}
	if len(c.Policies) > 0 {
		texts, err := input.Documents(s, c.Policies)
		if err != nil {
			return nil, nil, err
		}
		if in.Documents, err = loaded(texts); err != nil {
			return nil, nil, err
		}
	}
	return checkcmd.AskWhy(ctx, &c.Flags, in)
}

// offline explains by what files have.
func (c *explainCmd) offline(s *console.Streams, domain string, sent []*weirv1.Attribute, at time.Time) (*policy.Explanation, error) {
	texts, err := input.Documents(s, c.Policies)
	if err != nil {
		return nil, err
	}
	docs, snapshot, err := compiled(texts)
	if err != nil {
		return nil, err
	}
	table, err := c.Table(s)
	if err != nil {
		return nil, err
	}
	geography, err := c.Geography()
	if err != nil {
		return nil, err
	}
	c.WarnOfUnused(s, table, domain)
	c.WarnOfGeo(s, docs, table, domain, func(name string) bool {
		return slices.ContainsFunc(sent, func(a *weirv1.Attribute) bool { return a.GetKey() == name })
	})
	attributes := codec.Attributes(sent)
	for i := range attributes {
		if a := &attributes[i]; a.Key == document.ClientIP {
			if a.Value, err = pattern.CanonicalIP(a.Value); err != nil {
				return nil, console.Usage("client_ip: %v", err)
			}
		}
	}
	f := policy.Facts{Now: clock.NewSystem().Now(), Records: table, Geography: geography}
	if !at.IsZero() {
		f.Now = at.UnixNano()
	}
	return snapshot.ExplainRequest(f, domain, attributes, int64(c.Hits)), nil
}

// compiled returns the documents of texts and their policies, which may need records.
func compiled(texts []document.Source) ([]*document.Document, *policy.Snapshot, error) {
	docs, err := document.Load(texts)
	if err != nil {
		return nil, nil, err
	}
	snapshot, _, err := policy.Compile(nil, docs, 1, policy.Secret{})
	return docs, snapshot, err
}
