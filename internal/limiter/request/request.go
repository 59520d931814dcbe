// Package request says which requests can be decided: how domains, attributes and their
// values are spelled, and how many and how long they may be.
//
// A limiter and a simulation both hold requests to it, so that neither decides what the
// other refuses. The package does no I/O, reads no clock and starts no goroutine.
package request

import (
	"fmt"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// A Problem says what is wrong with a request: where, and what to do.
type Problem struct {
	Field   string // as "attributes[2].value"
	Message string
}

func (p *Problem) Error() string { return p.Field + ": " + p.Message }

// A Checker finds what is wrong with requests. Requests that come one after the other
// mostly look alike: it remembers the domain and the names of the last good one, which
// need no second look. The zero Checker is ready; it belongs to one goroutine at a time,
// and keeps the last request's attributes.
type Checker struct {
	domain     string
	attributes []policy.Attribute
	ip         int // place of client_ip in attributes, -1 for none
}

// Accept lets the next requests name a domain that clients cannot, such as "*".
func (c *Checker) Accept(domain string) { c.domain = domain }

// Check returns what is wrong with a request, nil for nothing, and brings client_ip to
// its one spelling.
func (c *Checker) Check(domain string, attributes []policy.Attribute) *Problem {
	if domain != c.domain || domain == "" {
		if err := checkName("domain", domain, "the domain of a policy document"); err != nil {
			return err
		}
		c.domain = domain
	}
	if !sameNames(c.attributes, attributes) {
		ip, err := checkNames(attributes)
		if err != nil {
			return err
		}
		c.attributes, c.ip = attributes, ip
	}
	for i := range attributes {
		v := attributes[i].Value
		if len(v) == 0 || len(v) > bounds.MaxValue || !ascii(v) && !utf8.ValidString(v) {
			return badValue(i, attributes[i])
		}
	}
	if len(attributes) > 0 && c.ip >= 0 {
		a := &attributes[c.ip]
		ip, err := pattern.CanonicalIP(a.Value)
		if err != nil {
			return &Problem{fmt.Sprintf("attributes[%d].value", c.ip), "client_ip: " + err.Error() + ": give an IPv4 or IPv6 address without a port"}
		}
		a.Value = ip
	}
	return nil
}
