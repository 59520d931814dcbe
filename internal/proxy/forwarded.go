package proxy

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
)

// noticeLasts is how long [Proxy.Notice] reports a peer after its last request.
const noticeLasts = 10 * time.Minute

var (
	// clientFields are the fields in which proxies and CDNs name their client, in their canonical spelling.
	clientFields = []string{
		httpsource.ForwardedFor, "Forwarded", "X-Real-Ip", "X-Client-Ip", "Cf-Connecting-Ip", "True-Client-Ip", "Fastly-Client-Ip", "Fly-Client-Ip",
	}
	forwardingFields = append(slices.Clone(clientFields), "X-Forwarded-Proto", "X-Forwarded-Host")
	// probeAgents begin the User-Agent of health checks. Those of HAProxy and nginx have none.
	probeAgents = []string{"kube-probe/", "ELB-HealthChecker/", "GoogleHC/", "Envoy/HC", "Consul Health Check", "Load Balancer Agent"}
	// probePaths end the paths of health checks whose User-Agent does not tell, such as those of Caddy, Traefik and curl.
	probePaths = []string{"/health", "/healthz", "/healthcheck", "/livez", "/ready", "/readyz", "/ping", "/up", "/grpc.health.v1.Health/Check"}
)

// A Notice says that a trusted peer does not name its clients, and what to set.
type Notice struct {
	Message string
	Peer    netip.Addr
	// Field is the header that the message is about, or "".
	Field string
	// Since and last are the times of the first and of the latest such request.
	Since, last time.Time
}

// Notice returns the latest notice, or nil if there was none for ten minutes.
func (p *Proxy) Notice() *Notice {
	if n := p.notice.Load(); n != nil && time.Since(n.last) < noticeLasts {
		return n
	}
	return nil
}

// notify logs a notice, and keeps it for [Proxy.Notice].
func (p *Proxy) notify(peer netip.Addr, field, message string) {
	now := time.Now()
	n := &Notice{Message: message, Peer: peer, Field: field, Since: now, last: now}
	if before := p.Notice(); before != nil {
		n.Since = before.Since
	}
	p.notice.Store(n)
	if field == "" {
		p.log.Warn(message, "peer", peer.String())
		return
	}
	p.log.Warn(message, "peer", peer.String(), "field", field)
}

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
	if !trusted {
		if r.Header.Get(field) == "" {
			field = firstField(r, forwardingFields)
		}
		if field != "" {
			p.log.Warn("a peer that forwards requests is not a trusted proxy, so all its clients count as one address: "+
				"if it is your load balancer, add it to --trusted-proxies", "peer", peer.String(), "field", field)
		}
		return
	}
	other := firstField(r, clientFields)
	if (other == "" && isProbe(r)) || httpattr.NamesClient(field, r.Header.Values(field)) {
		return
	}
	switch {
	case !strings.EqualFold(field, httpsource.ForwardedFor):
		p.notify(peer, field, "a trusted proxy names no client in the field, so its clients count as one address: "+
			"make it set that field, or correct --attribute client_ip")
	case other != "" && other != httpsource.ForwardedFor:
		p.notify(peer, other, "a trusted proxy names the client only in another field than X-Forwarded-For, so its clients count as one address: "+
			"add --attribute client_ip=header:FIELD")
	case !p.cfg.ProxyProtocol: // with it, the peer is the client that a load balancer has named
		p.notify(peer, httpsource.ForwardedFor, "a trusted peer names no client, so its requests count as one address: if it is a load balancer, "+
			"make it set X-Forwarded-For, or make it send the PROXY protocol and add --proxy-protocol")
	}
}

func isProbe(r *http.Request) bool {
	agent, path := r.UserAgent(), strings.TrimSuffix(r.URL.Path, "/")
	return agent == "" || slices.ContainsFunc(probeAgents, func(prefix string) bool { return strings.HasPrefix(agent, prefix) }) ||
		slices.ContainsFunc(probePaths, func(suffix string) bool { return strings.HasSuffix(path, suffix) })
}
