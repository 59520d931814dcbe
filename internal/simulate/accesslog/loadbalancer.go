package accesslog

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// Places of fields in a line of an AWS application load balancer.
const (
	balancerClient  = 3
	balancerStatus  = 8
	balancerRequest = 12
	balancerAgent   = 13
	balancerCreated = 21 // when the request began; the second field is when it was answered
)

var balancerTypes = []string{"http", "https", "h2", "grpcs", "ws", "wss"}

// loadBalancer reports whether a line begins like one of an AWS application load
// balancer: with the type of the request and a time.
func loadBalancer(line string) bool {
	kind, rest, _ := strings.Cut(line, " ")
	return slices.Contains(balancerTypes, kind) && len(rest) > 10 && rest[4] == '-' && rest[10] == 'T'
}

// parseLoadBalancer reads a line of an AWS application load balancer.
func (f *Format) parseLoadBalancer(r *Record, line string) (err error) {
	var fields []string
	for rest := line; rest != "" && len(fields) <= balancerCreated; {
		var t token
		if t, rest = next(rest); t.cut {
			break
		}
		fields = append(fields, filled(t.text))
	}
	if len(fields) <= balancerRequest {
		return fmt.Errorf("request: the line has %d fields, fewer than those of a load balancer", len(fields))
	}
	if len(fields) > balancerCreated {
		r.Time, r.Seconds, err = parseTime(fields[balancerCreated])
	}
	if len(fields) <= balancerCreated || err != nil {
		if r.Time, r.Seconds, err = parseTime(fields[1]); err != nil {
			return err
		}
	}
	r.request(fields[balancerRequest])
	r.setStatus(fields[balancerStatus])
	if len(fields) > balancerAgent {
		r.UserAgent = fields[balancerAgent]
	}
	if addr, ok := httpattr.ParseAddr(fields[balancerClient]); ok {
		f.client(r, []netip.Addr{addr}, "")
	}
	return nil
}
