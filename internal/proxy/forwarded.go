package proxy

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
)

// Bounds of Proxy.forwardedScore.
const (
	// scoreRange is about how many requests it takes until a change of the traffic shows.
	scoreRange = 100
	// scoreNeeded keeps a few requests with forged fields from counting as a proxy.
	scoreNeeded = 5
)

var (
	// clientFields are the fields in which proxies and CDNs name their client, in their canonical spelling.
	clientFields = []string{
		httpsource.ForwardedFor, "Forwarded", "X-Real-Ip", "X-Client-Ip", "Cf-Connecting-Ip", "True-Client-Ip", "Fastly-Client-Ip", "Fly-Client-Ip",
	}
	forwardingFields = append(slices.Clone(clientFields), "X-Forwarded-Proto", "X-Forwarded-Host")
	// probeAgents begin the User-Agent of health checks. Those of HAProxy and nginx have none.
	probeAgents = []string{"kube-probe/", "ELB-HealthChecker/", "GoogleHC/", "Envoy/HC"}
)

// firstField returns the first of some fields that a request has, "" if it has none.
func firstField(r *http.Request, fields []string) string {
	for _, name := range fields {
		if len(r.Header[name]) > 0 {
			return name
		}
	}
	return ""
}

// noticeProxies warns if a request shows that all clients of another proxy count as one address. field is where trusted
// proxies name the client.
func (p *Proxy) noticeProxies(r *http.Request, peer netip.Addr, field string, trusted bool) {
	var untrusted string
	switch {
	case !trusted && r.Header.Get(field) != "":
		untrusted = field
	case !trusted:
		untrusted = firstField(r, forwardingFields)
	case !strings.EqualFold(field, httpsource.ForwardedFor):
		if !httpattr.NamesClient(field, r.Header.Values(field)) {
			p.log.Warn("a trusted proxy names no client in the field: such requests count as one address", "peer", peer.String(), "field", field)
		}
	default:
		if other := firstField(r, clientFields); other != "" && other != httpsource.ForwardedFor {
			p.log.Warn("a trusted proxy names the client only in another field than X-Forwarded-For, so its clients count as one address: "+
				"add --attribute client_ip=header:FIELD", "peer", peer.String(), "field", other)
		}
	}
	if untrusted != "" {
		p.log.Warn("a peer that forwards requests is not a trusted proxy, so all its clients count as one address: "+
			"if it is your load balancer, add it to --trusted-proxies", "peer", peer.String(), "field", untrusted)
	}
	switch score := p.forwardedScore.Load(); {
	case untrusted != "" && (httpattr.Private.Contains(peer) || httpattr.Loopback.Contains(peer)):
		if score < scoreRange {
			p.forwardedScore.Add(1)
		}
	case score > -scoreRange && !isProbe(r):
		p.forwardedScore.Add(-1)
	}
}

func isProbe(r *http.Request) bool {
	agent := r.UserAgent()
	return agent == "" || slices.ContainsFunc(probeAgents, func(prefix string) bool { return strings.HasPrefix(agent, prefix) })
}

// BehindUntrustedProxy reports whether most of the recent requests have had a forwarding field, and have come from a private
// address that is not in [Config.Proxies]. Health checks do not count.
func (p *Proxy) BehindUntrustedProxy() bool { return p.forwardedScore.Load() >= scoreNeeded }
