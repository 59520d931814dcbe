package integration

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/api/apitest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A planDocument has what the edits of the policies change.
type planDocument struct {
	id, name, zone, unit string
	day                  int
	raise                int64
	// wallet is the name of the prepaid policy, and coldStart is its cold_start.
	wallet, coldStart string
}

func (c *company) allowance(l *life) int64 { return lifeRates[l.tier] + c.plan.raise }

func (p *planDocument) text() string {
	text := fmt.Sprintf(`domain: api
policies:
  - {name: %s, id: wallet, match: {product: job}, key: [client], meter: true, cold_start: %s, limits: [
      {name: credit, algorithm: fixed_window, rate: prepaid, cost: {attribute: cents}}]}`+"\n", p.wallet, p.coldStart)
	for _, tier := range []string{"", "pro", "team"} {
		name, match := p.name, ""
		if tier != "" {
			name, match = tier, ", client.tier: "+tier
		}
		text += fmt.Sprintf(`  - {name: %s, id: %s, group: plan, match: {product: call%s}, key: [client], meter: true, limits: [
      {name: budget, algorithm: fixed_window, rate: %d/month, anchor: {day: %d}, zone: %s, cost: {attribute: %s}}]}`+"\n",
			name, p.id, match, lifeRates[tier]+p.raise, p.day, p.zone, p.unit)
	}
	return text
}

func (c *company) applyPlan() {
	c.log("", "policy %+v", c.plan)
	c.cluster.Apply(c.cluster.Nodes[0], c.plan.text())
}

func (c *company) edit(*life) {
	p, uneven := &c.plan, true
	switch c.random.IntN(12) {
	case 0:
		p.day, uneven = 1+c.random.IntN(31), false
	case 1:
		p.zone = oneOf(c, lifeZones...)
	case 2:
		p.id = c.newID("plan")
		refill := &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: p.text()}}, Force: true}
		if _, err := c.cluster.Nodes[0].Admin.ApplyPolicies(c.Context(), refill); err != nil {
			c.Fatal(err)
		}
	case 3:
		p.unit = c.newID("unit")
	case 4, 5, 6:
		p.name, uneven = c.newID("free"), false
	default:
		p.raise, uneven = c.random.Int64N(1000), false
	}
	c.applyPlan()
	for _, l := range c.customers {
		if uneven {
			l.unevenUntil = c.now.Add(60 * oneDay)
		}
	}
}

// walletEdits would change what customers have left. Each is a part of the wallet's policy and its replacement.
var walletEdits = [][2]string{
	{"key: [client]", "key: [client, product]"},
	{"meter: true", "meter: true, global: true"},
	{"rate: prepaid", "rate: 100/month"},
	{"id: wallet", "id: purse"},
	{"name: credit", "name: money"},
	{"attribute: cents", "attribute: dollars"},
}

// editWallet edits the prepaid policy without force, or resets a key. Weir may refuse that, but no balance may change.
func (c *company) editWallet(l *life) {
	if !slices.ContainsFunc(c.customers, func(l *life) bool { return l.credit > 0 }) {
		return // any edit is harmless, and would be accepted
	}
	n, p := c.cluster.Nodes[0], &c.plan
	var edit [2]string
	switch c.random.IntN(4) {
	case 0:
		key := apitest.Request("api", "client", l.key, "product", "job").GetAttributes()
		_, err := n.Limiter.Reset(c.Context(), &weirv1.ResetRequest{Domain: "api", Attributes: key, Policy: p.wallet})
		c.log(l.name, "is reset: %v", err)
		return
	case 1:
		edit = oneOf(c, walletEdits...)
	default:
		p.wallet, p.coldStart = c.newID("wallet"), oneOf(c, "empty", "half", "replay")
	}
	in := &weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: strings.Replace(p.text(), edit[0], edit[1], 1)}}}
	if edit[0] == "" {
		in.Usage = oneOf(c, "additive", "reset", "as_is", "proportional")
	}
	_, err := n.Admin.ApplyPolicies(c.Context(), in)
	c.log("", "wallet %s, %q, --usage %s: %v", p.wallet, edit, in.GetUsage(), err)
	if err != nil && edit[0] == "" {
		c.fail(l, "a harmless edit is refused: %v", err)
	}
}

// restart stops the node in order, and starts it again.
func (c *company) restart() {
	c.log("", "restart")
	c.cluster.Leave(c.cluster.Nodes[0])
	c.cluster.Restart(c.cluster.Nodes[0])
	c.cluster.WaitReady()
	c.cluster.Nodes = c.cluster.Running()
}
