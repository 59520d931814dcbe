package accesslog

import (
	"net/netip"
	"regexp"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// envoyFields is what follows the request in the default formats of Envoy and Istio: the status, the
// response flags, Istio's details, two sizes and two durations, and in quotes X-Forwarded-For, user
// agent, request id, authority and upstream. Envoy does not escape quotes.
var envoyFields = regexp.MustCompile(
	`^ (\d+|-) [A-Z-]\S* (?:.*? )??\d+ \d+ [\d-]+ [\d-]+ "(.*?)" "(.*?)" "[^"]*" "([^"]*)" "[^"]*"(.*)$`)

// parseEnvoy reads what follows the request of a line, and reports whether it is Envoy's.
func (f *Format) parseEnvoy(r *Record, rest string) bool {
	m := envoyFields.FindStringSubmatch(rest)
	if m == nil {
		return false
	}
	status, forwarded, agent, host := m[1], filled(m[2]), filled(m[3]), filled(m[4])
	if status != "0" { // no answer was sent
		r.setStatus(status)
	}
	if r.UserAgent = agent; host != "" {
		r.Request.Host = host
	}
	// Istio adds the cluster, Envoy's two own addresses, and the peer.
	if more := strings.Fields(m[5]); len(more) >= 4 {
		if peer, ok := httpattr.ParseAddr(more[3]); ok {
			f.client(r, []netip.Addr{peer}, forwarded)
			return true
		}
	}
	f.client(r, addresses(forwarded), "") // an Envoy at the edge appends its peer
	return true
}

// addresses returns the addresses in a list of them.
func addresses(list string) (addrs []netip.Addr) {
	for word := range strings.FieldsFuncSeq(list, func(c rune) bool { return c == ',' || c == ' ' }) {
		if addr, ok := httpattr.ParseAddr(word); ok {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}
