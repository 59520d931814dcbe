package policycmd

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type rulesCmd struct {
	nodes.Flags
	fileArgs
	Domain string `placeholder:"NAME" help:"The domain. It is required, unless the documents or the key have only one."`
}

// Help is shown by --help.
func (rulesCmd) Help() string {
	return `Prints the JSON that a client or a sidecar reads as its file of rules, so that it limits even if it starts while no node responds. With documents, it needs no node. Without them, it asks the cluster, and leaves out the policies of emergencies.

The rules lack the values of conditions on credentials, such as api_key. Only a cluster knows the further names of --watch-secrets.

Examples:

  weir policy rules policies/ --domain shop-api > rules.json
  weir policy rules --domain shop-api > rules.json`
}

// Run prints the rules.
func (c *rulesCmd) Run(ctx context.Context, s *console.Streams) (err error) {
	var rules *weirv1.GetRulesResponse
	if len(c.all()) > 0 {
		rules, err = c.ofDocuments(s)
	} else {
		rules, err = nodes.Call(ctx, &c.Flags, nodes.Service.GetRules, &weirv1.GetRulesRequest{Domain: c.Domain})
	}
	if err != nil {
		return err
	}
	rules.Policies = slices.DeleteFunc(rules.GetPolicies(), func(p *weirv1.AppliedPolicy) bool {
		return p.GetUntil() != 0 && strings.HasPrefix(p.GetName(), "emergency:")
	})
	if len(rules.GetPolicies()) == 0 {
		s.Warn("domain %s has no policies, so these rules limit nothing", rules.GetDomain())
	}
	if rules.GetOmitted() > 0 {
		s.Warn("%d policies are left out, because rules have at most %d of each document, in 1.5 MiB", rules.GetOmitted(), policy.MaxRules)
	}
	text, err := json.Marshal(rules) // without indentation, which could take it beyond the size that clients read
	if err != nil {
		return err
	}
	_, err = s.Out.Write(append(text, '\n'))
	return err
}

func (c *rulesCmd) ofDocuments(s *console.Streams) (*weirv1.GetRulesResponse, error) {
	texts, err := c.read(s)
	if err != nil {
		return nil, err
	}
	docs, compiled, _, problems := load(texts)
	if len(problems) > 0 {
		return nil, problems
	}
	domains := []string{c.Domain}
	if c.Domain == "" {
		domains = nil
		for _, d := range docs {
			if d.Domain != document.Global {
				domains = append(domains, d.Domain)
			}
		}
	}
	if len(domains) != 1 {
		return nil, console.Usage("the documents have %d domains besides *: name one with --domain", len(domains))
	}
	return codec.RulesMessage(compiled.Rules(policy.Facts{Now: time.Now().UnixNano()}, domains[0], 0)), nil
}
