package decide

import (
	"net/http"
	"slices"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/attribute/needs"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/policy"
)

// described are the attributes that a question lacks if its proxy sends other fields than the node reads.
var described = []string{httpattr.NamePath, httpattr.NameMethod, httpattr.NameHost}

// byAddress are the attributes that come from the client's address.
var byAddress = []string{httpattr.NameClientIP, reserved.Country, reserved.Continent, reserved.ASN, reserved.AgentVerified}

// byAgent are the attributes that come from user_agent.
var byAgent = []string{reserved.AgentClass, reserved.AgentBot, reserved.AgentVerified}

// warn logs what keeps limits from applying as the operator meant them to. The proxy shows none of it.
func (h *Handler) warn(r *http.Request, q *question, attributes []policy.Attribute) {
	clientField := httpsource.ClientField(q.sources)
	for _, s := range q.sources {
		if s.Ignored() {
			h.log.Warn("a request to /v1/decide sets an attribute that nodes derive themselves: it is ignored", "name", s.Name,
				condition.Repeats)
		}
	}
	peer, named := httpattr.Peer(r.RemoteAddr), r.Header[clientField]
	switch trusted := h.trusted(r).Contains(peer); {
	case !trusted && first(named) != "":
		h.log.Warn("a caller of /v1/decide is not in trusted_proxies: all its clients count as one address",
			"caller", peer.String(), "field", clientField, condition.Repeats)
	case httpattr.NamesClient(clientField, named):
	case clientField != httpsource.ForwardedFor || trusted && h.needs(q.domain, byAddress...):
		h.log.Warn("a request to /v1/decide names no client, so it counts as the caller's address: "+
			"send the field, or name another with header.client_ip",
			"domain", q.domain, "caller", peer.String(), "field", clientField, condition.Repeats)
	}
	namesAgent := func(s httpsource.Source) bool { return s.Name == httpattr.NameUserAgent || reserved.OfAgent(s.Name) }
	if h.needs(q.domain, byAgent...) && !slices.ContainsFunc(q.sources, namesAgent) {
		h.log.Warn("a request to /v1/decide has no user_agent, so agent.class is none: add header.user_agent=User-Agent",
			"domain", q.domain, condition.Repeats)
	}
	for _, name := range described {
		has := slices.ContainsFunc(attributes, func(a policy.Attribute) bool { return a.Key == name })
		if !has && h.needs(q.domain, name) {
			h.log.Warn("a request to /v1/decide lacks an attribute that policies need: name its field with header.NAME",
				"domain", q.domain, "attribute", name, condition.Repeats)
		}
	}
}

// snapshotNeeds are the needs of all policies of a snapshot. They are immutable.
type snapshotNeeds struct {
	of  *policy.Snapshot
	all map[needs.Need]bool
}

// needs reports whether a policy for the requests of a domain names one of some attributes of the lists above.
func (h *Handler) needs(domain string, attributes ...string) bool {
	if h.cfg.Policies == nil {
		return false
	}
	snapshot, known := h.cfg.Policies(), h.known.Load()
	if known == nil || !snapshot.SamePolicies(known.of) {
		known = &snapshotNeeds{of: snapshot, all: needs.Of(snapshot, slices.Concat(described, byAddress, byAgent)...)}
		h.known.Store(known)
	}
	return slices.ContainsFunc(attributes, func(name string) bool {
		return known.all[needs.Need{Domain: domain, Attribute: name}] || known.all[needs.Need{Domain: "*", Attribute: name}]
	})
}
