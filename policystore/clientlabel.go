package policystore

import (
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/policystore/history"
)

// clientLabel is [Config.ClientLabel] under the policies in force.
func (s *Store) clientLabel(domain, id string) string {
	if label := s.applied.Load().Records.Aliases(domain, id).Label(); label != "" {
		return label
	}
	if s.cfg.ClientLabel == nil {
		return id
	}
	return s.cfg.ClientLabel(s.Policies(), domain, id)
}

// labelClients replaces secret ids of clients in the plan of a change, which has one line for each of its first records. It
// returns clientLabel for those records.
func (s *Store) labelClients(c *Change) func(domain, id string) string {
	added := map[records.Position]string{}
	labelOf := func(domain, id string) string {
		if label := added[records.Position{Domain: domain, Name: id}]; label != "" {
			return label
		}
		return s.clientLabel(domain, id)
	}
	for i, change := range c.Records[:min(len(c.Records), len(c.Plan), history.PlanLines)] {
		sign, domain, id := "-", change.GetRemoveClient().GetDomain(), change.GetRemoveClient().GetName()
		if put, err := records.ParseClient(change.GetClient()); err == nil {
			sign, domain, id = "~", put.Domain, put.ID
			added[records.Position{Domain: domain, Name: id}] = policy.Aliases(c.History.GetAliases()[uint32(i)]).Label()
		}
		if label := labelOf(domain, id); id != "" && label != id {
			c.Plan[i] = sign + " client " + domain + "/" + label
		}
	}
	return labelOf
}
