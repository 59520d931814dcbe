package admission

import (
	"bytes"
	"context"
	"strings"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/internal/api/fairqueue"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/errreason"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/auth"
)

// ErrOverloaded refuses a call that the node could not start in time.
var ErrOverloaded = &limiter.Error{
	Code: limiter.Shed, Reason: errreason.Overloaded,
	Message: "overloaded: the node could not start this call in time, and took no hits; retry in 100 ms",
}

// Domains knows the documents that are in force.
type Domains interface {
	HasDocument(domain string) bool
}

// unknownDomains is the group of all domains without a document. Callers can invent any number of those.
const unknownDomains = "_unknown"

// Enter waits until it is the turn of a call with checks, whose message of size bytes has arrived and is not decoded
// yet. domain returns the domain of its first check, and is called only if the call has to wait. The caller leaves the
// turn before it sends its answer.
func (c *Client) Enter(ctx context.Context, size int, domain func() string) (fairqueue.Turn, *limiter.Error) {
	if c == nil {
		return fairqueue.Turn{}, nil
	}
	turn, ok := c.budget.Queue.Enter(ctx, size, func() fairqueue.Flow { return c.flow(auth.CallerOf(ctx), domain()) })
	if !ok {
		c.countRefused(int64(size))
		return turn, ErrOverloaded
	}
	return turn, nil
}

// flow returns whose part of the capacity a call uses. A caller cannot use that of a domain outside its scope.
func (c *Client) flow(caller *auth.Caller, domain string) fairqueue.Flow {
	if caller.Limited() && !caller.Scope.Covers(domain) {
		domain, _ = caller.Confine("")
	}
	f := fairqueue.Flow{Group: unknownDomains, Domain: strings.Clone(domain[:min(len(domain), bounds.MaxName)]), Caller: c.host}
	if c.budget.Domains != nil && c.budget.Domains.HasDocument(f.Domain) {
		f.Group = f.Domain
	}
	if caller != nil && caller.Name != "" {
		f.Caller = strings.ToValidUTF8(caller.Name, "?") + " at " + c.host
	}
	return f
}

// JSONDomain returns the first value of a member "domain" near the start of a body, or "" if it finds none. It does
// not parse the body, so its result serves only for [Client.Enter].
func JSONDomain(body []byte) string {
	_, rest, _ := bytes.Cut(body[:min(len(body), fairqueue.SmallCall)], []byte(`"domain"`))
	_, rest, _ = bytes.Cut(rest, []byte(`"`))
	name, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(name)
}

// ProtoDomain returns the string at a path of field numbers near the start of a message, or "" if it finds none.
func ProtoDomain(data mem.BufferSlice, path ...protowire.Number) string {
	var head [bounds.MaxName + 64]byte
	b := head[:0]
	for _, buffer := range data {
		b = append(b, buffer.ReadOnlyData()[:min(buffer.Len(), len(head)-len(b))]...)
	}
	for len(path) > 0 {
		field, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return ""
		}
		b = b[n:]
		if field != path[0] || kind != protowire.BytesType {
			if n = protowire.ConsumeFieldValue(field, kind, b); n < 0 {
				return ""
			}
			b = b[n:]
			continue
		}
		size, n := protowire.ConsumeVarint(b)
		if n < 0 {
			return ""
		}
		b, path = b[n:][:min(size, uint64(len(b)-n))], path[1:]
	}
	return string(b)
}
